"""Where files and folders are. docs/reference/files.md lists the files of each stage.

data/<dataset>.files.csv              raw files with hashes (in git)
data/<dataset>.adopted.csv            the keys of results that an earlier release has made (in git)
data/<dataset>.hashes.yaml            hashes of weights, backends and palettes (in git)
data/<dataset>.clips.csv              clips with their splits (in git)
data/<dataset>.labels/                pictures that somebody has labelled with `vid2vid label` (in git)
data/<dataset>.palette.yaml           the classes of a labelling tool (in git)
data/<dataset>.sequences.csv          sequences with their splits, from `vid2vid new` (in git)
data/<dataset>.starts/<hash>/         the model that `run --fine-tune` continues (in DVC)
data/<dataset>.keys/                  frames that somebody has edited (in git)
data/<dataset>.things/<name>/         masks of a thing (in git)
data/<dataset>/<stage>/manifest.csv   results of a stage, with their keys in the store
data/<dataset>/<stage>/<clip>/        files of a clip, hard links to the store
reports/<dataset>/index.html          links to the report; also <dataset>.quality and <dataset>.tables (in git)
runs/<id>/                            tracebacks, and TensorBoard curves of trainings
runs/<id>.log                         the log of a run
.store/                               finished results (pipeline/io/store.py)
~/.cache/vid2vid/weights/             downloaded weights (pipeline/weights/)
"""

import os
from pathlib import Path

VERSION = 1
"""Part of every key in the store. Raise it when the name or format of a file changes."""

PARAMS = Path("params.yaml")
DVC_YAML = Path("dvc.yaml")
DVC_LOCK = Path("dvc.lock")
TABLES_DVC_YAML = Path("tables/dvc.yaml")
DATA = Path("data")
REPORTS = Path("reports")
PAGES = {"report": "", "quality_page": ".quality", "tables": ".tables"}
"""The stages that write a web page, and what follows the dataset's name in reports/."""
LAST_PREVIEW = "preview.last.png"
"""In the folder `media` of a report. The name has no step, so that `dvc plots diff` can pair two trainings."""
RUNS = Path("runs")
SCENE = "scene.zip"
"""In the folder of a clip: the background of a cut-out person."""
EXTRA_MAPS = "extra_maps.txt"
"""In the output of the stage `dataset`: the names of the extra maps that the dataset was made with."""
ORIGIN = "origin.json"
"""In the folder of a dataset that `vid2vid get-dataset` has fetched."""

CHECKOUT = Path(__file__).parents[1]
"""The folder with the source code, unless the package was installed from a wheel."""


def release(name: str) -> Path:
    """Returns a file that belongs to the release: params.yaml, or a model in `pretrained`."""
    installed = Path(__file__).with_name("release")
    return (installed if installed.is_dir() else CHECKOUT) / name


def here_or_included(name: str | Path) -> Path:
    """Returns the path. If it is in `pretrained`, and there is no such file here, returns that of the release."""
    path = Path(name)
    return release(str(path)) if path.parts[:1] == ("pretrained",) and not path.exists() else path


def store() -> Path:
    """Returns the folder of the store.

    `dvc exp run --temp` runs in a copy of the project. DVC_ROOT is the original project, so both share a store.
    """
    return Path(os.environ.get("V2V_STORE") or Path(os.environ.get("DVC_ROOT", ".")) / ".store").resolve()


def raw(setting: str) -> Path:
    """Returns the file or folder that a setting names.

    The copy of `dvc exp run --temp` lacks raw files, so it uses the project's.
    """
    path = Path(setting).expanduser()
    return path if path.exists() or "DVC_ROOT" not in os.environ else Path(os.environ["DVC_ROOT"]) / path


def normalized(path: str | Path) -> Path:
    """Returns an absolute path without `..`. Unlike `resolve`, it follows no links, as those in the hub's cache."""
    return Path(os.path.normpath(Path(path).absolute()))


def map_motion(dataset: Path, clip: str) -> Path:
    """Takes the output of the stage `dataset`."""
    return dataset / "map_motion" / f"{clip}.zip"


def as_setting(path: Path) -> Path:
    """Returns a path for params.yaml: relative inside the project, so that it holds in a clone, and else absolute.

    A file keeps its name. It may be a link into a cache, where it has another.
    """
    path = path.expanduser()
    real = path.resolve() if path.is_dir() else path.parent.resolve() / path.name
    as_typed = [] if ".." in path.parts else [path.absolute()]  # a link in the project may lead to another disk
    return next(
        (candidate.relative_to(Path.cwd()) for candidate in (*as_typed, real) if Path.cwd() in candidate.parents), real
    )


def weights() -> Path:
    caches = os.environ.get("XDG_CACHE_HOME") or "~/.cache"
    return Path(os.environ.get("V2V_WEIGHTS") or f"{caches}/vid2vid/weights").expanduser().resolve()


def files_table(dataset: str) -> Path:
    """Returns the table of raw files."""
    return DATA / f"{dataset}.files.csv"


def adopted_keys(dataset: str) -> Path:
    return DATA / f"{dataset}.adopted.csv"


