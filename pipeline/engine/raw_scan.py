"""Lists and hashes the raw files of a dataset. Every run begins with that, and so does `vid2vid scan`."""

from contextlib import suppress
from functools import partial
from pathlib import Path

from pipeline import params, paths
from pipeline.engine import absent_footage, extra_maps
from pipeline.engine.cache import foreign_files
from pipeline.engine.cache.stage_outputs import adopt_outputs
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError, did_you_mean, format_names, suppress_unless_encoding
from pipeline.io.images.files import IMAGES
from pipeline.io.manifest import Row
from pipeline.io.store import walk_files
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import VIDEOS, find_sequences
from pipeline.runtime.progress import notice

MEDIA = (*IMAGES, *VIDEOS, ".zip", ".tar", ".tar.gz", ".tgz")
"""With the archives, which often lie beside the unpacked files."""


def scan(dataset: str, *, hashes_later: bool = False) -> list[Row]:
    """Lists the raw files of a dataset for DVC, and returns them. Also adds results from `dvc pull` to the store.

    With `hashes_later`, no file is read. The first run does that.
    """
    load(paths.PARAMS).require(dataset)
    foreign_files.require_none(dataset)  # DVC deletes an output before it starts its stage
    adopt_outputs(dataset)
    return list_raw_files(dataset, hashes_later=hashes_later)


def list_raw_files(dataset: str, *, dry: bool = False, hashes_later: bool = False) -> list[Row]:
    """Writes data/NAME.files.csv, unless `dry`, and returns its rows. Without the footage, the table stays as it is."""
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    entry = all_params.entry(dataset)
    if unknown := entry.recompute.keys() - STAGES.keys():  # `params` cannot import the stages to check this
        name = min(unknown)
        raise InputError(
            f"{paths.PARAMS}: datasets.{dataset}.recompute: unknown stage {name}{did_you_mean(name, STAGES)}"
        )
    foreign_files.writable(paths.files_table, dataset)
    path, others = params.raw_path(entry.source), params.other_paths(entry.source)
    if absent_footage.is_absent(dataset, entry):
        if changed := raw_files.changed_beside_source(dataset, others):
            cause = f"{format_names([*map(str, changed)])} changed"
            raise InputError(absent_footage.refusal("clips", dataset, entry, [cause]))
        if paths.stage(dataset, "clips").is_dir():
            notice(f"{path} has no footage on this machine, so the clips of {dataset} stay as they are")
        return raw_files.last_scan(dataset)
    if isinstance(entry.source, params.VideoFiles) and path and path.is_file() and (caption := paths.caption(path)):
        others["caption"] = caption
    not_to_hash = set if hashes_later else partial(_unused_media, entry)
    rows = raw_files.run(dataset, path, others, not_to_hash, dry=dry)
    if path:
        _warn_if_dvc_lacks_files(path, [row["bytes"] for row in rows if raw_files.is_in_source(row["path"])])
    return rows


def _warn_if_dvc_lacks_files(path: Path, sizes: list[int]) -> None:
    """Warns if the footage is in DVC, but with another number or size of files."""
    with suppress(InputError, OSError, LookupError, TypeError):
        (tracked,) = yaml_file.read(Path(f"{path}.dvc"))["outs"]
        in_dvc = tracked.get("nfiles", 1), tracked["size"]
        if in_dvc == (len(sizes), sum(sizes)):
            return
        with_hidden = [file.stat().st_size for file in walk_files(path)]
        if in_dvc != (len(with_hidden), sum(with_hidden)):
            notice(f"warning: {path} has changed since it was added to DVC: run `dvc add {path}` before you push")


def _unused_media(entry: params.Entry, files: list[str]) -> set[str]:
    """Returns the media files that no sequence uses, such as those of an unused split."""
    media = {file for file in files if raw_files.is_in_source(file) and file.lower().endswith(MEDIA)}
    if len(media) < 2:
        return set()
    with suppress_unless_encoding(InputError):  # the stage that reads the files reports it
        media -= {file for sequence in find_sequences(entry.source, sorted(files)) for file in sequence.all_files}
        media -= {file for given in extra_maps.find_given_maps(entry, files).values() for file in given.files}
    return media
