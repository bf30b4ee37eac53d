"""Finds labels in the formats of COCO and YOLO, and their classes."""

from collections.abc import Collection
from os.path import commonpath
from pathlib import Path, PurePosixPath

from pipeline import params, paths
from pipeline.engine.cache import foreign_files
from pipeline.errors import InputError, suppress_unless_encoding
from pipeline.io import palettes
from pipeline.io.annotations import shape_files
from pipeline.io.images.files import filter_images, subfolder
from pipeline.io.palettes import class_lists
from pipeline.params import yaml_file
from pipeline.preprocessing.clips.sources import shapes
from pipeline.project.raw_data.folder_layout import FolderLayout, common_pattern
from pipeline.runtime.progress import notice, track


def find(root: Path, files: list[str], chosen: FolderLayout) -> FolderLayout | None:
    """Returns the folders of the frames and their outlines, or None if no frame has any."""
    frames = [file for file in filter_images(files) if not chosen.frames or subfolder(file, chosen.frames) is not None]
    others = [file for file in files if not chosen.labels or subfolder(file, chosen.labels) is not None]
    json_files = [file for file in others if file.lower().endswith(".json")]
    if frames and json_files and (locations := shapes.find_in_coco_files(root, json_files, frames)):
        return FolderLayout(
            chosen.frames or _common_folder(locations),
            chosen.labels or _common_folder({location.file for location in locations.values()}),
            "coco",
        )
    return _find_yolo(root, frames, set(others), chosen)


def _find_yolo(root: Path, frames: list[str], all_files: set[str], chosen: FolderLayout) -> FolderLayout | None:
    """Looks for YOLO's layout, in which images/X.jpg has its outlines in labels/X.txt."""
    texts: dict[str, tuple[str, ...]] = {}  # label file -> the folder that has images/ and labels/
    for frame in frames:
        top, separator, inside = f"/{frame}".rpartition("/images/")
        if separator and (text := f"{top}/labels/{inside.rpartition('.')[0]}.txt"[1:]) in all_files:
            texts[text] = PurePosixPath(top[1:]).parts
    are_equally_nested = len({*map(len, texts.values())}) == 1
    if are_equally_nested and any(_has_outlines(root / text) for text in texts):
        if chosen.frames and chosen.labels:
            return FolderLayout(chosen.frames, chosen.labels, "yolo")
        folder = PurePosixPath(*common_pattern([*texts.values()]))
        return FolderLayout(str(folder / "images"), str(folder / "labels"), "yolo")
    return None


def _common_folder(files: Collection[str]) -> str:
    return commonpath({file.rpartition("/")[0] for file in files}) or "."


def _has_outlines(path: Path) -> bool:
    with suppress_unless_encoding(InputError):  # another kind of text
        has_both = shape_files.have_confidence_and_track([path])
        return any(shape.outline for shape in shape_files.read_yolo(path, confidence_and_track=has_both))
    return False


def with_shapes(
    name: str, source: params.Frames, files: list[str], frames: list[list[str]], palette: str
) -> params.Frames:
    """Writes the palette of the dataset, unless `palette` names one. `frames`: those of each sequence that is used."""
    root, locations = Path(source.path), shapes.find_locations(source, files)
    used = [frame for own in frames for frame in own if frame in locations]
    if source.shapes == "yolo" and shape_files.have_confidence_and_track(
        root / locations[frame].file for frame in used
    ):
        notice("The lines of the labels end with a confidence and a track id: see source.confidence_and_track.")
        source = source.model_copy(update={"confidence_and_track": True})
        locations = shapes.find_locations(source, files)
    shapes_of = {frame: locations[frame].read(root) for frame in track(used, "reading the labels", len(used))}
    all_shapes = [shape for own in shapes_of.values() for shape in own]
    if boxes := sum(not shape.outline for shape in all_shapes):
        notice(f"{boxes} of {len(all_shapes)} objects have a box but no outline, and are left out.")
    categories = {shape.category for shape in all_shapes}
    if not palette:
        if source.shapes == "coco":
            classes = _coco_classes(root, locations.values())
        else:
            classes = _yolo_classes(root, files, {*map(int, categories)})
        file = foreign_files.writable(paths.palette, name)
        palettes.save(class_lists.palette_from_objects(classes, str(root / str(source.labels))), file)
        palette = file.as_posix()
    if (background := class_lists.background_id(palettes.load(palette))) is None:
        raise InputError(
            f"--palette {palette}: outlines need a class named background: add one, or leave the option out"
        )
    # Tools export the frames that nobody has labelled, too. If these are few, they show no object.
    labelled = [sum(bool(shapes_of.get(frame)) for frame in own) for own in frames]
    num_frames = sum(map(len, frames))
    are_listed = source.shapes == "yolo" or len(used) == num_frames
    is_complete = are_listed and all(labelled) and 2 * sum(labelled) > num_frames
    if is_complete and (empty := num_frames - sum(labelled)):
        notice(f"{empty} frames have no outlines, so they are all background.")
    tracked = all(shape.track is not None for shape in all_shapes if shape.outline)
    settings = {
        "palette": palette,
        "background": background,
        "labels_cover": "all" if is_complete else "some",
        "objects_tracked": tracked,
    }
    return source.model_copy(update=settings)


def _coco_classes(root: Path, locations: Collection[shapes.ShapeLocation]) -> dict[str, int]:
    """Returns the id of each class in the COCO files.

    Of two with one name, the later counts: Roboflow lists a name first as a parent that no object has.
    """
    read = filter(
        None, (shape_files.read_coco(root / file) for file in sorted({location.file for location in locations}))
    )
    return {name: id_ for coco in read for id_, name in coco.categories.items()}


def _yolo_classes(root: Path, files: list[str], used: set[int]) -> dict[str, int]:
    """Returns the id of each class, from YOLO's YAML files. Ids that are `used` but have no name get one."""
    names: dict[int, str] = {}
    for file in sorted((file for file in files if file.lower().endswith((".yaml", ".yml"))), key=len):
        content = yaml_file.read(root / file)
        if isinstance(content, dict) and "kpt_shape" in content:
            raise InputError(
                f"{root / file}: these labels are keypoints, not outlines: name the folder of the images as PATH"
            )
        if isinstance(content, dict) and isinstance(listed := content.get("names"), list | dict):
            pairs = listed.items() if isinstance(listed, dict) else enumerate(listed)
            for id_, name in ((int(id_), str(name)) for id_, name in pairs if str(id_).isdigit()):
                if names.setdefault(id_, name) != name:
                    raise InputError(
                        f"{root / file}: class {id_} is {name}, but {names[id_]} in another file: "
                        "export all with one list"
                    )
    names = {id_: f"class {id_}" for id_ in used} | names
    all_names = [*names.values()]
    return {name if all_names.count(name) == 1 else f"{name} {id_}": id_ for id_, name in names.items()}
