"""Labels that are saved as outlines, in the formats of COCO and YOLO."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path, PurePosixPath

from pipeline import params, paths
from pipeline.clips.sources import Footage, Item, SourceFrame, pairing
from pipeline.errors import InputError
from pipeline.io import tables
from pipeline.io.annotations import shape_files
from pipeline.io.annotations.packed_labels import ObjectIds
from pipeline.io.images.files import by_folder, subfolder


@dataclass(frozen=True)
class Record:
    """Where the shapes of a frame are."""

    file: str
    image: str = ""
    """The name of the frame in a COCO file."""

    def read(self, root: Path) -> list[shape_files.Shape]:
        if not self.image:
            return shape_files.read_yolo(root / self.file)
        coco = shape_files.read_coco(root / self.file)
        return coco.shapes[self.image] if coco else []


def records(source: params.Frames, files: list[str]) -> dict[str, Record]:
    """Returns the record of each frame that has one."""
    frames = by_folder(files, source.frames)
    if source.shapes == "coco":
        inside = [file for file in files if file.lower().endswith(".json") and subfolder(file, str(source.labels)) is not None]
        return in_coco_files(paths.raw(source.path), inside, [frame for group in frames.values() for frame in group])
    texts = by_folder(files, str(source.labels), (".txt",))
    pairs = (pairing.partners(group, texts.get(folder, []), use_numbers=False) for folder, group in frames.items())
    return {frame: Record(text) for found in pairs for frame, text in found.items()}


def in_coco_files(root: Path, json_files: list[str], frames: list[str]) -> dict[str, Record]:
    """If several files have a frame, `instances_*.json` counts, or else the first."""
    by_ending: dict[tuple[str, ...], list[str]] = {}
    for frame in frames:
        parts = _parts(frame)
        for start in range(len(parts)):
            by_ending.setdefault(parts[start:], []).append(frame)
    found: dict[str, Record] = {}
    for file in sorted(json_files, key=lambda file: "instances" not in file):
        coco = shape_files.read_coco(root / file)
        for image in coco.shapes if coco else ():
            same = next((by_ending[ending] for ending in _endings(file, image) if ending in by_ending), [])
            if len(same) > 1:
                raise InputError(f"{root / file}: {image} can be {same[0]} or {same[1]}: name the folder of the frames with --frames")
            if same:
                found.setdefault(same[0], Record(file, image))
    return found


def _endings(file: str, image: str) -> Iterator[tuple[str, ...]]:
    """Yields how the path of an image in a COCO file may end, the likeliest first."""
    folder, parts = _parts(file)[:-1], _parts(image)
    subset = PurePosixPath(file).stem.split("_", 1)[-1]
    yield *folder[:-1], "images", subset, *parts  # CVAT: annotations/instances_SUBSET.json
    yield subset, *parts
    yield *folder, *parts  # Roboflow
    yield from (parts[start:] for start in range(len(parts)))


def _parts(path: str) -> tuple[str, ...]:
    return tuple(tables.comparable(path).split("/"))


def with_records(item: Item, found: dict[str, Record], source: params.Frames) -> Item:
    own = {t: found[file] for t, file in enumerate(item.files) if file in found}
    about = {"images": [record.image for record in own.values()], "cover": source.labels_cover, "tracked": source.objects_tracked}
    problem = item.problem
    if not own and source.labels_cover == "all":
        problem = f"{item.name}: no frame has labels in {source.labels}; if this is intended, set source.labels_cover to some"
    truth = {name: {t: record.file for t, record in own.items()} for name in ("label", "instance")}
    return replace(item, truth=truth, parameters=item.parameters | {"shapes": about}, problem=problem)


def drawn(footage: Footage, item: Item, root: Path) -> Footage:
    """Adds the labels to the frames. If the labels cover all frames, one without shapes shows only the background."""
    about = item.parameters["shapes"]
    own = {t: Record(file, image) for (t, file), image in zip(item.truth["label"].items(), about["images"], strict=True)}
    ids = ObjectIds() if about["tracked"] else None

    def with_labels(t: int, frame: SourceFrame) -> SourceFrame:
        assert footage.palette
        shapes = own[t].read(root) if t in own else []
        if about["cover"] == "some" and not any(shape.outline for shape in shapes):
            return frame
        height, width = frame.rgb.shape[:2]
        where = root / own[t].file if t in own else root
        background = item.parameters.get("background", 0)
        label, instance = shape_files.draw(shapes, (width, height), palette=footage.palette, background=background, ids=ids, where=where)
        return replace(frame, label=label, instance=instance)

    frames = (with_labels(t, frame) for t, frame in enumerate(footage.frames))
    return replace(footage, frames=frames, truth=frozenset({"label", "instance"} if own else ()), instances_linked=about["tracked"])
