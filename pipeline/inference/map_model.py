"""A model that generates frames from maps, such as labels, edges or poses."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Sized
from fractions import Fraction
from functools import cache, cached_property, partial
from itertools import chain, islice, repeat
from operator import length_hint
from pathlib import Path
from typing import Any

import numpy as np

from models.refiner import RefinedGenerator
from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.inference import examples, input_video, segments, video_maps
from pipeline.inference.first_frames import FirstFrames, SingleFrames, real_frames
from pipeline.inference.folder import PREPROCESSING_FILE
from pipeline.inference.frame_maker import Pace
from pipeline.inference.generate import (
    FrameMaps,
    ShotState,
    generate,
    read_frame_maps,
    require_large_enough,
    require_suitable,
    with_appearances,
)
from pipeline.inference.generator import TrainedImageGenerator
from pipeline.inference.model import GivenMaps, Model, Options, StoredClip, by_frames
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
from pipeline.inference.step import OPTICAL_FLOW
from pipeline.inference.stream import ENDLESS, Stream
from pipeline.io import arrays, folders, manifest
from pipeline.io.annotations.label_files import SAMPLE_SIZE
from pipeline.io.annotations.street_palettes import STREETS, looks_like_street
from pipeline.io.file_order import sort_by_number, sort_folders
from pipeline.io.images.files import filter_images, group_by_folder
from pipeline.io.images.pixels import Picture
from pipeline.io.video.encoding import encoding
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.converter import MapConverter, Size, near_side
from pipeline.maps.labels import GivenPalette, matching_classes
from pipeline.maps.values import as_bytes, as_image
from pipeline.params.metrics import WARPED_REFERENCE
from pipeline.preprocessing import camera
from pipeline.preprocessing.clips.given_maps.array_files import FLOAT_IMAGES
from pipeline.preprocessing.clips.given_maps.reading import MapFiles
from pipeline.preprocessing.clips.scene_cuts import shot_ranges
from pipeline.runtime import allocator
from pipeline.runtime.prefetch import background_writer
from pipeline.runtime.progress import notice, track_frames
from pipeline.vision.fitting import fit_picture
from pipeline.weights import load_once

LARGE_FRAME = 4_000_000
"""In pixels. The arrays of larger frames are freed at once, because a fragmented heap would waste gigabytes."""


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
                stream = self.open_maps(frames, work := WorkFolder(temporary), "the video", options.face)
                generated = chain.from_iterable(self.generate_segments(stream, InferenceState(options.seed)))
                try:
                    yield from track_frames(generated, "generating", stream.num_frames)
                finally:
                    work.wait()
                return
            maps = self.find_maps(frames, temporary, options.face)
            yield from self.generate_from_stored(
                maps, "the video", seed=options.seed, cuts=video_maps.read_cuts(temporary)
            )

    def generate(
        self, maps: GivenMaps, *, seed: int = 0, full_size: bool = False, palette: GivenPalette = ""
    ) -> Iterator[Picture]:
        if full_size:
            raise InputError(
                f"{self.name} holds no real frames, so it has no full size: set clips.full_size, and retrain it"
            )
        parts = [*maps.values()] if isinstance(maps, Mapping) else [maps]
        if not all(isinstance(part, Sized) for part in parts):  # the next maps may not exist yet
            return map(self._stream(palette, seed, Pace()), by_frames(maps))
        converter = self._scaling_converter(palette)

        def convert() -> Iterator[FrameMaps]:
            converter.reset()
            return map(converter, by_frames(maps))

        converted = with_appearances(convert, self.generator, seed)
        pace = Pace(min(map(length_hint, parts), default=0))
        frames = self.generate_frames(zip(converted, repeat(False)), InferenceState(seed), pace=pace)
        return map(converter.at_given_size, frames)

    def stream(self, *, seed: int = 0, palette: GivenPalette = "", compile: bool = False) -> Stream:
        return self._stream(palette, seed, Pace(ENDLESS, compiles=compile))

    def _stream(self, palette: GivenPalette, seed: int, pace: Pace) -> Stream:
        converter = self._scaling_converter(palette)
        return Stream(self.generate_frames, self.generator, converter, self._open_camera, seed, pace)

    def _scaling_converter(self, palette: GivenPalette) -> MapConverter:
        return self.map_converter(palette or self.mislabelled_palette(), self.scaling())

    def scaling(self) -> Callable[[int, int], Size]:
        """Returns a function that gives the size to which maps are scaled.

        Far larger maps than those of the training give streaks. A refiner scales them itself.
        """
        has_refiner = isinstance(self.generator.network, RefinedGenerator)
        trained = None if has_refiner or self.kind.shows_person else self.training_size()

        def size_for(width: int, height: int) -> Size:
            is_larger = trained and min(trained) < min(width, height)
            return near_side(width, height, min(trained)) if trained and is_larger else (width, height)

        return size_for

    def mislabelled_palette(self) -> str:
        """Returns the name of the model's palette if it has learned from other ids under this name, or else empty text.

        Older datasets may have such ids. Maps with them must not be converted.
        """
        palette, networks = self.kind.palette, self.folder.networks
        if not palette or palette.name not in STREETS:
            return ""
        if self.folder.entry and paths.manifest(clips := paths.stage(self.name, "clips")).is_file():
            labels = [
                self.maps_of_clip(row["clip"]).read([0])["label"][0] for row in manifest.clips(clips)[:SAMPLE_SIZE]
            ]
        else:
            labels = (
                [*examples.ExampleMaps.load(networks).maps["label"]] if (networks / examples.FILE).is_file() else []
            )
        return palette.name if labels and not looks_like_street(labels, palette) else ""

    def _open_camera(self) -> Callable[[Any], FrameMaps]:
        """Returns a function that extracts the maps of the next frame of a shot, at the size that `translate` has."""
        p = self.require_preprocessing()
        if p.video_is_map and isinstance(self.kind.only, ExtraMapCondition):
            return input_video.input_converter(self.kind.only, p, self.input_scale)
        extract = camera.map_extractor(self.kind, p, self.folder.labeller, self.device)
        size_for = cache(partial(video_maps.size_for, self.kind, p, self.full_size))

        def scale_and_extract(frame: Any) -> FrameMaps:
            rgb = p.cropped(as_bytes(as_image(frame, "rgb"), 3, "rgb"))
            maps = extract(fit_picture(rgb, *size_for(*rgb.shape[1::-1]), self.full_size))
            self._prepare_for_size(maps)
            return maps

        return scale_and_extract

    def generate_frames(
        self,
        frames: Iterator[MappedFrame],
        state: InferenceState,
        first_frames: FirstFrames | None = None,
        *,
        pace: Pace,
    ) -> Iterator[Any]:
        """Continues a video from `state`, which it updates. Files, stages, streams and applications all call it.

        `first_frames` begin the video, in place of the model's image generator.
        """
        for follows_cut, maps in split_at_cuts(self._with_guidance(frames, state)):
            if follows_cut:
                state.shot = ShotState(is_compiled=state.shot.is_compiled)
            is_start = not (state.num_frames or follows_cut)
            given, maps = self._begin_shot(maps, state.shot, first_frames if is_start else None)
            for rgb in generate(self.generator.maker, maps, given, shot=state.shot, seed=state.seed, pace=pace):
                state.num_frames += 1
                yield rgb

    def _begin_shot(
        self, maps: Iterator[FrameMaps], shot: ShotState, chosen: FirstFrames | None
    ) -> tuple[np.ndarray | None, Iterator[FrameMaps]]:
        """Returns the frames that the shot still needs before the generator takes over, and all the maps."""
        source = chosen or (self.image_generator and SingleFrames(self.image_generator))
        first = list(islice(maps, max(0, self.generator.network.past_frames - shot.num_frames) if source else 0))
        return source(first) if source and first else None, chain(first, maps)

    def _with_guidance(self, frames: Iterator[MappedFrame], state: InferenceState) -> Iterator[MappedFrame]:
        """Adds the reference to frames that do not have it yet."""
        if not self.generator.network.takes_reference or not (first := next(frames, None)):
            return frames
        frames = chain([first], frames)
        if GUIDANCE in first[0]:
            return frames
        return state.guide.add_guidance(frames, self.kind, self.reference_frames, state.num_frames)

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
        self, stream: MapStream, state: InferenceState, first_frames: FirstFrames | None = None
    ) -> Iterator[Iterator[Picture]]:
        """Yields the frames of each remaining segment. When those of a segment have been read, `state` can be saved."""
        if state.num_frames and state.num_frames == stream.num_frames:
            return
        if stream.num_frames and (last := max(self.reference_frames.images, default=0)) >= stream.num_frames:
            raise InputError(f"there is a reference for frame {last}, but the last frame is {stream.num_frames - 1}")
        frames = stream.read(state)
        # Reading a segment's first frame changes the state. That must happen here, and not in the prefetching thread.
        while first := next(frames, None):
            self._prepare_for_size(first[0])
            segment = islice(chain([first], frames), segments.SEGMENT_FRAMES)
            pace = Pace(stream.num_frames - state.num_frames if stream.num_frames else 0)
            yield self.generate_frames(segment, state, first_frames, pace=pace)

    def _prepare_for_size(self, maps: FrameMaps) -> None:
        height, width = next(iter(maps.values())).shape[:2]
        require_large_enough((height, width), self.generator, "the maps")
        if height * width > LARGE_FRAME:
            allocator.keep_memory(largest=height * width // 2)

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
        return self._of_clip(Maps.of_clip(self.name, clip), paths.stage(self.name, "clips") / clip)

    def _of_clip(self, maps: Maps, folder: Path) -> Maps:
        """An application adds what `_compose` needs of the clip in this folder."""
        return maps

    def _compose(self, maps: Maps, shots: list[range], made: Iterator[Picture], out: Path | None) -> Iterator[Picture]:
        """An application turns the generated frames into its result. The stage has a folder `out` to store that in."""
        return made

    def generate_from_stored(
        self, maps: Maps, name: str, *, seed: int = 0, first_frames: FirstFrames | None = None, cuts: Sequence[int] = ()
    ) -> Iterator[Picture]:
        """Returns a frame for each of the stored maps. `name` says in messages where they are from.

        The video begins anew at each of the `cuts`.
        """
        require_suitable(maps, self.generator, name)
        report_missing(maps, name)
        shots = shot_ranges(cuts, len(maps))
        starts = {shot.start for shot in shots[1:]}
        stored = read_frame_maps(maps, range(len(maps)), self.generator, seed)
        frames = ((frame_maps, t in starts) for t, frame_maps in enumerate(stored))
        made = self.generate_frames(frames, InferenceState(seed), first_frames, pace=Pace(len(maps)))
        return track_frames(self._compose(maps, shots, made, None), "generating", len(maps))

    # The stage `synthesize`

    def write_clip(self, clip: StoredClip, out: Path, p: params.Synthesize, made_by: dict[str, Any]) -> None:
        """Writes `frames.zip` and `video.mp4`, of the longest run of frames without a missing face or person."""
        if not clip.converted_size:
            require_suitable(clip.maps, self.generator, str(clip.folder))
        frames = clip.frames or clip.maps.usable_frames(len(clip.maps))
        if not frames:  # the dataset leaves the clip out, but a result without this file counts as incomplete
            arrays.write(out / "frames.zip", made_by)
            return
        first = frames[: self.generator.network.past_frames]
        warped = deque[Picture]()
        takes_reference = self.generator.network.takes_reference
        made = self._generate_clip(clip, frames, p, warped.append)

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

            for rgb in self._compose(self._of_clip(clip.maps, clip.folder), [frames], save_each(), out):
                show(rgb)

    def _generate_clip(
        self, clip: StoredClip, frames: range, p: params.Synthesize, on_warp: Callable[[Picture], None]
    ) -> Iterator[Picture]:
        if self.generator.network.takes_reference:
            maps, first_frames = self._read_guided(clip, frames, on_warp), None
        else:
            maps, first_frames = self._read_clip(clip, frames), self._first_frames(clip, frames, p)
        return self.generate_frames(zip(maps, repeat(False)), InferenceState(0), first_frames, pace=Pace(len(frames)))

    def _first_frames(self, clip: StoredClip, frames: range, p: params.Synthesize) -> FirstFrames | None:
        if p.first_frame == "given":
            return real_frames(clip.real_frames(frames[: self.generator.network.past_frames]))
        if p.first_frame == "image_generator":
            image_generator = load_once(TrainedImageGenerator, clip.image_generator, self.device)
            if not clip.converted_size:
                require_suitable(clip.maps, image_generator, "image generator")
            return SingleFrames(image_generator)
        return None

    def _read_maps(self, clip: StoredClip, frames: range) -> Iterator[FrameMaps]:
        """Yields the maps of each frame as the generator takes them."""
        stored, kind, size = clip.maps.read_each_frame(frames), clip.maps.kind, clip.converted_size
        if not size:
            return stored
        classes = matching_classes(kind.palette, self.kind.palette) if kind.palette and self.kind.palette else ""
        return map(self.map_converter(classes, lambda *_: size), stored)

    def _read_clip(self, clip: StoredClip, frames: range) -> Iterator[FrameMaps]:
        maps = with_appearances(lambda: self._read_maps(clip, frames), self.generator, seed=0)
        if not clip.real_flow:
            return maps
        flows = arrays.reading(clip.real_flow / "optical_flow.zip")["optical_flow_1"]
        return (one | {OPTICAL_FLOW: flows[t]} for t, one in zip(frames, maps, strict=True))

    def _read_guided(self, clip: StoredClip, frames: range, on_warp: Callable[[Picture], None]) -> Iterator[FrameMaps]:
        """Takes the first real frame as the reference. `on_warp` gets its warped copy before each frame."""
        (reference,) = clip.real_frames(frames[:1])
        for t, maps in enumerate(self._guided_clip(clip, frames, reference)):
            on_warp(np.ascontiguousarray(maps[GUIDANCE][..., :3]) if t else reference)  # the frozen baseline
            yield maps

    def _guided_clip(self, clip: StoredClip, frames: range, reference: Picture) -> Iterator[FrameMaps]:
        return guide_clip(self._read_maps(clip, frames), self.kind, reference)
