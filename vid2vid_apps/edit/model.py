"""The model of an edit.

It uses its keyframes where it recognizes their frames, and only the network and the grade in other videos.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence, Sized
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.inference.folder import PREPROCESSING_FILE
from pipeline.inference.model import GivenMaps, Model, Options, StoredClip
from pipeline.inference.video_maps import rereadable
from pipeline.io import arrays
from pipeline.io.images import composite_on_black
from pipeline.io.images.pixels import Picture, with_hidden
from pipeline.io.recording import Recording
from pipeline.io.store import Store
from pipeline.io.video.writing import checked_frames
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.labels import GivenPalette
from pipeline.runtime.frame_lists import format_frames
from pipeline.runtime.prefetch import background_writer
from pipeline.runtime.progress import notice, notice_all, track
from vid2vid_apps.edit.edit import ShotEdit, lut_for_other_footage
from vid2vid_apps.edit.grade import at_full_depth
from vid2vid_apps.edit.keyframes.keyframe import Keyframe, Keyframes, from_arrays
from vid2vid_apps.edit.keyframes.recognition import KeyframeSearch
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.look.blending import Change
from vid2vid_apps.edit.look.layer import Network
from vid2vid_apps.edit.stored_segments import StoredSegment
from vid2vid_apps.edit.survey import FootageSurvey
from vid2vid_apps.edit.things.effects import hidden_by
from vid2vid_apps.edit.things.footage import MarkedFootage
from vid2vid_apps.edit.things.thing import FollowedThing, MarkedThing
from vid2vid_apps.edit.things.warnings import Warnings
from vid2vid_apps.shared.cut_outs import as_rgba
from vid2vid_apps.shared.shots import Shot


class EditModel(Model):
    shows_footage = True

    def write_clip(self, clip: StoredClip, out: Path, p: params.Synthesize, made_by: dict[str, Any]) -> None:
        """Writes `frames.zip` at the size of the footage, and a .cube file for each grade.

        The file also has each thing's matte, and the confidence.
        """
        segment = StoredSegment(clip.folder)
        shot, network = segment.shot(clip.root, self.device), self.network(segment.attributes["side"])
        edit = ShotEdit.from_keyframes(
            segment.keyframes(), shot, things=[FollowedThing(thing, shot) for thing in segment.things()]
        )
        edit.has_look |= segment.attributes["is_pair"]  # it has no keyframes: the network works alone
        coverage, invented = list[dict[str, float]](), list[float]()
        attributes = dict(made_by)
        warnings = Warnings(edit.things.followed)
        with (
            arrays.writing(out / "frames.zip", attributes) as writer,
            background_writer(writer.append) as save,
        ):
            for drawn in _render_with_warnings(edit, network, segment.frames, warnings):
                save("rgb", drawn.rgb)
                for n, matte in enumerate(drawn.mattes.values()):
                    save(f"matte_{n}", matte)
                if drawn.alpha is not None:
                    save("alpha", drawn.alpha)
                invented.append(round(drawn.invented, 3))
                coverage.append({name: round(value, 3) for name, value in drawn.coverage.items()})
            attributes["coverage"] = [min(of_frame.values(), default=0.0) for of_frame in coverage]
            if edit.things.followed:
                attributes["invented"] = invented
            if edit.regions or edit.things.followed:
                attributes["warnings"] = [*warnings]
                attributes["coverage_of"] = {
                    name: [by_layer[name] for by_layer in coverage] for name in coverage[0] if name != "grade"
                }
        for t, lut in edit.luts.items():
            if not any(lut is other for earlier, other in edit.luts.items() if earlier < t):
                (out / f"grade_{shot.numbers[t]:04d}.cube").write_text(lut.as_cube())

    def generate(
        self, maps: GivenMaps, *, seed: int = 0, full_size: bool = False, palette: GivenPalette = ""
    ) -> Iterator[Picture]:
        """Returns the edited frames. The maps of an edit are the frames themselves."""
        return self.translate(frame_maps["picture"] for frame_maps in self._convert_maps(maps, palette))

    def translate_for_writing(self, recording: Recording, options: Options) -> Iterator[np.ndarray]:
        """Returns the edited frames with all their bits. They are RGBA if something is cut out."""
        if recording.bits <= 8 or recording.format.has_alpha:
            results = ((drawn.rgb, drawn) for drawn in self._draw_frames(recording))
        else:
            both = zip(self._draw_frames(recording), recording.stored(), strict=True)
            results = ((at_full_depth(drawn, image.colours()), drawn) for drawn, (_, image) in both)
        return (
            with_hidden(rgb if drawn.alpha is None else as_rgba(rgb, drawn.alpha), drawn.hidden)
            for rgb, drawn in results
        )

    def _translate(self, frames: Iterable[Picture], options: Options) -> Iterator[Picture]:
        """Returns the edited frames. What is cut out is shown on black."""
        return (
            drawn.rgb if drawn.alpha is None else composite_on_black(drawn.rgb, drawn.alpha)
            for drawn in self._draw_frames(frames)
        )

    def _draw_frames(self, frames: Iterable[Picture]) -> Iterator[Drawn]:
        """Yields each frame edited, at its own size."""
        settings = self.folder.preprocessing(self.kind)
        if not settings:
            raise InputError(
                f"{self.name} is not complete ({PREPROCESSING_FILE} is missing): export it again with `vid2vid export`"
            )
        stored = self.folder.training_statistics(self.kind)
        keyframes, marked = from_arrays(stored), MarkedFootage.from_arrays(stored)
        network = self.network(max(settings.width, settings.height))
        with arrays.temporary_folder() as temporary:
            shots, recognized, things = self._survey(rereadable(frames, temporary), keyframes, settings, marked)
            if recognized:
                frame_list = format_frames(recognized)
                notice(f"keyframes that are used: {len(recognized)} of {len(keyframes)}, in frames {frame_list}")
            fallback_edit = None if recognized or things else self._edit_for_other_footage(keyframes, shots[0])
            missing = [
                keyframe for keyframe in keyframes.values() if not any(keyframe is used for used in recognized.values())
            ]
            for shot in shots:
                own_keyframes = {
                    t: keyframe.transferred_to(shot.frame(t)) for t, keyframe in recognized.items() if t in shot.frames
                }
                if recognized and not own_keyframes and not things:
                    notice(
                        f"frames {shot.frames[0]} to {shot.frames[-1]} stay as they are, "
                        "because their shot has no keyframe"
                    )
                original_shots = {keyframe.shot for keyframe in own_keyframes.values() if keyframe.shot >= 0}
                cut_off = [keyframe for keyframe in missing if keyframe.shot in original_shots]
                followed = [FollowedThing(thing, shot) for thing in things]
                edit = (
                    replace(fallback_edit, shot=shot)
                    if fallback_edit
                    else ShotEdit.from_keyframes(own_keyframes, shot, cut_off, followed)
                )
                rendered = _render_with_warnings(edit, network, shot.frames, Warnings(followed))
                for t, drawn in zip(shot.frames, rendered, strict=True):
                    yield replace(drawn, hidden=hidden_by(things, drawn.mattes, t))

    def _survey(
        self, frames: Iterable[Picture], keyframes: Keyframes, settings: Preprocessing, marked: MarkedFootage | None
    ) -> tuple[list[Shot], dict[int, Keyframe], Sequence[MarkedThing]]:
        """Reads a video once. Returns its shots, and the keyframes and things in its frames.

        Tracks are only stored in a project.
        """
        search = KeyframeSearch(keyframes)
        shown = track(frames, "finding keyframes and cuts", len(frames) if isinstance(frames, Sized) else None)
        survey = FootageSurvey.from_frames(search.comparing(checked_frames(shown)), settings.scene_threshold)
        read = _range_reader(frames)
        numbers = frames.numbers if isinstance(frames, Recording) else ()
        if marked:
            marked = marked.found_in(survey.thumbnails, next(iter(read(range(1)))).shape[1::-1], self.name)
        store = Store(paths.store()) if paths.store().is_dir() else None
        shots = [
            Shot(span, read, True, numbers, store, survey.content(span), self.device)
            for span in (marked or survey).shots
        ]
        return shots, search.recognized_keyframes(), marked.things if marked else ()

    def _edit_for_other_footage(self, keyframes: Keyframes, shot: Shot) -> ShotEdit:
        """Returns the look and the grade, which are all that applies to a video without the keyframes' frames."""
        edit, applied = ShotEdit(shot, has_look=self.folder.is_trained()), []
        if edit.has_look:
            applied.append("the network alone applies the look")
        if lut := lut_for_other_footage(keyframes):
            edit.luts = {0: lut}
            applied.append("the grade is applied, but no paint")
        if not applied:
            raise InputError(
                f"{self.name} has only paint, which needs the frames of its keyframes, but the video has none of them"
            )
        notice(f"the video has none of the frames of the keyframes, so {' and '.join(applied)}")
        return edit

    def network(self, side: int) -> Network:
        """Returns the network of the look. It is loaded at its first call.

        `side`: the longer side of the frames of the training.
        """

        def change(rgb: Picture) -> Change:
            from vid2vid_apps.edit.look.network import LookNetwork  # imports torch

            return LookNetwork(self.generator.network, side)(rgb)

        return change


def _render_with_warnings(edit: ShotEdit, network: Network, frames: range, warnings: Warnings) -> Iterator[Drawn]:
    """Yields the frames, shows the progress, and names the frames in which paint or a thing is lost."""
    numbers = edit.shot.numbers or range(frames.stop)
    for t, drawn in zip(frames, track(edit.render(network, frames), "drawing", len(frames)), strict=True):
        warnings.check(drawn, t, numbers[t])
        yield drawn
    notice_all(warnings)


def _range_reader(frames: Iterable[Picture]) -> Callable[[range], Iterable[Picture]]:
    if isinstance(frames, Recording):
        return frames.read
    if hasattr(frames, "__getitem__"):
        return lambda span: (np.asarray(frames[t]) for t in span)
    return lambda span: map(np.asarray, islice(frames, span.start, span.stop))
