"""The options of `vid2vid synthesize`, the files that they name, and the key that tells two runs apart."""

import os
import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import NamedTuple

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.inference.folder import FIRST_FRAMES, PREPROCESSING_FILE
from pipeline.inference.model import Model
from pipeline.io import folders, outputs
from pipeline.io.images.files import IMAGES
from pipeline.io.palettes import class_lists
from pipeline.io.video.destination import require_writable
from pipeline.io.video.writing import FORMATS
from pipeline.maps.conditions.maps import Maps
from pipeline.runtime import user_code
from pipeline.runtime.hashing import file_sha256, key_of

MARKER = "synthesized.json"
"""In a folder of results: what each was generated from."""
PARTIAL = ".partial-"
LOGS = (".log", ".out", ".err")
"""The output of the command may be redirected to such a file beside the frames."""
ADD_STILLS = "for one image per map, add --stills, and name a folder with --out"
MODEL_FILES = ("*.safetensors", "*.npz", "*generator.json", PREPROCESSING_FILE)


class Result(NamedTuple):
    video: Path
    images: Path | None
    seed: int

    def new_partial(self) -> Result:
        """Returns unused names for the finished part of this result, such as street.partial-1.mp4."""
        for number in count(1):
            video = self.video.with_stem(f"{self.video.stem}{PARTIAL}{number}")
            images = Path(f"{self.images}{PARTIAL}{number}") if self.images else None
            if not any(os.path.lexists(path) for path in (video, images) if path):
                break
        return Result(video, images, self.seed)


@dataclass(frozen=True)
class Request:
    """See `vid2vid synthesize --help`."""

    model: str
    video: Path | None
    clip: str | None
    maps: Path | None
    palette: str
    scale_maps: bool
    out: Path
    format: str | None
    lossless: Path | None
    image_generator: Path | None
    first_frames: Path | None
    frames_per_second: float | None
    face: int | None
    whole_frame: bool
    looks: int | None
    seed: int
    device: str | None
    stills: bool = False
    generator: Path | None = None
    reference: Path | None = None
    reference_check: bool = True
    crf: int = 0
    model_key: str = ""
    """These two are set once the model is loaded."""
    own_images: frozenset[str] = frozenset()
    """The `images_key` of each folder of frames that an earlier run has written, and that this one may replace."""

    def __post_init__(self) -> None:
        has_bad_looks = self.looks is not None and self.looks < 1
        has_bad_rate = self.frames_per_second is not None and not 0 < self.frames_per_second <= 1000
        if has_bad_looks or has_bad_rate or self.seed < 0:
            raise InputError(
                "--looks and --frames-per-second must be more than 0, the latter at most 1000, and --seed 0 or more"
            )
        if (self.palette or self.scale_maps) and not self.maps:
            raise InputError(f"{'--palette' if self.palette else '--scale-maps'} only works with --maps")
        if self.stills:
            self._check_stills()
        for path in (self.maps, self.first_frames, self.reference):
            if path and not path.exists():
                raise InputError(f"{path}: no such folder or file")
        if self.format and not self.has_folder_output and self.out.suffix.lower() != f".{self.format}":
            raise InputError(f"--format is {self.format}, but --out is {self.out}: leave out --format")

    def _check_stills(self) -> None:
        if not self.maps:
            raise InputError("--stills only works with --maps")
        if self.out.is_file() or self.out.suffix.lower() in (*FORMATS, *IMAGES):
            raise InputError(f"--stills writes one image per map, so --out must be a folder, not {self.out}")
        for name in ("lossless", "first_frames", "format", "reference"):
            if getattr(self, name):
                raise InputError(f"--{name.replace('_', '-')} is for videos: leave it out with --stills")

    @property
    def name(self) -> str:
        """What messages call the input."""
        return str(self.video or self.maps or self.clip)

    @property
    def has_folder_output(self) -> bool:
        if self.video is None or self.out.suffix.lower() in FORMATS:
            return False
        has_ending = any(map(str.isalpha, self.out.suffix))  # v1.5 has none
        return self.out.is_dir() or not has_ending

    def results(self) -> list[Result]:
        """Returns one result, or one for each look: street.mp4 becomes street-1.mp4, street-2.mp4, ..."""
        if not self.looks:
            return [Result(self.out, self.lossless, self.seed)]
        return [
            Result(
                _numbered(self.out, n + 1), _numbered(self.lossless, n + 1) if self.lossless else None, self.seed + n
            )
            for n in range(self.looks)
        ]

    def require_outputs(self, inputs: Sequence[Path] = ()) -> None:
        """Raises InputError if a result cannot be written, or would replace one of the `inputs`."""
        for video, images, _ in self.results():
            require_writable("--out", video, FORMATS, inputs)
            if images and images.resolve() == video.resolve():
                raise InputError(f"--out and --lossless are both {video}: choose another folder")

    def output_paths(self) -> list[Path]:
        return [path for video, images, _ in self.results() for path in (video, images) if path]

    def require_free_image_folders(self) -> None:
        for result in self.results():
            if result.images:
                self.replaced_images(result.images)

    def replaced_images(self, folder: Path) -> list[str]:
        """Returns the frames of an earlier run. Raises InputError if the folder exists with any other content."""
        if self.own_images and images_key(folder) in self.own_images:
            return folders.list_files(folder)
        outputs.require_new_folder("--lossless", folder)
        return []

    def key(self) -> str:
        """Returns a hash of all that the results depend on. Input files count by their size and modification time."""
        written = [path.resolve() for path in self.output_paths()]
        ignored = "model", "out", "format", "device", "own_images", "stills", "generator", "reference_check"
        values = {name: value for name, value in vars(self).items() if name not in ignored}
        values["lossless"] = str(self.lossless.resolve()) if self.lossless else None
        values["palette"] = class_lists.load(self.palette).as_attributes() if self.palette else None
        inputs = {name: _file_states(path, written) for name, path in values.items() if isinstance(path, Path)}
        # The name of a dataset scales --maps, whereas the path of the same model does not.
        return key_of(values | inputs | {"model": self.model if self.maps else None})


