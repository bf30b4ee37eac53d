"""Opens the sequences of a new dataset, to find their lengths and sizes."""

from collections import Counter, defaultdict
from contextlib import suppress
from functools import partial
from pathlib import Path
from statistics import median_high, mode

from pipeline import params, paths
from pipeline.errors import BadFootage, InputError
from pipeline.io import video
from pipeline.io.images import read_size
from pipeline.params.clips import has_similar_shape
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import (
    VIDEOS,
    Footage,
    SourceSequence,
    find_sequences,
    image_files,
    open_sequence,
)
from pipeline.project.raw_data import footage_sample, footage_source
from pipeline.runtime.progress import track

MOST_HEADERS = 100
"""A sample of this many sequences shows the usual size."""


def open_sequences(
    sequences: list[SourceSequence], root: Path, left_out: dict[str, str], still_frames: int
) -> tuple[dict[str, Footage], dict[str, tuple[int, int]]]:
    """Returns the footage of each sequence, and its width and height.

    Adds the sequences that cannot be opened to `left_out`.
    """
    footage: dict[str, Footage] = {}
    sizes = {}
    sequences = [sequence for sequence in sequences if sequence.name not in left_out]
    title = "opening the sequences" if len(sequences) > footage_source.FEW_SEQUENCES else ""
    for sequence in track(sequences, title, len(sequences)):
        try:
            if sequence.parameters.get("single_pass"):
                path = root / sequence.files[0]
                header = video.estimate_properties(path, sequence.parameters["frames_per_second"])
                footage[sequence.name] = footage_sample.open_video(path, header, len(sequences))
                sizes[sequence.name] = header.width, header.height
                continue
            if sequence.is_still:  # there may be thousands, so only the header is read
                pictures = partial(image_files.read_images, root, sequence.files)
                sizes[sequence.name] = read_size(root / sequence.files[0])
                footage[sequence.name] = Footage(iter(()), still_frames, "", pictures=pictures)
                continue
            opened = open_sequence(sequence, root)
            # Reading `frames` also reads the labels, which is tried only for the first sequence.
            first_frame = next(opened.pictures()) if footage else next(opened.frames).rgb
            height, width = first_frame.shape[:2]
            footage[sequence.name], sizes[sequence.name] = opened, (width, height)
        except BadFootage as error:
            left_out[sequence.name] = str(error)
    return footage, sizes


def without_bars(
    sizes: dict[str, tuple[int, int]], sequences: list[SourceSequence], root: Path
) -> dict[str, tuple[int, int]]:
    """Estimates the sizes that sampled videos have between their black bars.

    A video outside the sample gets the most common result of the sampled videos of its size.
    """
    found: dict[str, tuple[int, int]] = {}
    by_size = defaultdict[tuple[int, int], list[tuple[int, int]]](list)
    for sequence in footage_sample.spread(sequences):
        if sampled := footage_sample.find_picture(root / sequence.files[0]):
            box, rgb = sampled
            footage_source.notice_if_labels(sequence.name, rgb[box.slices])
            found[sequence.name] = box.width, box.height
            by_size[sizes[sequence.name]].append(found[sequence.name])
    return {name: found.get(name) or mode(by_size[size] or [size]) for name, size in sizes.items()}


def estimate_size(
    source: params.Frames | params.Videos | params.FaceForensics | params.Paired,
) -> tuple[int, int] | None:
    """Returns the usual width and height of the footage, from headers. None if there is no readable footage."""
    path = paths.raw(source.path)
    root, sequences = raw_files.root(path), find_sequences(source, raw_files.names(path))
    sizes, videos = {}, []
    for sequence in sequences[:: 1 + len(sequences) // MOST_HEADERS]:
        file = root / sequence.files[0]
        with suppress(InputError):  # the stage reports damaged footage
            if file.suffix.lower() in VIDEOS:
                header = video.estimate_properties(file)
                sizes[sequence.name] = header.width, header.height
                videos.append(sequence)
            else:
                sizes[sequence.name] = read_size(file)
    if not isinstance(source, params.Paired) and source.cut_bars:
        sizes = without_bars(sizes, videos, root)
    return usual_size([*sizes.values()]) if sizes else None


def usual_size(sizes: list[tuple[int, int]]) -> tuple[int, int]:
    """Returns the most frequent size of the most frequent shape."""
    counts = Counter(sizes)
    return max(
        counts,
        key=lambda size: (sum(counts[other] for other in counts if has_similar_shape(size, other)), counts[size]),
    )


def median_size(sizes: list[tuple[int, int]]) -> tuple[int, int]:
    """Returns the most frequent aspect ratio at the median shorter side, so that thumbnails cannot set the size."""
    width, height = usual_size(sizes)
    scale = median_high(min(size) for size in sizes) / min(width, height)
    return round(scale * width), round(scale * height)
