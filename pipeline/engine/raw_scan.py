"""Lists and hashes the raw files of a data set. Every run begins with that, and so does `vid2vid scan`."""

from functools import partial

from pipeline import params, paths
from pipeline.clips import raw_files, splits
from pipeline.clips.sources import VIDEOS, find_sequences
from pipeline.engine import extra_maps
from pipeline.engine.stage_outputs import adopt_outputs
from pipeline.io.images.files import IMAGES
from pipeline.io.manifest import Row
from pipeline.params.file import load


def scan(dataset: str, *, hashes_later: bool = False) -> list[Row]:
    """Lists the raw files of a data set for DVC, and returns them. Also adds results from `dvc pull` to the store.

    With `hashes_later`, no file is read. The first run does that.
    """
    load(paths.PARAMS).require(dataset)
    adopt_outputs(dataset)
    return list_raw_files(dataset, hashes_later=hashes_later)


def list_raw_files(dataset: str, *, dry: bool = False, hashes_later: bool = False) -> list[Row]:
    """Writes data/NAME.files.csv, unless `dry`, and returns its rows."""
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    source = all_params.entry(dataset).source
    path, others = params.raw_path(source), params.other_paths(source)
    if isinstance(source, params.VideoFiles) and path and path.is_file() and (caption := paths.caption(path)):
        others["caption"] = caption
    not_to_hash = set if hashes_later else partial(_unused_media, all_params.entry(dataset))
    return raw_files.run(dataset, path, others, not_to_hash, dry=dry)


def _unused_media(entry: params.Entry, files: list[str]) -> set[str]:
    """Returns the videos and images that `source.sequences` leaves out. They may be most of a large data set."""
    source = entry.source
    if not isinstance(source, params.Frames | params.VideoFiles) or not splits.leaves_out_most(source):
        return set()
    used = {file for sequence in find_sequences(source, sorted(files)) for file in sequence.all_files}
    used |= {file for given_map in extra_maps.find_given_maps(entry, files).values() for file in given_map.files}
    return {file for file in files if file not in used and file.lower().endswith((*IMAGES, *VIDEOS))}
