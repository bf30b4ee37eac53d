"""Generate a video of each test clip: video.mp4 to watch, and frames.zip with the exact pixels for the scores."""

from pathlib import Path

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.inference.loading import open_networks
from pipeline.inference.model import StoredClip
from pipeline.inference.provenance import edited_since_training, tracked_code
from pipeline.maps.conditions.maps import Maps
from pipeline.params.model_types import ModelType
from pipeline.weights import load_once


def run_clip(
    clips: Path,
    maps: Maps,
    train: Path,
    train_image_generator: Path,
    p: params.Synthesize,
    context: StageContext,
    real_flow: Path | None = None,
    root: Path = Path(),
    model_type: ModelType = "maps",
    generator: params.Generator | None = None,
) -> None:
    """Writes `video.mp4` and `frames.zip`.

    `real_flow`: the clip's optical flow, for the one method in `tables` that sees it.
    """
    file = generator.path if generator else None
    if generator and file and (edited := _edited_files(paths.networks(train), generator)):
        raise InputError(f"{edited[0]} was edited after the training: run again")
    model = load_once(open_networks, paths.networks(train), model_type, context.device, file)
    clip = StoredClip(
        clips, maps, root=root, image_generator=paths.networks(train_image_generator), real_flow=real_flow
    )
    model.write_clip(clip, context.out, p, context.made_by)


def _edited_files(networks: Path, p: params.Generator) -> list[Path]:
    """Leaves out the files that `vid2vid update` has added to `code`: only the key of the training has their hashes."""
    tracked = {Path(p.file or ""), *tracked_code(networks)}
    return edited_since_training(networks, (file for name, file in p.own_files().items() if Path(name) in tracked))
