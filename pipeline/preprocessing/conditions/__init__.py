"""How each kind of conditioning map is stored, encoded for the networks, augmented, drawn and exported.

Each kind is a subclass of `Condition`; only tensors.py may import torch, which takes seconds.
"""

from pipeline.preprocessing.conditions.condition import Condition
from pipeline.preprocessing.conditions.edges import EdgeCondition
from pipeline.preprocessing.conditions.face import FaceCondition
from pipeline.preprocessing.conditions.instances import InstanceCondition
from pipeline.preprocessing.conditions.labels import LabelCondition
from pipeline.preprocessing.conditions.landmarks import Landmarks
from pipeline.preprocessing.conditions.picture import InputVideo
from pipeline.preprocessing.conditions.pose import PoseCondition

KINDS: tuple[type[Condition], ...] = (
    LabelCondition,
    InstanceCondition,
    EdgeCondition,
    FaceCondition,
    Landmarks,
    PoseCondition,
    InputVideo,
)
"""In the order of their channels in the networks' input. Those of extra.py follow, sorted by their names."""
