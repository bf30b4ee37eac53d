"""Writes a video segment by segment, so that an interrupted `vid2vid synthesize` resumes.

The work folder beside the result holds the key of the run, the encoded segments, and the state after the last one.
A state is saved after its segment, and each file appears whole, so a kill at any moment loses one segment at most.
"""

import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from importlib.metadata import version
from pathlib import Path
from tempfile import TemporaryDirectory

from filelock import FileLock, Timeout

from pipeline.commands.synthesize.request import Request, Result
from pipeline.errors import BadFootage, InputError, NobodyFound
from pipeline.inference import segments
from pipeline.inference.segments import InferenceState, WorkFolder
from pipeline.io import arrays, folders, git_ignore, outputs
from pipeline.io.images.pixels import Picture
from pipeline.io.video.writing import SegmentWriter, saving_images
from pipeline.runtime.progress import Bar, notice, transient_bars

LOCK = "lock"
_claimed = set[Path]()
"""The work folders that this process has locked."""


class Busy(InputError):
    """Another process writes the same result."""


@contextmanager
def open_work(request: Request, references: dict[int, str]) -> Iterator[WorkFolder]:
    """Yields the work folder of a run, after discarding the work of any other. It is removed if the block succeeds.

    `references`: see `References.hashes`. Those of frames that are not generated yet may change between runs.
    """
    keyed = replace(request, reference=None) if references else request
    modules = [saved.__module__ for saved in segments.SAVED_TYPES]  # checkpoints contain these names
    key = keyed.key(), version("vid2vid-pipeline"), segments.SEGMENT_FRAMES, modules
    work = WorkFolder(outputs.work_folder(request.out))
    with claiming(request.out):
        try:
            if not work.has("run") or work.load("run")["key"] != key or _has_used_other(work, references):
                request.require_free_image_folders()
                if _has_progress(work):
                    notice(
                        f"{request.out}: the interrupted run had another model, input or option, so this starts anew"
                    )
                _clear(work)
            images = [str(result.images.resolve()) for result in request.results() if result.images]
            work.save("run", {"key": key, "images": images, "references": references})
            for leftover in work.path.glob(f"{outputs.UNFINISHED}*"):
                shutil.rmtree(leftover)
            yield work
        except BaseException as error:
            work.wait()
            if isinstance(error, NobodyFound) or not _has_progress(work):
                _clear(work)
            elif isinstance(error, BadFootage):
                notice(f"{request.out} is unfinished: its work is kept in {work.path.name}/")
            else:
                notice(f"{request.out} is unfinished: run the same command to resume from {work.path.name}/")
            raise
        _clear(work)


def _has_used_other(work: WorkFolder, references: dict[int, str]) -> bool:
    """Returns whether a reference of the finished frames has been added, removed or changed."""
    num_frames = max((work.load(file.stem).num_frames for file in work.path.glob("seed-*.pt")), default=0)
    return any(t < num_frames for t, _ in work.load("run").get("references", {}).items() ^ references.items())


def write(
    result: Result,
    generate: Callable[[InferenceState], Iterator[Iterator[Picture]]],
    *,
    request: Request,
    writer: SegmentWriter,
    work: WorkFolder,
    num_frames: int | None,
) -> None:
    """Generates the missing segments of a result, and joins all.

    After bad input, the finished segments are saved as a partial result, because a repaired input starts anew.
    """
    name = f"seed-{result.seed}"
    state: InferenceState = work.load(name) if work.has(name) else InferenceState(result.seed)
    images = outputs.work_folder(result.images) if result.images else None

    def segment_file(start: int) -> Path:
        return work.path / f"{name}-frame-{start}{result.video.suffix}"

    def segment_files(stop: int) -> list[Path]:
        return [segment_file(frames.start) for frames in segments.segment_ranges(0, stop)]

    is_published = state.num_frames == num_frames and result.images is not None and result.images.is_dir()
    has_images = not images or images.is_dir() or is_published
    if not (has_images and all(map(Path.is_file, segment_files(state.num_frames)))):
        state = InferenceState(result.seed)
    if state.num_frames:
        notice(f"{result.video}: resuming after frame {state.num_frames} of {num_frames}")
    elif images:
        shutil.rmtree(images, ignore_errors=True)
    num_saved = state.num_frames
    with Bar("generating", num_frames, state.num_frames, unit="frame") as bar, transient_bars():
        try:
            for frames in generate(state):
                if images:
                    frames = saving_images(images, frames, writer.original, is_edit=False, start=state.num_frames)
                writer.write(segment_file(state.num_frames), _counted(frames, bar))
                work.save(name, state)
                num_saved = state.num_frames
        except InputError as error:
            if not num_saved:
                raise
            video = _save_partial(result, segment_files(num_saved), writer=writer, work=work)
            raise type(error)(f"{error}; the first {num_saved} generated frames are in {video}") from None
        (work.path / result.video.name).touch()  # see `has_begun_joining`
        writer.join(segment_files(state.num_frames))
    if result.images and images and images.is_dir():
        _publish_images(images, result.images, request)
    print(f"{result.video} is ready.")


