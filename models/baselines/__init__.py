"""Methods that vid2vid is compared with.

Each is a FrameGenerator, so the same training loop trains them.
"""

from models.baselines.covst import Covst, Pix2pixHD
from models.baselines.map_predictor import MapPredictor
from models.baselines.mcnet import MCNet
from models.baselines.prednet import PredNet

BASELINES = Pix2pixHD, Covst, PredNet, MCNet, MapPredictor
