"""The stage `train` of a place. After the training, it collects the references of the model.

These are large training frames, their maps, and what the generator makes of these.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from pipeline import params, paths
from pipeline.context import TrainingContext
from pipeline.errors import InputError
from pipeline.inference.folder import REFERENCES
from pipeline.inference.generate import FrameMaps, generate, read_frame_maps
from pipeline.inference.generator import TrainedGenerator
from pipeline.io import arrays
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.maps import Maps
from pipeline.params.clips import MOST_REFERENCES
from pipeline.runtime import torchrun
from pipeline.runtime.progress import track
from pipeline.training import train
from pipeline.training.validation import hold_out
from vid2vid_apps.place import large_frames
from vid2vid_apps.place.detail.guides import SmallPlaceFrame
from vid2vid_apps.place.detail.references import PlaceReferences, TrainingFrame

WARM_UP = 3
"""Frames that are generated before that of a reference. The first frames of a video are softer than the rest."""


def run(clips: Path, maps: Maps, dataset: Path, p: params.Train, context: TrainingContext, **others: Any) -> None:
    training_clips, _ = hold_out(read_index(dataset, "train"), p.validation)
    frames = stored_frames(clips, training_clips)
    train.run(clips, maps, dataset=dataset, p=p, context=context, **others)
    if frames and torchrun.this_process().rank == 0:
        generator = TrainedGenerator(paths.networks(context.out), context.device)
        references = collect_references(frames, clips, maps, generator, with_edges=not p.augmentation.drop_edges)
        references.save(paths.networks(context.out) / REFERENCES)


def _without_edges(maps: FrameMaps) -> FrameMaps:
    return {name: np.zeros_like(values) if name == "edge" else values for name, values in maps.items()}


def stored_frames(clips: Path, rows: pd.DataFrame) -> list[tuple[str, int]]:
    """Returns the clip and the number of each large frame in these rows of the dataset."""
    used = {row["clip"]: range(row["start"], row["start"] + row["num_frames"]) for row in rows.to_dict("records")}
    frames = [(name, t) for name in used for t in large_frames.stored_numbers(clips / name) if t in used[name]]
    if not frames and (clips / rows["clip"].iloc[0] / large_frames.FILE).is_file():
        raise InputError(
            "none of the training clips that are used has a frame at clips.full_size: lower clips.reference_every"
        )
    return frames


def collect_references(
    frames: list[tuple[str, int]],
    clips: Path,
    maps: Maps,
    generator: TrainedGenerator,
    *,
    with_edges: bool,
) -> PlaceReferences:
    """Takes at most MOST_REFERENCES of the stored frames, evenly spread.

    Pass `with_edges=False` if the training used `drop_edges`.
    Drawn maps have few edges, so they match such references better.
    """
    assert generator.kind.palette
    chosen = [frames[n] for n in np.unique(np.linspace(0, len(frames) - 1, MOST_REFERENCES).round().astype(int))]

    def examples() -> Iterator[TrainingFrame]:
        for name, t in track(chosen, "references", len(chosen)):
            inputs = list(read_frame_maps(maps.for_clip(name), range(max(0, t - WARM_UP), t + 1), generator))
            if not with_edges:
                inputs = [_without_edges(frame_maps) for frame_maps in inputs]
            *_, generated = generate(generator.maker, inputs)
            filmed = arrays.reading(clips / name / "frames.zip")["rgb"]
            picture = large_frames.read(clips / name)[large_frames.stored_numbers(clips / name).index(t)]
            before = max(0, t - 1)
            yield TrainingFrame(
                picture,
                SmallPlaceFrame(generated, inputs[-1]["label"], inputs[-1].get("instance")),
                filmed[before : before + 2],
            )

    return PlaceReferences.from_examples(examples(), generator.kind.palette.things)
