"""`vid2vid predict`: label the last frames of a video, predict the next maps, and generate frames from them."""

from collections import deque
from fractions import Fraction
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from jaxtyping import Float, UInt8
from torch import Tensor

from pipeline import params, paths
from pipeline.commands.synthesize.command import footage, prepare_torch
from pipeline.errors import InputError
from pipeline.inference import video_maps
from pipeline.inference.folder import ModelFolder
from pipeline.inference.generate import append_predicted_maps, predict_frames, read_for_prediction, require_suitable
from pipeline.inference.generator import TrainedGenerator
from pipeline.io import arrays, outputs, video
from pipeline.io.video.destination import require_writable
from pipeline.io.video.writing import FORMATS, write_video
from pipeline.maps.conditions.tensors import tensor_to_frames
from pipeline.params.file import load
from pipeline.preprocessing.clips.clip_writer import fit_to_clip
from pipeline.preprocessing.clips.sources import SourceFrame


@outputs.clean_up_on_signals()
def run(*, model: str, seen: Path, num_frames: int, out: Path) -> None:
    """Predicts how a video continues, and writes these frames to `out`.

    The arguments are the options of the command. `seen` is the video to continue.
    """
    all_params = load(paths.PARAMS)
    all_params.require(model)
    entry, device = all_params.entry(model), prepare_torch(all_params.machine, None)
    if num_frames < 1:
        raise InputError("--frames must be 1 or more")
    require_writable("--out", out, FORMATS, [seen, *footage(model, entry)])
    trained = [
        paths.stage(model, "methods") / f"{method}-{entry.tables.seeds[0]}" for method in ("predicted_maps", "vid2vid")
    ]
    if not all(folder.is_dir() for folder in trained):
        raise InputError(
            f"{trained[0]} is missing: "
            f"add predicted_maps to tables.methods, then run `vid2vid run {model} --stage tables`"
        )
    predictor, vid2vid = (TrainedGenerator(paths.networks(folder), device) for folder in trained)
    own = float(Fraction(video.properties(seen).frames_per_second))
    # the networks know the motion at this rate
    rate = min(own, getattr(entry.source, "frames_per_second", None) or own)
    rgb = _last_frames(seen, rate, max(predictor.network.past_frames, vid2vid.network.past_frames), entry.clips)
    seen_maps = _find_maps(rgb, predictor, ModelFolder(model, trained[0], entry), device)
    maps = append_predicted_maps(predictor, rgb, seen_maps, num_frames)
    frames = tensor_to_frames(predict_frames(vid2vid, rgb, maps).image[0])
    write_video(out, frames, frames_per_second=rate, crf=entry.synthesize.crf)


def _last_frames(path: Path, rate: float, number: int, p: params.Clips) -> UInt8[np.ndarray, "seen h w 3"]:
    """Reads the last frames of a video, at the size of the dataset's clips."""
    frames = deque(video.frames(path, rate), maxlen=number)
    if len(frames) < number:
        raise InputError(f"{path}: has {len(frames)} frames, but the prediction needs {number}")
    sources = [SourceFrame(rgb) for rgb in frames]
    return np.stack([fit_to_clip(frame, p, str(path)).rgb for frame in sources])


def _find_maps(
    rgb: UInt8[np.ndarray, "seen h w 3"], predictor: TrainedGenerator, model: ModelFolder, device: str
) -> Float[Tensor, "seen c h w"]:
    preprocessing = model.preprocessing(predictor.kind)
    assert preprocessing  # the model has a dataset
    video_maps.require_finders(preprocessing, model.labeller, model.name)
    with TemporaryDirectory() as clip:
        arrays.write(Path(clip) / "frames.zip", {}, rgb=rgb)
        maps = video_maps.find_maps(Path(clip), preprocessing, model.labeller, device)
        require_suitable(maps, predictor, "--video")
        return read_for_prediction(predictor, maps, range(len(rgb)))
