"""A model that generates frames from maps, such as labels, edges or poses."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from fractions import Fraction
from functools import cached_property
from itertools import chain, islice
from pathlib import Path
from typing import Any

import numpy as np

from models.refiner import RefinedGenerator
from pipeline import params
from pipeline.errors import InputError
from pipeline.inference import examples, input_video, segments, video_maps
from pipeline.inference.folder import PREPROCESSING_FILE
from pipeline.inference.generate import (
    FrameMaps,
    ShotState,
    generate,
    generate_first_frames,
    generate_single_frames,
    read_frame_maps,
    require_large_enough,
    require_suitable,
    with_appearances,
)
from pipeline.inference.generator import TrainedImageGenerator
from pipeline.inference.model import GivenMaps, Model, Options, StoredClip
from pipeline.inference.references import GUIDANCE
from pipeline.inference.segment_extraction import SegmentExtractor
from pipeline.inference.segments import (
    InferenceState,
    MapStream,
    WorkFolder,
    report_missing,
    split_at_cuts,
    stream_stored,
)
from pipeline.inference.shot_guide import MappedFrame, guide_clip
from pipeline.io import arrays, folders
from pipeline.io.file_order import sort_by_number, sort_folders
from pipeline.io.images.files import filter_images, group_by_folder
from pipeline.io.images.pixels import Picture
from pipeline.io.video.encoding import encoding
from pipeline.params.metrics import WARPED_REFERENCE
from pipeline.preprocessing.clips.given_maps.array_files import FLOAT_IMAGES
from pipeline.preprocessing.clips.given_maps.reading import MapFiles
from pipeline.preprocessing.clips.scene_cuts import shot_ranges
from pipeline.preprocessing.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.preprocessing.conditions.preprocessing import Preprocessing
from pipeline.runtime import allocator
from pipeline.runtime.prefetch import background_writer
from pipeline.runtime.progress import notice, track_frames
from pipeline.weights import load_once

LARGE_FRAME = 4_000_000
"""In pixels. The arrays of larger frames are freed at once, because a fragmented heap would waste gigabytes."""

FirstFrames = Callable[[list[FrameMaps]], np.ndarray | None]
"""Takes the first maps of a video. Returns the frames with which it begins, or None if the model generates them."""


class MapModel(Model):
    @property
    def map_size(self) -> tuple[int, int] | None:
        """Width and height of the maps, if the model takes no others."""
        return None

    def training_size(self) -> tuple[int, int] | None:
        """Returns the width and height of the training clips. The included models record them in their example."""
        if preprocessing := self.folder.preprocessing(self.kind):
            return preprocessing.width, preprocessing.height
        has_example = (self.folder.networks / examples.FILE).is_file()
        return examples.ExampleMaps.load(self.folder.networks).size if has_example else None

    @property
    def works_in_segments(self) -> bool:
        """False for the applications, which need the maps of the whole video."""
        return self.folder.application(self.model_type) is None

    @property
    def input_scale(self) -> float | None:
        """See `train.refiner.input_scale`."""
        network = self.generator.network
        return network.input_scale if isinstance(network, RefinedGenerator) else None

    def read(self, path: Path) -> Iterable[np.ndarray]:
        preprocessing = self.folder.preprocessing(self.kind)
        if path.is_dir() and preprocessing and preprocessing.video_is_map:
            names = folders.list_files(path)
            groups = group_by_folder([name for name in names if name.lower().endswith(FLOAT_IMAGES)], ".", FLOAT_IMAGES)
            floats = [name for folder in sort_folders(groups) for name in sort_by_number(groups[folder])]
            if floats and not filter_images(names):
                (options,) = preprocessing.extra_map_options.values()
                return MapFiles([path / name for name in floats], options.get("layer"))
        return super().read(path)

    def _translate(self, frames: Iterable[np.ndarray], options: Options) -> Iterator[Picture]:
        with arrays.temporary_folder() as temporary:
            if self.works_in_segments:
                stream = self.open_maps(frames, WorkFolder(temporary), "the video", options.face)
                generated = chain.from_iterable(self.generate_segments(stream, InferenceState(options.seed)))
                yield from track_frames(generated, "generating", stream.num_frames)
                return
            maps = self.find_maps(frames, temporary, options.face)
            yield from self.generate_from_stored(
                maps, "the video", seed=options.seed, cuts=video_maps.read_cuts(temporary)
            )

    def generate(self, maps: GivenMaps, *, seed: int = 0, full_size: bool = False) -> Iterator[Picture]:
        if full_size:
            raise InputError(
                f"{self.name} holds no real frames, so it has no full size: set clips.full_size, and retrain it"
            )
        checked: Iterable[FrameMaps] = self._convert_maps(maps)
        if self.generator.mixtures:  # the appearances are chosen for the whole video
            checked = list(checked)
        frames = ((frame_maps, False) for frame_maps in with_appearances(lambda: checked, self.generator, seed))
        return self._generate_segment(frames, InferenceState(seed), None)

    def _generate(
        self, maps: Iterator[FrameMaps], first_frames: np.ndarray | None, seed: int, shot: ShotState
    ) -> Iterator[Picture]:
        """Generates frames of one shot."""
        if first_frames is None and self.image_generator:
            first = list(islice(maps, max(0, self.generator.network.past_frames - shot.num_frames)))
            first_frames = generate_single_frames(self.image_generator, first, self.device) if first else None
            maps = chain(first, maps)
        yield from generate(self.generator, maps, self.device, first_frames, shot=shot, seed=seed)

    @cached_property
    def image_generator(self) -> TrainedImageGenerator | None:
        """None if the model begins a video by itself."""
        folder = self.folder.first_frames
        return TrainedImageGenerator(folder, self.device) if folder else None

    # Videos of any length

    def require_preprocessing(self) -> Preprocessing:
        """Returns how the maps of a video are extracted. Raises InputError if something is missing for that."""
        preprocessing = self.folder.preprocessing(self.kind)
        if not preprocessing:
            raise InputError(
                f"{self.name} does not say how its {' and '.join(self.kind.names())} are extracted from a video "
                f"({PREPROCESSING_FILE} is missing): "
                "export it again in its project with `vid2vid export`, or give it maps with --maps or `generate`"
            )
        if not preprocessing.video_is_map:
            self.folder.require_same_classes(self.kind)
            video_maps.require_finders(preprocessing, self.folder.labeller, self.name)
        return preprocessing

    def open_maps(
        self, frames: Iterable[np.ndarray], work: WorkFolder, name: str, face: int | None = None
    ) -> MapStream:
        """Returns the maps of the video `name`. Apart from keypoints, they are extracted when they are read."""
        preprocessing = self.require_preprocessing()
        if preprocessing.video_is_map and isinstance(self.kind.only, ExtraMapCondition):
            return input_video.open_input(frames, self.kind.only, preprocessing, self.input_scale)
        statistics = self.folder.training_statistics(self.kind)
        video = video_maps.ScaledVideo(frames, self.kind, preprocessing, work.path, face=face, remember=work.remember)
        extractor = SegmentExtractor(video, preprocessing, self.folder.labeller, self.device, work)
        if not (self.kind.only and self.kind.shows_person and (statistics or "pose" in preprocessing.stages)):
            return extractor.stream(self.generator, name)

        def extract_and_fit() -> None:
            maps = extractor.extract_keypoints()
            report_missing(maps, name)
            self._fit(maps, preprocessing, extractor.keypoints)

        work.remember("fitted", extract_and_fit)
        return stream_stored(Maps.in_folder(extractor.keypoints), video.cuts or (), self.generator, name)

    def generate_segments(
        self, stream: MapStream, state: InferenceState, first_frames: FirstFrames = lambda maps: None
    ) -> Iterator[Iterator[Picture]]:
        """Yields the frames of each remaining segment. When those of a segment have been read, `state` can be saved."""
        if state.num_frames and state.num_frames == stream.num_frames:
            return
        if stream.num_frames and (last := max(self.reference_frames.images, default=0)) >= stream.num_frames:
            raise InputError(f"there is a reference for frame {last}, but the last frame is {stream.num_frames - 1}")
        frames = stream.read(state)
        past_frames = self.generator.network.past_frames
        # Reading a segment's first frame extracts its maps. That must happen here, and not in the prefetching thread.
        while first := list(islice(frames, max(1, past_frames))):
            first_maps = [maps for maps, _ in first]
            self._prepare_for_size(first_maps[0])
            given = None if state.num_frames else first_frames(first_maps[:past_frames])
            segment = chain(first, frames)
            yield self._generate_segment(islice(segment, segments.SEGMENT_FRAMES), state, given)

    def _prepare_for_size(self, maps: FrameMaps) -> None:
        height, width = next(iter(maps.values())).shape[:2]
        require_large_enough((height, width), self.generator, "the maps")
        if height * width > LARGE_FRAME:
            allocator.keep_memory(largest=height * width // 2)

    def _generate_segment(
        self, frames: Iterator[MappedFrame], state: InferenceState, first_frames: np.ndarray | None
    ) -> Iterator[Picture]:
        for follows_cut, maps in split_at_cuts(self._with_guidance(frames, state)):
            if follows_cut:
                state.shot = ShotState()
            for rgb in self._generate(maps, None if follows_cut else first_frames, state.seed, state.shot):
                state.num_frames += 1
                yield rgb

    def _with_guidance(self, frames: Iterator[MappedFrame], state: InferenceState) -> Iterator[MappedFrame]:
        if not self.generator.network.takes_reference:
            return frames
        return state.guide.add_guidance(frames, self.kind, self.reference_frames, state.num_frames)

    # Stored maps

    def find_maps(self, frames: Iterable[np.ndarray], out: Path, face: int | None = None) -> Maps:
        """Writes the maps of a whole video to the empty folder `out`.

        A face or person is fitted to the one in the training.
        """
        preprocessing = self.require_preprocessing()
        self.folder.training_statistics(self.kind)  # report a damaged file before the work
        video = video_maps.ScaledVideo(frames, self.kind, preprocessing, out, face=face, full_size=self.full_size)
        video_maps.write_frames(
            track_frames(video.read(0), "reading the video", video.num_frames), out, video.frames_per_second
        )
        maps = video_maps.find_maps(out, preprocessing, self.folder.labeller, self.device)
        is_found = len(maps.missing()) < len(maps)
        return self._fit(maps, preprocessing, out) if is_found else maps

    def _fit(self, maps: Maps, preprocessing: Preprocessing, folder: Path) -> Maps:
        """Replaces the maps in `folder` by those that are adapted to the training, if their kind needs that."""
        if only := self.kind.only:
            file, fitted = folder / f"{only.stage}.zip", folder / "fitted.zip"
            if how := only.fit(arrays.reading(file), preprocessing, self.folder.training_statistics(self.kind), fitted):
                fitted.replace(file)
                notice(how)
        return maps

    def maps_of_clip(self, clip: str) -> Maps:
        """Returns the maps that the stages have made for a clip of the model's dataset."""
        return Maps.of_clip(self.name, clip)

    def generate_from_stored(
        self, maps: Maps, name: str, *, seed: int = 0, first_frames: np.ndarray | None = None, cuts: Sequence[int] = ()
    ) -> Iterator[Picture]:
        """Returns a frame for each of the stored maps. `name` says in messages where they are from.

        The video begins anew at each of the `cuts`.
        """
        require_suitable(maps, self.generator, name)
        report_missing(maps, name)
        shots = shot_ranges(cuts, len(maps))
        return track_frames(self._generate_video(maps, shots, seed, first_frames), "generating", len(maps))

    def _generate_video(
        self, maps: Maps, shots: list[range], seed: int, first_frames: np.ndarray | None
    ) -> Iterator[Picture]:
        stored = read_frame_maps(maps, range(len(maps)), self.generator, seed)
        cuts = {shot.start for shot in shots[1:]}
        frames = ((frame_maps, t in cuts) for t, frame_maps in enumerate(stored))
        return self._generate_segment(frames, InferenceState(seed), first_frames)

    # The stage `synthesize`

    def write_clip(self, clip: StoredClip, out: Path, p: params.Synthesize, made_by: dict[str, Any]) -> None:
        """Writes `frames.zip` and `video.mp4`, of the longest run of frames without a missing face or person."""
        require_suitable(clip.maps, self.generator, str(clip.folder))
        frames = clip.maps.usable_frames(len(clip.maps))
        if not frames:  # the dataset leaves the clip out, but a result without this file counts as incomplete
            arrays.write(out / "frames.zip", made_by)
            return
        first = frames[: self.generator.network.past_frames]
        warped = deque[Picture]()
        if takes_reference := self.generator.network.takes_reference:
            made = self._generate_with_reference(clip, frames, warped.append)
        else:
            made = self._generate_clip(clip, frames, self._first_frames(clip, first, p))

        real = arrays.reading(clip.folder / "frames.zip").attributes
        attributes = {name: real[name] for name in ("clip", "sequence", "split", "frames_per_second")}
        attributes |= {"first_frame": real["first_frame"] + frames.start, "begins_with": p.first_frame}
        attributes["given_frames"] = len(first) if p.first_frame == "given" else int(takes_reference)
        with (
            arrays.writing(out / "frames.zip", {**made_by, **attributes}) as writer,
            encoding(out / "video.mp4", Fraction(real["frames_per_second"]), p.crf, generated=True) as encode,
            background_writer(writer.append) as save,
            background_writer(encode) as show,
        ):

            def save_each() -> Iterator[Picture]:
                for t, rgb in enumerate(made, start=frames.start):
                    save("rgb", rgb)
                    if takes_reference:
                        save(WARPED_REFERENCE, warped.popleft())
                    if p.save_input:
                        save("input", clip.maps.picture(t))
                    yield rgb

            for rgb in self._shown(clip, frames, save_each(), out):
                show(rgb)

    def _first_frames(self, clip: StoredClip, first: range, p: params.Synthesize) -> np.ndarray | None:
        """Returns the frames with which the video begins, or None if the generator begins by itself."""
        if p.first_frame == "given":
            return arrays.reading(clip.folder / "frames.zip")["rgb"][first.start : first.stop]
        if p.first_frame == "image_generator":
            image_generator = load_once(TrainedImageGenerator, clip.image_generator, self.device)
            return generate_first_frames(image_generator, clip.maps, first, self.device)
        return None

    def _generate_clip(self, clip: StoredClip, frames: range, first_frames: np.ndarray | None) -> Iterator[Picture]:
        flows = None
        if clip.real_flow:
            stored = arrays.reading(clip.real_flow / "optical_flow.zip")["optical_flow_1"]
            flows = (stored[t] for t in frames)
        return generate(
            self.generator, read_frame_maps(clip.maps, frames, self.generator), self.device, first_frames, flows
        )

    def _generate_with_reference(
        self, clip: StoredClip, frames: range, on_warp: Callable[[Picture], None]
    ) -> Iterator[Picture]:
        """Generates with the first real frame as the reference. `on_warp` gets its warped copy before each frame."""
        reference = arrays.reading(clip.folder / "frames.zip")["rgb"][frames.start]

        def read_guided() -> Iterator[FrameMaps]:
            for t, maps in enumerate(self._guided_clip(clip, frames, reference)):
                on_warp(np.ascontiguousarray(maps[GUIDANCE][..., :3]) if t else reference)  # the frozen baseline
                yield maps

        return generate(self.generator, read_guided(), self.device)

    def _guided_clip(self, clip: StoredClip, frames: range, reference: Picture) -> Iterator[FrameMaps]:
        return guide_clip(clip.maps.read_each_frame(frames), self.kind, reference)

    def _shown(self, clip: StoredClip, frames: range, made: Iterator[Picture], out: Path) -> Iterator[Picture]:
        """Turns these generated frames of the clip into what video.mp4 shows. `out` is the folder of the result."""
        return made
