"""Generate a video of each test clip: video.mp4 to watch, and frames.zip with the exact pixels for the scores."""

from fractions import Fraction
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.clips.figure.screen import Scene
from pipeline.conditions.landmarks import Landmarks
from pipeline.conditions.maps import Maps
from pipeline.editing import parts
from pipeline.editing.look import Look, render
from pipeline.extraction import face_shape
from pipeline.io import arrays
from pipeline.io.video.encoding import encoding
from pipeline.prefetch import behind
from pipeline.trained.generate import generate, generate_first_frames, read_one_by_one, require_suitable
from pipeline.trained.generator import TrainedGenerator, TrainedImageGenerator
from pipeline.trained.portrait.animation import Animation
from pipeline.trained.portrait.references import References
from pipeline.weights import load_once


def run_clip(
    clips: Path,
    maps: Maps,
    train: Path,
    train_image_generator: Path,
    out: Path,
    p: params.Synthesize,
    made_by: dict[str, Any],
    device: str,
    real_flow: Path | None = None,
    root: Path = Path(),
) -> None:
    """Writes `video.mp4` and `frames.zip`. `real_flow`: the clip's optical flow, for the one method in `tables` that sees it."""
    generator = load_once(TrainedGenerator, paths.networks(train), device)
    if parts.is_part(clips):
        return _edit_part(clips, root, generator, out, made_by)
    require_suitable(maps, generator, str(clips))
    frames = maps.usable_frames(len(maps))
    if not frames:
        return  # the face or person is missing in every frame
    real = arrays.reading(clips / "frames.zip")
    first, first_frames = frames[: generator.network.past_frames], None
    if p.first_frame == "given":
        first_frames = real["rgb"][first.start : first.stop]
    elif p.first_frame == "image_generator":
        image_generator = load_once(TrainedImageGenerator, paths.networks(train_image_generator), device)
        first_frames = generate_first_frames(image_generator, maps, first, device)
    motion = arrays.reading(real_flow / "optical_flow.zip")["optical_flow_1"] if real_flow else None

    attributes = {name: real.attributes[name] for name in ("clip", "sequence", "split", "frames_per_second")}
    attributes |= {"first_frame": real.attributes["first_frame"] + frames.start, "begins_with": p.first_frame}
    attributes["given_frames"] = len(first) if p.first_frame == "given" else 0
    with (
        arrays.writing(out / "frames.zip", {**made_by, **attributes}) as writer,
        encoding(out / "video.mp4", Fraction(real.attributes["frames_per_second"]), p.crf, generated=True) as encode,
        behind(writer.append) as save,
        behind(encode) as show,
    ):
        flows = None if motion is None else (motion[t] for t in frames)
        if generator.kind.has(Landmarks):
            points = face_shape.from_pixels(maps.files()["edges"]["landmarks"].take(frames), real["rgb"].shape[1])
            made = Animation(generator.network, References.load(paths.networks(train))).frames(points)
        else:
            made = generate(generator, read_one_by_one(maps, frames, generator), device, first_frames, flows)
        scene = Scene.of(clips)
        for t, rgb in enumerate(made, start=frames.start):
            save("rgb", rgb)
            show(scene.whole(rgb, t) if scene else rgb)


def _edit_part(clip: Path, root: Path, generator: TrainedGenerator, out: Path, made_by: dict[str, Any]) -> None:
    """Writes `frames.zip` at the size of the footage. Its attribute `coverage` says for each frame how well the keys cover it."""
    part, coverage = parts.Part.read(clip), list[float]()
    look, bar = Look(generator.network, parts.about(clip)["side"]), f"frames {part.frames.start} to {part.frames.stop - 1}"
    with arrays.writing(out / "frames.zip", {**made_by, "coverage": coverage}) as writer:
        for rgb, covered in render(part, parts.recording_of(clip, root).read, look, bar):
            writer.append("rgb", rgb)
            coverage.append(round(covered, 3))
