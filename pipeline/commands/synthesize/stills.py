"""`synthesize --stills`: generates one image for each map, without past frames."""

from collections import Counter
from pathlib import Path

from pipeline.commands.synthesize import input_maps
from pipeline.commands.synthesize.request import Request
from pipeline.errors import InputError
from pipeline.inference.map_model import MapModel
from pipeline.inference.segments import WorkFolder
from pipeline.io import arrays, git_ignore, outputs
from pipeline.maps.conditions.maps import Maps
from pipeline.runtime.progress import notice, track, transient_bars
from pipeline.vision import visualize


def run(model: MapModel, request: Request) -> None:
    """Writes the images to the folder `request.out`. Skips bad maps, and raises InputError for them at the end."""
    with arrays.temporary_folder() as scratch:
        work = WorkFolder(scratch)
        folder = input_maps.open_map_files(model, request, work.empty_folder("files"))
        files = folder.still_files()
        _require_free_names(files, request)
        num_failed = 0
        for number, file in enumerate(track(files, "generating", len(files))):
            try:
                maps = folder.store_still(work.empty_folder("still"), number)
                input_maps.warn_of_unseen_classes(model, maps.read_each_frame(range(1)))
                _write_images(model, request, maps=maps, file=file)
            except InputError as error:
                notice(f"warning: {error}")
                num_failed += 1
    if num_failed:
        raise InputError(f"{num_failed} of {len(files)} maps have no image in {request.out}: see the warnings above")
    print(f"{request.out} is ready.")


def _image_names(file: Path, looks: int | None) -> list[str]:
    return [f"{file.stem}-{n + 1}.png" for n in range(looks)] if looks else [f"{file.stem}.png"]


def _require_free_names(files: list[Path], request: Request) -> None:
    names = Counter(name for file in files for name in _image_names(file, request.looks))
    if repeated := [name for name, count in names.items() if count > 1]:
        raise InputError(f"{request.maps}: several maps would be saved as {repeated[0]}: rename or remove one")
    outputs.require_free(request.out, map(Path, names))
    git_ignore.exclude([request.out / name for name in names] if request.out.exists() else [request.out])


def _write_images(model: MapModel, request: Request, *, maps: Maps, file: Path) -> None:
    first = input_maps.first_frames(model, request)
    for seed, name in enumerate(_image_names(file, request.looks), start=request.seed):
        with transient_bars():
            (rgb,) = model.generate_from_stored(maps, str(file), seed=seed, first_frames=first)
        with outputs.replacing(request.out / name) as unfinished:
            visualize.save(unfinished, rgb)