def model_key(model: Model, clip: str | None) -> str:
    """Returns a hash of the model, its device, and the maps of the dataset's `clip`."""
    folder = model.folder
    first_frames = folder.networks / FIRST_FRAMES
    if folder.entry:
        first_frames = paths.networks(paths.stage(model.name, "train_image_generator"))
    places = [folder.networks, folder.labeller.parent, first_frames]
    files = [file for place in places for pattern in MODEL_FILES for file in sorted(place.glob(pattern))]
    if folder.generator_file and folder.generator_file.is_file():
        files += [folder.generator_file, *user_code.imported_files(folder.generator_file)]
    if folder.entry:
        files += filter(Path.is_file, folder.entry.train.generator.code_files().values())
    if clip and folder.entry:
        files += [place / f"{stage}.zip" for stage, place in sorted(Maps.of_clip(model.name, clip).folders.items())]
    settings = None
    if folder.entry:
        used = {name for name, section in folder.entry if isinstance(section, params.Backend)}
        included = {*used, "source", "clips", "extra_maps", "synthesize"}
        settings = folder.entry.model_dump_json(include=included, exclude_defaults=True)
    device_type = model.device.partition(":")[0]  # a run may resume on another GPU
    return key_of({"files": [*map(file_sha256, files)], "settings": settings, "device": device_type})


def images_key(folder: Path) -> str:
    """Returns a hash of the names and sizes of the files in a folder, or an empty string if it is missing."""
    if not folder.is_dir():
        return ""
    return key_of({name: (folder / name).lstat().st_size for name in folders.list_files(folder)})


def is_result(file: Path, written: Collection[Path]) -> bool:
    """Returns whether a file is one of the `written` paths, is inside one, or belongs to a partial result of one."""
    if not written:
        return False
    whole = Path(re.sub(rf"{re.escape(PARTIAL)}\d+", "", str(file)))
    return any(path in written for name in {file, whole} for path in (name, *name.parents))


def _numbered(path: Path, number: int) -> Path:
    return path.with_stem(f"{path.stem}-{number}")


def _file_states(path: Path, written: list[Path]) -> list[tuple[str, int, int]]:
    path = path.expanduser().resolve()
    files = [path / name for name in folders.list_files(path)] if path.is_dir() else [path]
    files = [file for file in files if file.name != MARKER and file.suffix not in LOGS]
    inputs = (file for file in files if file.is_file() and not is_result(file, written))
    return [(file.name, file.stat().st_size, file.stat().st_mtime_ns) for file in inputs]