def _publish_images(finished: Path, out: Path, request: Request) -> None:
    if not request.replaced_images(out):
        git_ignore.exclude([out.resolve()])
        return outputs.move_finished(finished, out.resolve())
    with outputs.writing_folder(out, request.replaced_images) as new:
        _link_files(finished, new)  # an interruption removes `new`
    with TemporaryDirectory(dir=finished.parent, prefix=outputs.UNFINISHED) as trash:
        finished.rename(Path(trash, "frames"))  # a resumed run would take a half-deleted folder for complete


def _link_files(source: Path, destination: Path) -> None:
    for name in folders.list_files(source):
        outputs.link_or_copy(source / name, destination / name)


def _save_partial(result: Result, files: list[Path], *, writer: SegmentWriter, work: WorkFolder) -> Path:
    """Joins these segments under another name, unless an earlier attempt has done so. Returns the video."""
    name = f"partial-{files[-1].stem}"
    if work.has(name) and (earlier := result.video.with_name(work.load(name))).is_file():
        return earlier
    partial = result.new_partial()
    git_ignore.exclude([partial.video])
    writer.join(files, partial=partial.video)
    if result.images and partial.images:
        with outputs.writing_folder(partial.images) as new:
            _link_files(outputs.work_folder(result.images), new)
    work.save(name, partial.video.name)
    return partial.video


def _counted(frames: Iterator[Picture], bar: Bar) -> Iterator[Picture]:
    for rgb in frames:
        yield rgb
        bar.update()


def has_begun_joining(out: Path, video: Path) -> bool:
    """Returns whether an interrupted run with this --out may have written `video`. An empty file marks that."""
    return (outputs.work_folder(out) / video.name).exists()


def discard(out: Path) -> None:
    """Removes the work folder of a finished result. It stays if a run is killed just before its cleanup."""
    work = WorkFolder(outputs.work_folder(out))
    if work.path.is_dir():
        with claiming(out):
            _clear(work)


@contextmanager
def claiming(out: Path) -> Iterator[None]:
    """Creates and locks the work folder of a result, or raises Busy. It is removed at the end, unless it holds work."""
    folder = outputs.work_folder(out)
    if folder in _claimed:
        yield
        return
    if folder.is_symlink():
        raise InputError(f"{folder} is a link, but is needed for temporary files: remove it")
    folder.mkdir(exist_ok=True)
    lock = FileLock(folder / LOCK, blocking=False, fallback_to_soft=False)  # a soft lock would outlast a kill
    try:
        lock.acquire()
    except Timeout, FileNotFoundError:  # the other process may have just removed the folder
        raise Busy(f"{out} is being written by another process: wait for it, or choose another --out") from None
    except OSError:  # some network drives have no locks
        pass
    _claimed.add(folder)
    try:
        yield
    finally:
        _claimed.remove(folder)
        if [*folder.iterdir()] == [folder / LOCK]:
            (folder / LOCK).unlink()
        lock.release()  # NFS keeps open files
        with suppress(OSError):  # it holds work, or the lock of another process
            folder.rmdir()


def _has_progress(work: WorkFolder) -> bool:
    return len([*work.path.glob("*.pt")]) > 1


def _clear(work: WorkFolder) -> None:
    """Removes everything but the lock. The key is removed first, so that no run resumes from a partial folder."""
    arrays.close_files()
    if work.has("run"):
        for images in work.load("run")["images"]:
            shutil.rmtree(outputs.work_folder(Path(images)), ignore_errors=True)
        (work.path / "run.pt").unlink()
    for path in work.path.iterdir():
        if path.is_dir():
            shutil.rmtree(path)
        elif path.name != LOCK:
            path.unlink()
