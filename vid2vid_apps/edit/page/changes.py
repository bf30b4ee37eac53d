"""What people can do on the page. Each public method changes the files in one step, which can be undone.

`t` is a frame, counted from 0. Ranges are in the numbers that people see, as in params.yaml.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated, Any

import cv2
import numpy as np
from pydantic import Base64Bytes, Field

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import folders, images
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.images.files import filter_images
from pipeline.io.images.pixels import encode_png
from pipeline.vision.masks import Mask, deepest_point
from vid2vid_apps.edit.edit import has_paint_at
from vid2vid_apps.edit.keyframes.files import read_keyframe, record_draft
from vid2vid_apps.edit.keyframes.splitting import find_regions
from vid2vid_apps.edit.keyframes.strokes import STROKES_SUFFIX, Strokes
from vid2vid_apps.edit.page import drawing
from vid2vid_apps.edit.page.drawing import Point
from vid2vid_apps.edit.page.files import FileChanges, source_setting
from vid2vid_apps.edit.page.logos import LOGOS, Corners, Logo, Opacity, as_json, logo_at, read_logos
from vid2vid_apps.edit.page.preview import EditPreview
from vid2vid_apps.edit.page.selection import ClickSelection
from vid2vid_apps.edit.page.so_far import FollowedSoFar
from vid2vid_apps.edit.paint.decal import Decal, Region
from vid2vid_apps.edit.things.mask_files import read_things, require_white_on_black

Path2D = Annotated[list[Point], Field(min_length=1)]
Width = Annotated[float, Field(gt=0, le=2000)]
Colour = Annotated[str, Field(pattern=r"^#[0-9a-fA-F]{6}$")]

NAME = re.compile(r"\w([\w .-]{0,58}\w)?")
"""Of a thing. It is also the name of a folder, on any system."""


class Changes:
    def __init__(self, preview: EditPreview, selection: ClickSelection) -> None:
        self._preview, self._selection, self._files = preview, selection, preview.files
        self._size, self._numbers = preview.footage.recording.size, preview.footage.recording.numbers

    def stroke(self, t: int, points: Path2D, width: Width, colour: Colour) -> None:
        self._paint(t, drawing.in_colour(drawing.line(points, width, self._size), colour))

    def picture(
        self, t: int, png: Base64Bytes, corners: Corners, opacity: Opacity = 1.0, replaces: str | None = None
    ) -> None:
        """Places a logo in frame t.

        `replaces`: a painted region. Its logo is taken away, and the new one gets its range of frames.
        """
        with self._temporary_file("picture.png", png) as file:
            rgb, alpha = images.read_layer(file)
        rgba = np.dstack([rgb, np.full(rgb.shape[:2], 255, np.uint8) if alpha is None else alpha])
        logo = Logo.from_picture(rgba, corners, opacity)
        placed = logo.placed(self._size)
        if not placed[..., 3].any():
            raise InputError("nothing of the image is in the frame: drag it back")
        strokes, logos = {t: self._read_strokes(t)}, {t: read_logos(self._logo_file(t))}
        with self._files.changing() as step:
            if replaces:
                region = self._find_region(replaces)
                old_logo, pixels = self._logo_of(region)
                strokes[region.t] = drawing.erased(self._read_strokes(region.t), pixels)
                logos[region.t] = [entry for entry in read_logos(self._logo_file(region.t)) if entry != old_logo]
                self._move_limits(step, {region.t: pixels})
                if limits := [entry for entry in self._setting("places") if entry not in self._other_limits(region)]:
                    new_regions = (replace(region, t=t, mask=mask) for mask in find_regions(placed[..., 3] > 0))
                    step.settings["places"] += [self._limit_entry(piece, limits[0]["frames"]) for piece in new_regions]
            strokes[t] = drawing.composite_over(placed, strokes[t])
            logos[t].append(logo)
            for frame in strokes:
                if content := as_json(logos[frame]):
                    step.files[self._logo_file(frame)] = content
                self._put_strokes(step, frame, strokes[frame])

    def logo(self, region: str) -> dict[str, Any]:
        """Returns the arguments of `picture` that would put this region where it is. It changes nothing."""
        painted = self._find_region(region)
        return {"t": painted.t, **self._logo_of(painted)[0].model_dump(mode="json")}

    def erase(self, t: int, points: Path2D, width: Width) -> None:
        """Erases strokes along a line, also those of other frames where frame t shows them."""
        layers, erasers = self._preview.layers_at(t), {t: drawing.line(points, width, self._size)}
        for region in layers.edit.regions:
            known, track = layers.paint[region.name].result or (range(0), {})
            if region.is_stroke and region.t != t and t in known and t in region.frames:
                warp = Decal(region, track, known.start).warp(t)
                in_keyframe = warp.to_keyframe(np.array([points], np.float32))[0].clip(-1e4, 1e4).tolist()
                width_there = min(width / warp.scales[0], 2000.0)
                eraser = drawing.line([(x, y) for x, y in in_keyframe], width_there, self._size) * (region.mask > 0)
                erasers[region.t] = cv2.max(erasers.get(region.t, eraser), eraser)
        with self._files.changing() as step:
            for frame, eraser in erasers.items():
                if (self._read_strokes(frame)[..., 3] & eraser).any():
                    self._put_strokes(step, frame, drawing.erased(self._read_strokes(frame), eraser))
            self._move_limits(step, erasers)
            if not step.files:
                raise InputError(
                    "the eraser only removes what has been painted on this page: delete other layers in the list"
                )

    def click(self, t: int, point: Point, thing: str | None) -> dict[str, Any]:
        """Adds what is at the point to a thing, or takes it away. Without a thing, the click makes a new one."""
        mask = self._selection.mask_after_click(t, self._mask(thing, t), point)
        if thing is None and not mask.any():
            raise InputError("nothing was found there: click nearer to the middle of the thing")
        return self._put_mask(thing, t, mask)

    def smaller(self, t: int, point: Point, thing: str) -> dict[str, Any]:
        """Keeps only the part of the thing that has this point."""
        mask = self._selection.smaller(t, self._mask(thing, t), point)
        if not mask.any():
            raise InputError("no smaller part was found there: click on what does not belong to it, or use Brush -")
        return self._put_mask(thing, t, mask)

    def mend(self, t: int, points: Path2D, width: Width, thing: str | None, add: bool) -> dict[str, Any]:
        """Adds a line to the mask of a thing, or takes it away."""
        if thing is not None and not self._followed_thing(thing, t).is_known(t):
            raise InputError(f"{thing} has not been tracked to this frame yet: wait for it, or click it here first")
        mask, line = self._mask(thing, t), drawing.line(points, width, self._size)
        return self._put_mask(thing, t, cv2.max(mask, line) if add else cv2.min(mask, ~line))

    def confirm_outline(self, t: int, thing: str) -> dict[str, Any]:
        """Saves the tracked outline of frame t as a mask, which makes the frame sure."""
        if not (mask := self._mask(thing, t)).any():
            raise InputError(f"{thing} has no outline in this frame: click it, or press “It is not in this frame”")
        return self._put_mask(thing, t, mask)

    def delete_mask(self, t: int, thing: str) -> None:
        """Deletes a thing's mask of frame t, unless it is its last one. The frame then follows another mask."""
        self._require_thing(thing)
        if any(
            marked.name == thing and t in marked.masks and len(marked.masks) > 1 for marked in self._files.read().things
        ):
            with self._files.changing() as step:
                step.files = dict.fromkeys(self._files.files_of_frame(self._files.things_folder / thing, t))

    def set_thing(self, thing: str, settings: params.Thing) -> None:
        self._require_thing(thing)
        folder = self._files.things_folder
        masks = [
            file.relative_to(folder).as_posix() for file in self._files.versions() if folder / thing in file.parents
        ]
        read_things(folder, masks, {thing: settings}, self._files.recording)  # it refuses what a run would refuse
        with self._files.changing() as step:
            step.things[thing] = settings.as_settings()

    def rename_thing(self, thing: str, name: str) -> None:
        self._require_thing(thing)
        old, new = self._files.things_folder / thing, self._files.things_folder / name
        if not NAME.fullmatch(name) or folders.is_hidden(name):
            raise InputError("a name has up to 60 letters and digits, with spaces, dots or hyphens between them")
        if name in self._files.source().things or new.exists():
            raise InputError(f"there is already a thing or a folder {name}: choose another name")
        masks = [file for file in self._files.versions() if file.is_relative_to(old)]
        with self._files.changing() as step:
            step.renamed[thing] = name
            step.files = {new / file.relative_to(old): file.read_bytes() for file in masks} | dict.fromkeys(masks)

    def delete_thing(self, thing: str) -> None:
        self._require_thing(thing)
        with self._files.changing() as step:
            step.things[thing] = None
            step.files = {
                file: None for file in self._files.versions() if file.is_relative_to(self._files.things_folder / thing)
            }

    def limit_region(self, region: str, frames: params.FrameRange | None) -> None:
        """Shows a painted region only in these frames, or in all if they are None."""
        painted = self._find_region(region)
        with self._files.changing() as step:
            step.settings["places"] = self._other_limits(painted) + (
                [self._limit_entry(painted, frames)] if frames else []
            )

    def delete_region(self, region: str) -> None:
        """Erases a painted region.

        A region in a keyframe of another program is only hidden, so that the file stays as it is.
        """
        painted = self._find_region(region)
        with self._files.changing() as step:
            if painted.is_stroke:
                self._put_strokes(step, painted.t, drawing.erased(self._read_strokes(painted.t), painted.mask))
            limits = self._other_limits(painted) + ([] if painted.is_stroke else [self._limit_entry(painted, None)])
            if limits != self._setting("places"):
                step.settings["places"] = limits

    def write_keyframe(self, t: int) -> dict[str, str]:
        """Writes the result so far for another program, unless the frame has a keyframe already."""
        files, layers = self._files, self._preview.layers_at(t)
        if t in self._preview.keyframe_files:
            return {"path": str(self._preview.keyframe_files[t].absolute())}
        if not layers.is_final(t):
            raise InputError("this frame is not finished yet: try again when its rough preview has gone")
        (drawn,) = layers.draw(range(t, t + 1), as_draft=True)
        file = files.new_file(files.keyframes_folder, t)
        files.keyframes_folder.mkdir(parents=True, exist_ok=True)
        record_draft(files.keyframes_folder, drawn.rgb)
        with files.changing() as step:
            step.files = dict.fromkeys(files.files_of_frame(files.keyframes_folder, t)) | {file: encode_png(drawn.rgb)}
        return {"path": str(file.absolute())}

    def add_keyframe(self, t: int, name: str, content: Base64Bytes) -> dict[str, int]:
        """Saves a file as the keyframe of the frame in its name, such as frame_0010.png, or else of frame t."""
        files, ending = self._files, Path(name).suffix.lower()
        if not filter_images([name]):
            raise InputError(f"{name} cannot be a keyframe: save it as PNG, TIFF or JPEG")
        named = likeliest_numbers(name)[:1] if "frame" in name.lower() else []
        t = self._numbers.index(named[0]) if named and named[0] in self._numbers else t
        with self._temporary_file(Path(name).name, content) as file:
            if not read_keyframe(file, files.recording, t).keyframe.changed.any():
                raise InputError(f"{name} is the same as frame {self._numbers[t]}: edit it first")
        with files.changing() as step:
            self._delete_keyframe(step, t)
            step.files[files.new_file(files.keyframes_folder, t, ending)] = content
        return {"t": t}

    def delete_keyframe(self, t: int) -> None:
        with self._files.changing() as step:
            self._delete_keyframe(step, t)
            if self._numbers[t] in (carry := self._setting("carry_at")):
                step.settings["carry_at"] = {number: how for number, how in carry.items() if number != self._numbers[t]}

    def undo(self) -> None:
        self._files.undo()

    def redo(self) -> None:
        self._files.redo()

    def _setting(self, name: str) -> Any:
        return source_setting(self._files.source(), name)

    def _delete_keyframe(self, step: FileChanges, t: int) -> None:
        """Adds to the step that the keyframe of frame t and the limits of its regions are deleted."""
        known_files = [self._preview.keyframe_files[t]] if t in self._preview.keyframe_files else []
        step.files = dict.fromkeys([*known_files, *self._files.files_of_frame(self._files.keyframes_folder, t)])
        limits = [
            limit for limit in self._setting("places") if limit["key"] != self._numbers[t] or limit.get("strokes")
        ]
        if limits != self._setting("places"):
            step.settings["places"] = limits

    def _move_limits(self, step: FileChanges, erasers: dict[int, Mask]) -> None:
        """Keeps the limits of regions that are partly erased.

        A limit names a painted pixel. If that is erased, each remaining piece of the region gets the limit.
        """
        for region in (region for layers in self._preview.shots for region in layers.edit.regions):
            limits = step.settings.get("places", self._setting("places"))
            own = [
                limit
                for limit in limits
                if limit in self._setting("places") and limit not in self._other_limits(region)
            ]
            if region.is_stroke and region.t in erasers and own:
                pieces = [replace(region, mask=mask) for mask in find_regions((region.mask & ~erasers[region.t]) > 127)]
                kept = [limit for limit in limits if limit not in own]
                step.settings["places"] = kept + [self._limit_entry(piece, own[0]["frames"]) for piece in pieces]

    def _read_strokes(self, t: int) -> Strokes:
        file = self._files.stroke_files().get(t)
        return self._files.strokes(file) if file else np.zeros((*self._size[::-1], 4), np.uint8)

    def _paint(self, t: int, new: Strokes) -> None:
        with self._files.changing() as step:
            if new[..., 3].any():
                self._put_strokes(step, t, drawing.composite_over(new, self._read_strokes(t)))

    def _put_strokes(self, step: FileChanges, t: int, strokes: Strokes) -> None:
        file = self._files.stroke_files().get(t) or self._files.new_file(
            self._files.keyframes_folder, t, STROKES_SUFFIX
        )
        step.files[file] = encode_png(strokes) if strokes[..., 3].any() else None
        if step.files[file] is None and self._logo_file(t).is_file():
            step.files[self._logo_file(t)] = None

    def _logo_file(self, t: int) -> Path:
        return self._files.new_file(self._files.keyframes_folder / LOGOS, t, ".json")

    def _logo_of(self, region: Region) -> tuple[Logo, Mask]:
        if not region.is_stroke:
            raise InputError(f"the {region.name} is part of a keyframe: move it in the program that made it")
        return logo_at(region.mask, self._read_strokes(region.t), read_logos(self._logo_file(region.t)))

    def _require_thing(self, thing: str) -> None:
        if thing not in self._files.source().things:
            raise InputError(f"there is no thing {thing} any more")

    def _followed_thing(self, thing: str, t: int) -> FollowedSoFar:
        self._require_thing(thing)
        return next(followed for followed in self._preview.layers_at(t).things if followed.name == thing)

    def _mask(self, thing: str | None, t: int) -> Mask:
        """Returns what the page shows of the thing."""
        if thing is None:
            return np.zeros(self._size[::-1], np.uint8)
        return self._followed_thing(thing, t).shown_mask(t)

    def _put_mask(self, thing: str | None, t: int, mask: Mask) -> dict[str, Any]:
        files = self._files
        with files.changing() as step:
            if thing is None:
                thing = next(name for n in count(1) if not (files.things_folder / (name := f"thing-{n}")).exists())
                step.things[thing] = {"do": "mask"}
            elif mask.any():
                settings = files.source().things[thing]
                if settings.hides_footage:
                    require_white_on_black({t: mask}, {t: files.new_file(Path(thing), t)})
                # If the thing is in a range that was declared empty, none of that range counts.
                kept = [[first, last] for first, last in settings.absent if not first <= self._numbers[t] <= last]
                if kept != settings.absent:
                    step.things[thing] = settings.model_copy(update={"absent": kept}).as_settings()
            folder = files.things_folder / thing
            step.files = dict.fromkeys(files.files_of_frame(folder, t))  # None deletes the older masks of this frame
            step.files[files.new_file(folder, t)] = encode_png(mask)
        return {"thing": thing, "outline": drawing.outline(mask)}

    def _find_region(self, name: str) -> Region:
        for region in (region for layers in self._preview.shots for region in layers.edit.regions):
            if region.name == name:
                return region
        raise InputError(f"there is no {name} any more")

    def _limit_entry(self, region: Region, frames: list[int] | None) -> dict[str, Any]:
        """Returns the entry of `source.places` that shows a region only in these frames."""
        limit = {"key": self._numbers[region.t], "at": [*deepest_point(region.mask)], "frames": frames}
        return limit | ({"strokes": True} if region.is_stroke else {})

    def _other_limits(self, region: Region) -> list[dict[str, Any]]:
        """Returns the entries of `source.places` that do not belong to this region."""
        own = self._numbers[region.t], region.is_stroke
        return [
            limit
            for limit in self._setting("places")
            if (limit["key"], limit.get("strokes", False)) != own or not has_paint_at(region, *limit["at"])
        ]

    @contextmanager
    def _temporary_file(self, name: str, content: bytes) -> Iterator[Path]:
        with TemporaryDirectory(dir=self._preview.context.folder) as folder:
            (file := Path(folder) / name).write_bytes(content)
            yield file
