"""A folder of videos; each file is a sequence. No labels."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Any

import numpy as np

from pipeline import params, paths
from pipeline.context import InParts
from pipeline.errors import InputError, format_names
from pipeline.io import folders, patterns, video, video_tables
from pipeline.io.images.pixels import Picture
from pipeline.io.video.display import DisplayProperties
from pipeline.io.video.files import filter_videos
from pipeline.io.video.frame_rate import Cadence
from pipeline.io.video.yuv420 import Yuv420
from pipeline.params.own_files import ALL_FILES
from pipeline.preprocessing.clips import (
    control_videos,
    frame_rates,
    parts,
    planning,
    sampled_search,
    shots,
    splits,
    telecine,
    trimming,
)
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.sources import (
    Footage,
    SourceFrame,
    SourceSequence,
    first_frames,
    format_rate,
    sequence_name,
)
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters, TestFrames, copy_settings
from pipeline.preprocessing.clips.trimming import Trim
from pipeline.runtime.allocator import trimming_heap
from pipeline.runtime.progress import notice, notice_all
from pipeline.vision.boxes import Box
from pipeline.vision.fitting import covering_size

SAMPLED_FRAMES = 12
"""If a video is not searched whole, its black bars are measured in this many frames."""


def find_sequences(source: params.Videos, files: list[str]) -> list[SourceSequence]:
    videos = footage_files(source, files)
    for name in source.test_videos:
        if not any(PurePosixPath(file).is_relative_to(name) for file in videos):
            there = ", ".join(videos[:10]) or "no videos"
            raise InputError(
                f"source.test_videos: there is no {name} in {source.path}; there are {there}; set [] for none"
            )

    test = {file for file in videos if any(PurePosixPath(file).is_relative_to(name) for name in source.test_videos)}
    default: dict[str, TestFrames] = {file: "all" if file in test else splits.at_end(source) for file in videos}
    if source.cut_out and len(videos) > 1:
        raise InputError(
            f"source.cut_out is for one video, but {source.path} has {len(videos)}: name that file, or set it to false"
        )
    own = copy_settings(source, {"frame_range", "cut_out", "real_pixels", "mask"}, omit_defaults=True)
    hashed = {"mask": dict(enumerate(file for file in files if file.startswith("/mask/")))} if source.mask else {}
    return [
        SourceSequence(
            sequence_name(PurePosixPath(file).with_suffix("").as_posix()),
            source.kind,
            (file,),
            parameters(source, file, test_frames) | own,
            hashed,
            folders={setting: path.absolute() for setting, path in params.other_paths(source).items()},
            listed_as=file,
        )
        for file, test_frames in splits.test_frames(source, default, files).items()
    ]


def open_sequence(
    sequence: SourceSequence, root: Path, in_parts: InParts | None = None, p: params.Clips | None = None
) -> Footage:
    path, frames_per_second = root / sequence.files[0], sequence.parameters["frames_per_second"]
    cadence = telecine.find_cadence(path)
    properties = video.properties(path, frames_per_second, cadence)
    pictures = partial(video.frames, path, frames_per_second, cadence=cadence)
    stated = sequence.parameters.get("stated_rate")
    if stated and cadence:
        stated /= cadence.interval
    whole = Footage(
        (SourceFrame(rgb) for rgb in pictures()),
        properties.num_frames,
        format_rate(stated) if stated else properties.frames_per_second,
        pictures=pictures,
        pictures_at=partial(video.frames_at, path, frames_per_second, cadence=cadence),
    )
    whole = first_frames(whole, sequence.max_frames)
    return _open_with_transitions(whole, sequence, properties, path, in_parts, p)


def _keep_usable_frames(
    whole: Footage, sequence: SourceSequence, properties: video.VideoProperties, trim: Trim | None
) -> Footage:
    """Leaves out gaps, and the bars, fades and frames outside of `frame_range` that the parameters ask for."""
    footage = trimming.apply_trim(whole, sequence, trim)
    footage = trimming.drop_gap_frames(footage, sequence, properties.in_gaps)
    return trimming.keep_frame_range(footage, sequence.parameters.get("frame_range"))


@dataclass(frozen=True)
class VideoReader:
    """Reads some frames of a video, at the frame rate of the dataset."""

    path: Path
    frames_per_second: float | None
    jumps: bool
    """Whether it jumps to the frames. Otherwise, it decodes the video from its start."""
    cadence: Cadence | None = None

    def pictures(self, numbers: Sequence[int]) -> Iterator[Picture]:
        """Yields the frames for the search for shots, with the faster conversion of colours."""
        return (display.rgb(frame, accurate=False) for frame, display in self._decode(numbers))

    def frames(
        self, box: Box, may_shrink: bool, numbers: Sequence[int], least: tuple[int, int] | None, num_unconverted: int
    ) -> Iterator[SourceFrame]:
        """Yields the `box` of these frames. The decoder `may_shrink` them, as long as they cover the size `least`.

        The first `num_unconverted` frames keep the decoder's planes, if these give the size `least` without a crop.
        """
        size = box.width, box.height
        shrinks = may_shrink and least is not None and covering_size(box, *least)[0] < box.width
        if shrinks and least:
            size = covering_size(box, *least)
        for t, (frame, display) in enumerate(self._decode(numbers)):
            is_ready = t < num_unconverted and size == least and display.size == (box.height, box.width)
            if is_ready and (planes := Yuv420.as_shown(frame, display, size)):
                yield SourceFrame(np.zeros((0, 0, 3), np.uint8), planes=planes)
            elif shrinks:
                yield SourceFrame(display.rgb(frame, size=size))
            else:
                yield fit(SourceFrame(display.rgb(frame)), box, *size)

    def _decode(self, numbers: Sequence[int]) -> Iterator[tuple[Any, DisplayProperties]]:
        decoded = video.decoded_at(self.path, self.frames_per_second, numbers, jumps=self.jumps, cadence=self.cadence)
        return trimming_heap(decoded)


def _open_with_transitions(
    whole: Footage,
    sequence: SourceSequence,
    properties: video.VideoProperties,
    path: Path,
    in_parts: InParts | None,
    p: params.Clips | None,
) -> Footage:
    """Finds bars, fades and transitions in one pass. A long video with frame-accurate seeking is divided into parts."""
    values = sequence.parameters
    is_long = len(parts.divide(range(whole.num_frames))) > 1
    in_parts = in_parts if is_long else None  # subjobs would cost more than they save
    uses_little = p is not None and _uses_little(whole, sequence, p)
    cadence = telecine.find_cadence(path)
    pulldown = cadence.pulldown if cadence else None
    jumps = (is_long or uses_little) and video.Video(path, pulldown=pulldown).allows_exact_jumps()
    if jumps:
        next(whole.pictures())  # prints the notices about the frame rate
    reader = VideoReader(path, values["frames_per_second"], jumps, cadence)
    search = shots.ShotSearch.of(sequence, reader.pictures, whole.num_frames)
    search = replace(search, clip_size=_shrunk_size(sequence, properties, p))
    keep_usable = partial(_keep_usable_frames, whole, sequence, properties)
    footage = None
    if p and uses_little and jumps and (bars := _sample_bars(path)):
        usable = keep_usable(replace(bars, kept=np.ones(whole.num_frames, bool)))
        footage = sampled_search.find_clips(usable, sequence, replace(search, sample=bars), p=p, in_parts=in_parts)
    if footage is None:
        trim, transitions = _search_whole_video(sequence, search, in_parts, jumps=jumps)
        footage = shots.apply_transitions(keep_usable(trim), sequence, transitions)
    full = Box(0, 0, properties.width, properties.height)
    box = footage.picture or full
    may_shrink = bool(values.get("single_pass")) and box == full  # scaling would blur the bars into the image
    return replace(footage, read_part=partial(reader.frames, box, may_shrink), can_jump=jumps and is_long)


def _shrunk_size(
    sequence: SourceSequence, properties: video.VideoProperties, p: params.Clips | None
) -> tuple[int, int] | None:
    """Returns the size of the clips if they are spread over the video, and the decoder shrinks their frames."""
    may_shrink = sequence.parameters.get("single_pass") and sequence.kind == "videos"
    return (p.width, p.height) if p and p.spread and may_shrink and p.width < properties.width and not p.crop else None


def _search_whole_video(
    sequence: SourceSequence, search: shots.ShotSearch, in_parts: InParts | None, *, jumps: bool
) -> tuple[Trim | None, list[range]]:
    """Returns the bars and fades, and the transitions, if the settings ask for any."""
    if not shots.is_asked_for(sequence):
        return None, []
    all_frames = range(search.num_frames)
    trim, transitions = search.run(parts.divide(all_frames) if jumps else [all_frames], in_parts)
    if sequence.parameters.get("single_pass"):  # otherwise, `vid2vid new` has said it
        trim.say_which_bars_stay(sequence.name)
    return trim, transitions


def _uses_little(whole: Footage, sequence: SourceSequence, p: params.Clips) -> bool:
    """Returns whether it pays to search only the surroundings of the clips."""
    if sequence.max_frames or not (p.spread and p.fit_to_shots):
        return False
    planned = planning.clips_of_sequence(sequence, whole, p)
    return sampled_search.frames_to_search(planned, whole.num_frames, p) < whole.num_frames


def _sample_bars(path: Path) -> Trim | None:
    """Measures the bars in a sample of the frames. Empty frames hide them, so it returns None if all are empty."""
    frames = [rgb for rgb in video.Video(path, accurate=False).sample(SAMPLED_FRAMES) if np.ptp(rgb) > trimming.EMPTY]
    return trimming.find(frames) if frames else None


def footage_files(source: params.VideoFiles, files: list[str]) -> list[str]:
    """Returns the videos of a source. Notices name those that look like maps."""
    root = folders.root(paths.raw(source.path))
    own = patterns.match_footage(files, source.footage, source.maps) if source.footage else files
    videos = filter_videos(root, [file for file in own if not file.startswith("/")])
    listed = video_tables.read(root, files)
    notice_all(f"warning: {problem}" for problem in listed.problems)
    if source.footage not in ([], ALL_FILES):
        return [file for file in videos if file not in listed.controls]
    controls, doubtful = control_videos.find_controls(videos, listed.controls, listed.captions)
    if controls:
        notice(f"{root}: taken for maps, unless source.footage names them: {format_names(controls, most=3)}")
    if doubtful and len(videos) > 1 and not source.footage:
        notice(f"{root}: these videos are named like maps, but are used as footage: {format_names(doubtful)}")
    left_out = set(controls)
    return [file for file in videos if file not in left_out]


def parameters(source: params.VideoFiles, file: str, test_frames: TestFrames) -> SequenceParameters:
    """Returns the parameters of a SourceSequence."""
    values: SequenceParameters = {
        "test_frames": test_frames,
        "frames_per_second": source.frames_per_second,
        "scene_threshold": source.scene_threshold,
    }
    values |= trimming.parameters(source)
    if source.frames_per_second:
        values |= frame_rates.parameters(folders.root(paths.raw(source.path)) / file, source.frames_per_second)
    return values
