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
from pipeline.apps.edit.edit import has_paint_at
from pipeline.apps.edit.keyframes.files import note_draft, read_keyframe
from pipeline.apps.edit.keyframes.splitting import regions_in
from pipeline.apps.edit.keyframes.strokes import ENDING, Strokes
from pipeline.apps.edit.page import drawing
from pipeline.apps.edit.page.drawing import Point
from pipeline.apps.edit.page.files import FileChanges, setting
from pipeline.apps.edit.page.logos import LOGOS, Corners, Logo, Opacity, as_json, logo_at, read_logos
from pipeline.apps.edit.page.preview import EditPreview
from pipeline.apps.edit.page.selection import ClickSelection
from pipeline.apps.edit.page.so_far import FollowedSoFar
from pipeline.apps.edit.paint.decal import Decal, Region
from pipeline.errors import InputError
from pipeline.io import folders, images
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.images.files import filter_images
from pipeline.io.images.pixels import encode_png
from pipeline.vision.masks import Mask, deepest_point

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
        """`replaces`: a painted region. Its logo is taken away, and the new one gets its range of frames."""
        with self._temporary("picture.png", png) as file:
            rgb, alpha = images.read_layer(file)
        logo = Logo.of(
            np.dstack([rgb, np.full(rgb.shape[:2], 255, np.uint8) if alpha is None else alpha]), corners, opacity
        )
        placed = logo.placed(self._size)
        if not placed[..., 3].any():
            raise InputError("nothing of the picture is in the frame: drag it back")
        strokes, logos = {t: self._strokes(t)}, {t: read_logos(self._logo_file(t))}
        with self._files.changing() as step:
            if replaces:
                region = self._region(replaces)
                old, pixels = self._logo_of(region)
                strokes[region.t] = drawing.erased(self._strokes(region.t), pixels)
                logos[region.t] = [one for one in read_logos(self._logo_file(region.t)) if one != old]
                self._move_limits(step, {region.t: pixels})
                if limits := [one for one in self._setting("places") if one not in self._other_limits(region)]:
                    pieces = (replace(region, t=t, mask=mask) for mask in regions_in(placed[..., 3] > 0))
                    step.settings["places"] += [self._limit(piece, limits[0]["frames"]) for piece in pieces]
            strokes[t] = drawing.over(placed, strokes[t])
            logos[t].append(logo)
            for own in strokes:
                if content := as_json(logos[own]):
                    step.files[self._logo_file(own)] = content
                self._put_strokes(step, own, strokes[own])

    def logo(self, region: str) -> dict[str, Any]:
        """Changes nothing. Returns the arguments of `picture` that would put this region where it is."""
        found = self._region(region)
        return {"t": found.t, **self._logo_of(found)[0].model_dump(mode="json")}

    def erase(self, t: int, points: Path2D, width: Width) -> None:
        """Also erases strokes of other frames, where this frame shows them."""
        layers, erasers = self._preview.layers_at(t), {t: drawing.line(points, width, self._size)}
        for region in layers.edit.regions:
            known, track = layers.paint[region.name].result or (range(0), {})
            if region.is_stroke and region.t != t and t in known and t in region.frames:
                warp = Decal(region, track, known.start).warp(t)
                in_keyframe = warp.to_keyframe(np.array([points], np.float32))[0].clip(-1e4, 1e4).tolist()
                eraser = drawing.line(
                    [(x, y) for x, y in in_keyframe], min(width / warp.scales[0], 2000.0), self._size
                ) * (region.mask > 0)
                erasers[region.t] = cv2.max(erasers.get(region.t, eraser), eraser)
        with self._files.changing() as step:
            for own, eraser in erasers.items():
                if (self._strokes(own)[..., 3] & eraser).any():
                    self._put_strokes(step, own, drawing.erased(self._strokes(own), eraser))
            self._move_limits(step, erasers)
            if not step.files:
                raise InputError(
                    "the eraser only removes what has been painted on this page: delete other layers in the list"
                )

    def click(self, t: int, point: Point, thing: str | None) -> dict[str, Any]:
        """Without a thing, the click makes a new one."""
        mask = self._selection.clicked(t, self._mask(thing, t), point)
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
        if thing is not None and not self._followed(thing, t).is_known(t):
            raise InputError(f"{thing} has not been followed to this frame yet: wait for it, or click it here first")
        mask, line = self._mask(thing, t), drawing.line(points, width, self._size)
        return self._put_mask(thing, t, cv2.max(mask, line) if add else cv2.min(mask, ~line))

    def not_here(self, t: int, thing: str) -> dict[str, Any]:
        self._require_thing(thing)
        return self._put_mask(thing, t, self._mask(None, t))

    def delete_mask(self, t: int, thing: str) -> None:
        """The frame then follows another mask. The last one stays."""
        self._require_thing(thing)
        if any(one.name == thing and t in one.masks and len(one.masks) > 1 for one in self._files.read().things):
            with self._files.changing() as step:
                step.files = dict.fromkeys(self._files.of_frame(self._files.things_folder / thing, t))

    def set_thing(self, thing: str, settings: params.Thing) -> None:
        self._require_thing(thing)
        with self._files.changing() as step:
            step.things[thing] = settings.key_fields()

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
        """None shows it in all frames."""
        found = self._region(region)
        with self._files.changing() as step:
            step.settings["places"] = self._other_limits(found) + ([self._limit(found, frames)] if frames else [])

    def delete_region(self, region: str) -> None:
        """A region in a keyframe of another program is only hidden, so that the file stays as it is."""
        found = self._region(region)
        with self._files.changing() as step:
            if found.is_stroke:
                self._put_strokes(step, found.t, drawing.erased(self._strokes(found.t), found.mask))
            limits = self._other_limits(found) + ([] if found.is_stroke else [self._limit(found, None)])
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
        note_draft(files.keyframes_folder, drawn.rgb)
        with files.changing() as step:
            step.files = dict.fromkeys(files.of_frame(files.keyframes_folder, t)) | {file: encode_png(drawn.rgb)}
        return {"path": str(file.absolute())}

    def add_keyframe(self, t: int, name: str, content: Base64Bytes) -> dict[str, int]:
        """It is the keyframe of the frame in a name such as frame_0010.png, or else of frame t."""
        files, ending = self._files, Path(name).suffix.lower()
        if not filter_images([name]):
            raise InputError(f"{name} cannot be a keyframe: save it as PNG, TIFF or JPEG")
        named = likeliest_numbers(name)[:1] if "frame" in name.lower() else []
        t = self._numbers.index(named[0]) if named and named[0] in self._numbers else t
        with self._temporary(Path(name).name, content) as file:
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
        return setting(self._files.source(), name)

    def _delete_keyframe(self, step: FileChanges, t: int) -> None:
        """Also deletes the limits of its regions."""
        found = [self._preview.keyframe_files[t]] if t in self._preview.keyframe_files else []
        step.files = dict.fromkeys([*found, *self._files.of_frame(self._files.keyframes_folder, t)])
        limits = [one for one in self._setting("places") if one["key"] != self._numbers[t] or one.get("strokes")]
        if limits != self._setting("places"):
            step.settings["places"] = limits

    def _move_limits(self, step: FileChanges, erasers: dict[int, Mask]) -> None:
        """A limit names a painted pixel. If that is erased, each remaining piece of the region gets the limit."""
        for region in (region for layers in self._preview.shots for region in layers.edit.regions):
            limits = step.settings.get("places", self._setting("places"))
            own = [one for one in limits if one in self._setting("places") and one not in self._other_limits(region)]
            if region.is_stroke and region.t in erasers and own:
                pieces = [replace(region, mask=mask) for mask in regions_in((region.mask & ~erasers[region.t]) > 127)]
                step.settings["places"] = [one for one in limits if one not in own] + [
                    self._limit(one, own[0]["frames"]) for one in pieces
                ]

    def _strokes(self, t: int) -> Strokes:
        file = self._files.stroke_files().get(t)
        return self._files.strokes(file) if file else np.zeros((*self._size[::-1], 4), np.uint8)

    def _paint(self, t: int, new: Strokes) -> None:
        with self._files.changing() as step:
            if new[..., 3].any():
                self._put_strokes(step, t, drawing.over(new, self._strokes(t)))

    def _put_strokes(self, step: FileChanges, t: int, strokes: Strokes) -> None:
        file = self._files.stroke_files().get(t) or self._files.new_file(self._files.keyframes_folder, t, ENDING)
        step.files[file] = encode_png(strokes) if strokes[..., 3].any() else None
        if step.files[file] is None and self._logo_file(t).is_file():
            step.files[self._logo_file(t)] = None

    def _logo_file(self, t: int) -> Path:
        return self._files.new_file(self._files.keyframes_folder / LOGOS, t, ".json")

    def _logo_of(self, region: Region) -> tuple[Logo, Mask]:
        if not region.is_stroke:
            raise InputError(f"the {region.name} is part of a keyframe: move it in the program that made it")
        return logo_at(region.mask, self._strokes(region.t), read_logos(self._logo_file(region.t)))

    def _require_thing(self, thing: str) -> None:
        if thing not in self._files.source().things:
            raise InputError(f"there is no thing {thing} any more")

    def _followed(self, thing: str, t: int) -> FollowedSoFar:
        self._require_thing(thing)
        return next(one for one in self._preview.layers_at(t).things if one.name == thing)

    def _mask(self, thing: str | None, t: int) -> Mask:
        """Returns what the page shows of the thing."""
        if thing is None:
            return np.zeros(self._size[::-1], np.uint8)
        followed = self._followed(thing, t)
        return followed.masks[t] if t in followed.masks else followed.mask(t)

    def _put_mask(self, thing: str | None, t: int, mask: Mask) -> dict[str, Any]:
        files = self._files
        with files.changing() as step:
            if thing is None:
                thing = next(name for n in count(1) if not (files.things_folder / (name := f"thing-{n}")).exists())
                step.things[thing] = {"do": "mask"}
            folder = files.things_folder / thing
            step.files = dict.fromkeys(files.of_frame(folder, t))  # None deletes the older masks of this frame
            step.files[files.new_file(folder, t)] = encode_png(mask)
        return {"thing": thing, "outline": drawing.outline(mask)}

    def _region(self, name: str) -> Region:
        for region in (region for layers in self._preview.shots for region in layers.edit.regions):
            if region.name == name:
                return region
        raise InputError(f"there is no {name} any more")

    def _limit(self, region: Region, frames: list[int] | None) -> dict[str, Any]:
        limit = {"key": self._numbers[region.t], "at": [*deepest_point(region.mask)], "frames": frames}
        return limit | ({"strokes": True} if region.is_stroke else {})

    def _other_limits(self, region: Region) -> list[dict[str, Any]]:
        own = self._numbers[region.t], region.is_stroke
        return [
            one
            for one in self._setting("places")
            if (one["key"], one.get("strokes", False)) != own or not has_paint_at(region, *one["at"])
        ]

    @contextmanager
    def _temporary(self, name: str, content: bytes) -> Iterator[Path]:
        with TemporaryDirectory(dir=self._preview.context.folder) as folder:
            (file := Path(folder) / name).write_bytes(content)
            yield file
