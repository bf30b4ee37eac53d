"""A model of poses or face sketches with a reference. It animates the person in a photograph."""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import numpy as np

from pipeline.errors import InputError, NobodyFound
from pipeline.inference.generate import FrameMaps
from pipeline.inference.map_model import MapModel
from pipeline.inference.model import StoredClip
from pipeline.inference.photograph import Photograph, lacks_headroom
from pipeline.inference.references import GUIDANCE, GivenReference, unwarped
from pipeline.inference.segment_extraction import SegmentExtractor
from pipeline.inference.segments import InferenceState, MapStream, WorkFolder, report_missing
from pipeline.inference.shot_guide import MappedFrame
from pipeline.inference.video_maps import ScaledVideo
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.converter import MapConverter
from pipeline.maps.labels import GivenPalette
from pipeline.preprocessing.clips.scene_cuts import shot_ranges
from pipeline.preprocessing.keypoint_warp import tracks
from pipeline.preprocessing.keypoint_warp.retargeting import retargeted
from pipeline.runtime.progress import notice
from pipeline.vision.boxes import Box


class PhotographModel(MapModel):
    _photograph: Photograph | None = None

    def with_reference(self, reference: GivenReference, *, check: bool = True) -> PhotographModel:
        guided = super().with_reference(reference, check=check)
        references = guided.reference_frames
        if len(references.images) > 1:
            raise InputError(f"{self.name} takes one photograph, not {len(references.images)}: name a single image")
        for t in references.images:
            preprocessing = self.require_preprocessing()
            guided._photograph = Photograph.find(references.read(t), references.name(t), preprocessing, self.device)
        return guided

    def require_photograph(self) -> Photograph:
        if not self._photograph:
            raise InputError(f"{self.name} needs a photograph of the person: add --reference, or call `with_reference`")
        return self._photograph

    def _scaling_converter(self, palette: GivenPalette) -> MapConverter:
        raise InputError(
            f"{self.name} needs keypoints, which drawn maps do not have: "
            "call `translate`, or give a folder of keypoint files to `vid2vid synthesize --maps`"
        )

    def open_maps(
        self, frames: Iterable[np.ndarray], work: WorkFolder, name: str, face: int | None = None
    ) -> MapStream:
        self.require_photograph()
        preprocessing = self.require_preprocessing()
        video = ScaledVideo(frames, self.kind, preprocessing, work.path, face=face, remember=work.remember)
        extractor = SegmentExtractor(video, preprocessing, Path(), self.device, work)
        work.remember("tracked", lambda: len(extractor.extract_keypoints()))
        try:
            return self.driven_by(Maps.in_folder(extractor.keypoints), video.cuts or (), name)
        except NobodyFound as error:
            raise NobodyFound(f"{error}; the video must show a filmed person, not a rendered skeleton") from None

    def driven_by(self, driver: Maps, cuts: Sequence[int], name: str) -> MapStream:
        """Returns the maps and the guidance of the photograph's person, who moves as in the stored maps `name`."""
        photograph = self.require_photograph()
        height, width = photograph.rgb.shape[:2]
        report_missing(driver, name)
        shots = [tracks.read_track(driver, shot) for shot in shot_ranges(cuts, len(driver))]
        if not any(tracks.is_usable(shot[0]) for shot in shots):
            raise NobodyFound(f"{name}: no frame shows both shoulders of the person: use a wider shot")
        track = np.concatenate([retargeted(shot, photograph.points, width) for shot in shots])
        notice(f"the movements of {name} are fitted to the person in the photograph")
        frames = zip(track, np.concatenate(shots), strict=True)
        if count := sum(lacks_headroom(photograph.points, moved, driving) for moved, driving in frames):
            notice(
                f"warning: {name} moves the head out of the image in {count} of {len(track)} frames: "
                "use a photograph with more room above the head"
            )
        warp = tracks.make_warp(photograph.rgb, photograph.points)
        reference = unwarped(photograph.rgb, tracks.draw_maps(photograph.points, height, width))

        def read(state: InferenceState) -> Iterator[MappedFrame]:
            for t in range(state.num_frames, len(track)):
                guidance = {GUIDANCE: warp(track[t], Box(0, 0, width, height))}
                yield tracks.draw_maps(track[t], height, width) | guidance | reference, t in cuts

        return MapStream(len(track), read)

    def _guided_clip(self, clip: StoredClip, frames: range, reference: Picture) -> Iterator[FrameMaps]:
        track = tracks.read_track(clip.maps, frames)
        warp, box = tracks.make_warp(reference, track[0]), Box(0, 0, *reference.shape[1::-1])
        first = unwarped(reference, next(clip.maps.read_each_frame(frames)))
        for maps, points in zip(clip.maps.read_each_frame(frames), track, strict=True):
            yield maps | {GUIDANCE: warp(points, box)} | first
