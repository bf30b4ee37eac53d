"""`vid2vid edit`: a web page on which somebody edits a video, and sees the other frames follow."""

import re
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
from starlette.applications import Starlette

from pipeline import params, paths
from pipeline.engine.plan import plan
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError, did_you_mean
from pipeline.io import arrays, manifest, outputs
from pipeline.io.images.pixels import resized
from pipeline.io.recording import FrameFolder
from pipeline.io.store import Store
from pipeline.io.video.writing import describe_picture_losses
from pipeline.params.file import load
from pipeline.project import demos, edit_params
from pipeline.project.create import create_if_missing
from pipeline.runtime.hashing import key_of
from pipeline.runtime.progress import notice_all
from pipeline.web import local_page
from vid2vid_apps.edit import new as new_edit
from vid2vid_apps.edit import recipes
from vid2vid_apps.edit.keyframes.keyframe import Keyframes
from vid2vid_apps.edit.look.layer import Network
from vid2vid_apps.edit.page.files import Files
from vid2vid_apps.edit.page.footage import CachedFootage
from vid2vid_apps.edit.page.jobs import Jobs
from vid2vid_apps.edit.page.layers import Context
from vid2vid_apps.edit.page.preview import EditPreview
from vid2vid_apps.edit.page.selection import ClickSelection
from vid2vid_apps.edit.page.server import Page


@outputs.clean_up_on_signals()
def run(footage: str, port: int | None, browser: bool) -> None:
    """Serves the page. `footage` is a video, a folder of frames, or the name of a dataset."""
    listener = local_page.listen(port)
    dataset = find_or_add(footage)
    with TemporaryDirectory(prefix="vid2vid-") as folder:
        local_page.serve(application(dataset, Path(folder)), listener, f"edits {dataset}", browser)


def find_or_add(footage: str) -> str:
    """Returns the name of the dataset. A video that has been edited before keeps its own."""
    datasets = load(paths.PARAMS).datasets() if paths.PARAMS.exists() else []
    if footage in datasets:
        return footage
    path = paths.as_setting(Path(footage))
    if not path.exists():
        raise InputError(f"{footage} is neither a video nor a dataset of this project{did_you_mean(footage, datasets)}")
    for name in datasets:
        with suppress(InputError):  # an error in another dataset does not matter
            source = load(paths.PARAMS).entry(name).source
            if isinstance(source, params.Edit) and source.keys and paths.raw(source.path).resolve() == path.resolve():
                return name
    new_edit.open_footage(path)  # before a project is made for it
    create_if_missing()
    plain = re.sub(r"[^a-z0-9]+", "-", path.stem.lower())[:40].strip("-")
    plain = plain if plain[:1].isalpha() else f"shot-{plain}".strip("-")
    names = (plain if n == 1 else f"{plain}-{n}" for n in count(1))
    taken = {*load(paths.PARAMS).datasets(), *load(paths.PARAMS).catalog(), *demos.DEMOS}
    name = next(
        name
        for name in names
        if name not in taken and not paths.keyframes(name).exists() and not paths.things(name).exists()
    )
    new_edit.add_empty(name, path)
    print(f"{paths.PARAMS} has {name} now. To resume it later: vid2vid edit {name}")
    return name


def application(dataset: str, folder: Path) -> Starlette:
    """Returns the web application that edits a dataset. `folder` is for temporary files."""
    all_params = load(paths.PARAMS)
    source, machine = all_params.entry(dataset).source, all_params.machine
    if not isinstance(source, params.Edit) or not source.keys:
        raise InputError(f"{dataset} is not an edit with keyframes: to edit its footage, run `vid2vid edit VIDEO`")
    recording = new_edit.open_footage(Path(source.path).expanduser())
    notice_all(describe_picture_losses(recording, is_prores=False))
    footage, train = CachedFootage(recording, machine.device), all_params.entry(dataset).train
    about = {
        "name": dataset,
        "id": key_of({"project": str(Path.cwd()), "dataset": dataset, "footage": source.path}),
        "width": recording.width,
        "height": recording.height,
        "numbers": [*recording.numbers],
        "rate": source.frames_per_second if isinstance(recording, FrameFolder) else float(recording.frames_per_second),
        "trainingTime": recipes.expected_edit_time(train.model_dump(), len(recording), recording.size),
    }
    context = Context(recording, Jobs(), folder, partial(_load_trained_look, dataset))
    preview = EditPreview(Files(dataset, recording, partial(_set_source, dataset)), footage, context)
    return Page(preview, ClickSelection(footage, machine), about).application()


def _set_source(dataset: str, settings: dict[str, Any]) -> None:
    with edit_params.editing() as content:
        for name, value in settings.items():
            edit_params.put(content, ["datasets", dataset, "source", name], value)
        edit_params.parsed(content).entry(dataset)


def _load_trained_look(dataset: str, keyframes: Keyframes) -> Network | None:
    """Returns the network of the last training, if it has finished and has seen these keyframes."""
    from pipeline.inference.folder import ModelFolder
    from vid2vid_apps.edit.model import EditModel  # slow to import

    all_params, store, clips = load(paths.PARAMS), Store(paths.store()), paths.stage(dataset, "clips")
    if not all(paths.manifest(paths.stage(dataset, stage)).is_file() for stage in ("clips", "dataset", "train")):
        return None
    seen = {
        row["first_frame"]: arrays.reading(clips / row["clip"] / "frames.zip")["rgb"][0]
        for row in manifest.clips(clips, "train")
    }
    if not all(
        t in seen and np.array_equal(resized(keyframe.edited, seen[t].shape[1::-1]), seen[t])
        for t, keyframe in keyframes.items()
    ):
        return None
    (job,) = plan(STAGES["train"], dataset, all_params, store).jobs
    if manifest.keys(paths.stage(dataset, "train"))[manifest.WHOLE] != job.key:
        return None
    size = all_params.entry(dataset).clips
    return EditModel(ModelFolder.find(dataset), "edit", all_params.machine.device).network(max(size.width, size.height))
