"""Labels that are saved as outlines, in the formats of COCO and YOLO."""

from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path, PurePosixPath

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import tables
from pipeline.io.annotations import shape_files
from pipeline.io.annotations.packed_labels import ObjectIds
from pipeline.io.images.files import group_by_folder, subfolder
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence, pairing
from pipeline.preprocessing.clips.sources.sequence_parameters import ShapeParameters
from pipeline.runtime.progress import notice


@dataclass(frozen=True)
class ShapeLocation:
    """Where the shapes of a frame are."""

    file: str
    image: str = ""
    """The name of the frame in a COCO file."""
    confidence_and_track: bool = False

    def read(self, root: Path) -> list[shape_files.AnnotatedShape]:
        if not self.image:
            return shape_files.read_yolo(root / self.file, confidence_and_track=self.confidence_and_track)
        coco = shape_files.read_coco(root / self.file)
        return coco.shapes[self.image] if coco else []

    def has_shapes(self, root: Path) -> bool:
        if self.image:
            return bool(self.read(root))
        return (root / self.file).stat().st_size > len("\r\n")


def find_locations(source: params.Frames, files: list[str]) -> dict[str, ShapeLocation]:
    """Returns where the shapes are, for each frame that has any."""
    frames = group_by_folder(files, source.frames)
    if source.shapes == "coco":
        inside = [
            file for file in files if file.lower().endswith(".json") and subfolder(file, str(source.labels)) is not None
        ]
        return find_in_coco_files(
            paths.raw(source.path), inside, [frame for group in frames.values() for frame in group]
        )
    texts = group_by_folder(files, str(source.labels), (".txt",))
    pairs = (pairing.partners(group, texts.get(folder, []), use_numbers=False) for folder, group in frames.items())
    return {
        frame: ShapeLocation(text, "", bool(source.confidence_and_track))
        for text_of in pairs
        for frame, text in text_of.items()
    }


def find_in_coco_files(root: Path, json_files: list[str], frames: list[str]) -> dict[str, ShapeLocation]:
    """Returns where the shapes of each frame are in these JSON files.

    Raises InputError if two files have other labels for a frame, unless only one is named `instances`.
    """
    by_ending: dict[tuple[str, ...], list[str]] = {}
    for frame in frames:
        segments = _split_path(frame)
        for start in range(len(segments)):
            by_ending.setdefault(segments[start:], []).append(frame)
    locations: dict[str, ShapeLocation] = {}
    for file in sorted(json_files, key=lambda file: "instances" not in file):
        coco = shape_files.read_coco(root / file)
        for frame, image in _match_coco_images(file, [*coco.shapes] if coco else [], by_ending).items():
            location = ShapeLocation(file, image)
            first = locations.setdefault(frame, location)
            is_of_same_kind = ("instances" in first.file) == ("instances" in file)
            if first != location and is_of_same_kind and first.read(root) != location.read(root):
                raise InputError(
                    f"{root}: {first.file} and {file} both label {frame}: merge them, or name one with --labels"
                )
    return locations


def _match_coco_images(file: str, images: list[str], by_ending: dict[tuple[str, ...], list[str]]) -> dict[str, str]:
    """Returns frame -> its name in a COCO file.

    All names are relative to one folder, or all are from another machine.
    """
    folder, stem = _split_path(file)[:-1], PurePosixPath(file).stem
    subset = stem.split("_", 1)[-1]  # as in instances_SUBSET.json
    tops = [
        (*folder[:-1], "images", subset),
        (stem,),
        (subset,),
        (*folder, "data"),
        (*folder, "images"),
        folder,
        folder[-1:],
    ]
    segments = {image: _split_path(image) for image in images}
    deepest = max(map(len, segments.values()), default=0)
    # Each way puts a folder before the names, or drops their first folders.
    ways = [(top, 0) for top in tops] + [((), start) for start in range(deepest)]
    for top, start in ways:
        matches = {
            image: by_ending[path] for image, own in segments.items() if (path := (*top, *own[start:])) in by_ending
        }
        for image, same in matches.items():
            if len(same) > 1:
                raise InputError(
                    f"{file}: {image} can be {same[0]} or {same[1]}: name the folder of the frames with --frames"
                )
        if matches:
            return {same[0]: image for image, same in matches.items()}
    return {}


def _split_path(path: str) -> tuple[str, ...]:
    return tuple(tables.normalize_name(path).split("/"))


def with_locations(
    sequence: SourceSequence, locations: dict[str, ShapeLocation], source: params.Frames
) -> SourceSequence:
    """Adds the files with the shapes of its frames to a sequence."""
    own = {t: locations[file] for t, file in enumerate(sequence.files) if file in locations}
    shape_parameters: ShapeParameters = {
        "images": [location.image for location in own.values()],
        "cover": source.labels_cover,
        "tracked": source.objects_tracked,
    }
    root, chosen = paths.raw(source.path), source.confidence_and_track
    has_tracks = not chosen and source.shapes == "yolo" and _have_tracks(root, [*own.values()])
    if chosen or (has_tracks and chosen is None):
        shape_parameters["confidence_and_track"] = True
    elif has_tracks:
        notice(f"warning: {root}: track ids seem to be read as corners: see source.confidence_and_track")
    problem = sequence.problem
    if not own and source.labels_cover == "all":
        problem = (
            f"{sequence.name}: no frame has labels in {source.labels}; "
            "if this is intended, set source.labels_cover to some"
        )
    truth = {name: {t: location.file for t, location in own.items()} for name in ("label", "instance")}
    return replace(
        sequence, truth=truth, parameters=sequence.parameters | {"shapes": shape_parameters}, problem=problem
    )


def _have_tracks(root: Path, locations: list[ShapeLocation]) -> bool:
    with suppress(InputError):  # the stage reports a file that is missing or damaged
        return shape_files.have_confidence_and_track(root / location.file for location in locations)
    return False


def draw_labels(footage: Footage, sequence: SourceSequence, root: Path) -> Footage:
    """Adds the labels to the frames. If the labels cover all frames, one without shapes shows only the background."""
    shape_parameters = sequence.parameters["shapes"]
    own = {
        t: ShapeLocation(file, image, shape_parameters.get("confidence_and_track", False))
        for (t, file), image in zip(sequence.truth["label"].items(), shape_parameters["images"], strict=True)
    }
    ids = ObjectIds() if shape_parameters["tracked"] else None

    def with_labels(t: int, frame: SourceFrame) -> SourceFrame:
        assert footage.palette
        shapes = own[t].read(root) if t in own else []
        if shape_parameters["cover"] == "some" and not any(shape.outline for shape in shapes):
            return frame
        height, width = frame.rgb.shape[:2]
        where = root / own[t].file if t in own else root
        background = sequence.parameters.get("background", 0)
        label, instance = shape_files.draw_shapes(
            shapes, (width, height), palette=footage.palette, background=background, ids=ids, where=where
        )
        return replace(frame, label=label, instance=instance)

    frames = (with_labels(t, frame) for t, frame in enumerate(footage.frames))
    return replace(
        footage,
        frames=frames,
        truth=frozenset({"label", "instance"} if own else ()),
        instances_linked=shape_parameters["tracked"],
    )
