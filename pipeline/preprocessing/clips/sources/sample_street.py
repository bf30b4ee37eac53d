"""The built-in rendered street, with exact labels, instances and optical flow."""

from pathlib import Path

from pipeline import params, sample_world
from pipeline.io import palettes
from pipeline.preprocessing.clips.sources import Footage, SequenceParameters, SourceFrame, SourceSequence, first_frames

KINDS = ("train", "test", "long")
"""Names of clips begin with their kind. There is at most one long clip, also for testing."""


def find_sequences(source: params.SampleStreet, files: list[str]) -> list[SourceSequence]:
    """Returns a sequence for each clip to render.

    Each clip has its own random seed, so changing the number of clips does not change the others.
    """
    return [
        *(_make_sequence(source, "train", n, source.train_frames) for n in range(source.train_clips)),
        *(_make_sequence(source, "test", n, source.test_frames) for n in range(source.test_clips)),
        *([_make_sequence(source, "long", 0, source.long_frames)] if source.long_frames else []),
    ]


def open_sequence(sequence: SourceSequence, root: Path) -> Footage:
    rendered = sample_world.render(**sequence.parameters["render"])
    palette = sequence.parameters["palette"]
    assert palette
    whole = Footage(
        frames=(
            SourceFrame(frame.rgb, frame.label, frame.instance, frame.optical_flow, frame.visible) for frame in rendered
        ),
        num_frames=sequence.parameters["render"]["num_frames"],
        frames_per_second=sequence.parameters["frames_per_second"],
        truth=frozenset({"label", "instance", "optical_flow"}),
        palette=palettes.Palette(**palette),
        instances_linked=True,
    )
    return first_frames(whole, sequence.max_frames)


def _make_sequence(source: params.SampleStreet, kind: str, number: int, num_frames: int) -> SourceSequence:
    # A different seed for each source seed, kind and number.
    seed = (4 * source.seed + KINDS.index(kind)) * 100_000 + number
    cities = source.city if isinstance(source.city, list) else [source.city]
    size = source.model_dump(include={"width", "height", "strides"})
    parameters: SequenceParameters = {
        "test_frames": 0 if kind == "train" else "all",
        "frames_per_second": f"{source.frames_per_second}/1",
        "palette": palettes.load("sample_street").as_attributes(),
        "render": {**size, "city": cities[number % len(cities)], "seed": seed, "num_frames": num_frames},
    }
    return SourceSequence(f"{kind}-{number:04d}", source.kind, (), parameters)
