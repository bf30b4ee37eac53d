"""How each kind of conditioning map is stored, encoded for the networks, augmented, drawn and exported.

Each kind is a subclass of `Condition`; only tensors.py may import torch, which takes seconds.
"""

from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.landmarks import Landmarks
from pipeline.maps.conditions.picture import InputVideo
from pipeline.maps.conditions.pose import PoseCondition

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
