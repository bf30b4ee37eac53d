"""What a model sees. Each kind of input is one file with a subclass of `Condition`; maps.py combines them.

That class says how the kind is stored, scaled for the networks, augmented, drawn and exported.
Only tensors.py imports torch, which takes seconds.
"""

from pipeline.conditions.condition import Condition
from pipeline.conditions.edges import EdgeCondition
from pipeline.conditions.face import FaceCondition
from pipeline.conditions.instances import InstanceCondition
from pipeline.conditions.labels import LabelCondition
from pipeline.conditions.landmarks import Landmarks
from pipeline.conditions.picture import InputVideo
from pipeline.conditions.pose import PoseCondition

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