def file_hashes(dataset: str) -> Path:
    """Returns the file with the hashes of weights, backends and other files that the settings name."""
    return DATA / f"{dataset}.hashes.yaml"


def main_scores(dataset: str) -> Path:
    """Returns the file that `dvc metrics show` lists."""
    return Path("metrics", f"{dataset}.json")


def plotted_preview(dataset: str) -> Path:
    """Returns the copy of the report's last preview for `dvc plots`. A plot cannot lie inside another output."""
    return REPORTS / f"{dataset}.preview.png"


def own_labels(dataset: str) -> Path:
    """Returns the folder of pictures that somebody has labelled, as `images/`, `labels/` and `palette.yaml`."""
    return DATA / f"{dataset}.labels"


def starts(dataset: str) -> Path:
    """Returns the folder for the copies of the models that fine-tuning starts from."""
    return DATA / f"{dataset}.starts"


def palette(dataset: str) -> Path:
    """Returns the file of classes that `vid2vid new` has taken from the files of a labelling tool."""
    return DATA / f"{dataset}.palette.yaml"


def sequences(dataset: str) -> Path:
    """Returns the table with the split of each sequence, and why some are left out."""
    return DATA / f"{dataset}.sequences.csv"


def caption(video: Path) -> Path | None:
    """Returns the text file beside a video, if there is one."""
    return next(filter(Path.is_file, map(video.with_suffix, (".txt", ".TXT"))), None)


def keyframes(dataset: str) -> Path:
    """Returns the folder of the keyframes, which somebody edits."""
    return DATA / f"{dataset}.keys"


def things(dataset: str) -> Path:
    """Returns the folder that has a folder of masks for each thing."""
    return DATA / f"{dataset}.things"


def warnings(report: Path) -> Path:
    """Returns the file that lists what people must check. `vid2vid run` prints it, also if nothing was out of date."""
    return report / "please-check.txt"


def clip_list(dataset: str) -> Path:
    """Returns the table of all clips, for the user and git. The stages read the manifest instead."""
    return DATA / f"{dataset}.clips.csv"


def stage(dataset: str, name: str) -> Path:
    """Returns the output folder of a stage."""
    return DATA / dataset / name


def page(dataset: str, name: str) -> Path:
    """Returns the folder in which people open the output of a stage: see io/page_links.py."""
    return REPORTS / f"{dataset}{PAGES[name]}" if name in PAGES else stage(dataset, name)


def trial_page(dataset: str) -> Path:
    """Returns the folder that `vid2vid run --trial` and `check --backends` write."""
    return REPORTS / f"{dataset}.backends"


def manifest(stage_folder: Path) -> Path:
    return stage_folder / "manifest.csv"


def all_clips(clips_folder: Path) -> Path:
    """Returns the manifest as it is before `clips.filters`. It exists only if they drop a clip."""
    return clips_folder / "all_clips.csv"


def clips_table(sequence_folder: Path) -> Path:
    """Returns the table of the clips of one sequence."""
    return sequence_folder / "clips.csv"


def clips_left_out(job_folder: Path) -> Path:
    """Returns the table of the clips of one sequence or split that cannot be used, with the reasons."""
    return job_folder / "clips_left_out.csv"


def left_out(stage_folder: Path) -> Path:
    """Returns the table of the clips of all sequences or splits that cannot be used."""
    return stage_folder / "left_out.csv"


def networks(train_folder: Path) -> Path:
    """Returns the folder of the trained model."""
    return train_folder / "networks"


def losses(train_folder: Path) -> Path:
    return train_folder / "losses.csv"


def previews(train_folder: Path) -> Path:
    """Returns the folder of the images generated during the training."""
    return train_folder / "previews"


def preview(train_folder: Path, step: int) -> Path:
    return previews(train_folder) / f"{step:07d}.png"


def training_validation(train_folder: Path) -> Path:
    """Returns the table of loss terms on held-out clips during the training."""
    return networks(train_folder) / "validation.csv"


def checkpoints(train_folder: Path) -> Path:
    """Returns the folder with copies of the generator at earlier steps."""
    return networks(train_folder) / "checkpoints"


def checkpoint(train_folder: Path, step: int) -> Path:
    return checkpoints(train_folder) / f"{step:07d}"


def best_generator(work_folder: Path) -> Path:
    """Returns the folder of the generator with the best validation so far."""
    return work_folder / "best"


def training_state(work_folder: Path) -> Path:
    """Returns the checkpoint of an unfinished training."""
    return work_folder / "state.pt"


def watch(dataset: str, stage_name: str, key: str) -> Path:
    """Returns the folder for the curves of a training. A resumed training uses the same one."""
    return (Path(os.environ.get("DVC_ROOT", ".")) / RUNS / f"{stage_name}-{dataset}-{key[:8]}").resolve()


def training_status(watch_folder: Path) -> Path:
    """Returns the file with the progress and the loss curves of a running training, for the Prefect UI."""
    return watch_folder / "status.json"


def curves(watch_folder: Path) -> Path:
    return watch_folder / "tensorboard"
