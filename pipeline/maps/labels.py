"""Converts given labels and instances to the classes of a model."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.annotations.street_palettes import RENDERED
from pipeline.io.palettes import VOID, Class, Palette
from pipeline.io.palettes.class_names import canonical, closest_class
from pipeline.io.plausibility import TELLING_CLASSES
from pipeline.maps import label_images, palette_choice, regions
from pipeline.maps.instance_tracking import InstanceTracker
from pipeline.maps.label_runs import HOLE, coarse, fill_holes, object_ids
from pipeline.runtime.progress import notice

GivenPalette = str | Path | Mapping[int, str | None] | Palette
"""A name or a file, the name of each id, or a palette that needs no check. Empty = that of the model."""
FORGETTING_FRAMES = 120
"""Objects that are gone are forgotten after this many frames, so that an endless video does not run out of ids."""


@dataclass(frozen=True)
class ClassTable:
    """What becomes of each given id."""

    given: Palette
    targets: dict[int, int]
    """The model's id, VOID or HOLE. A class of the user's own list that has no match is missing."""
    names: dict[int, str]
    remarks: dict[int, str]
    """How the classes that the model lacks are replaced."""

    @classmethod
    def between(cls, given: Palette | Mapping[int, str | None], own: Palette) -> ClassTable:
        if isinstance(given, Mapping):
            names, is_listed = _checked_names(given), True
            given = Palette(label_images.UNNAMED, _colourless_classes(names), (VOID,))
        else:
            names, is_listed = given.names() | dict.fromkeys(given.void, "void"), _is_listed(given)
        is_own, targets, remarks = given == own, dict[int, int](), dict[int, str]()
        if own.name == RENDERED and not is_own:  # rendered streets show too little terrain to learn it
            own = replace(own, classes=tuple(class_ for class_ in own.classes if class_.name != "terrain"))
        for id_, name in ({VOID: "void"} | names).items():
            is_void = canonical(name) == canonical("void")
            if name and (id_ not in (*given.void, VOID) or not is_void) and (match := closest_class(name, own)):
                targets[id_] = id_ if is_own else match.id  # a palette may repeat a name
                remarks |= {} if canonical(match.name) == canonical(name) else {id_: f"{name} -> {match.name}"}
            elif is_void and own.name != RENDERED:  # the renderer labels every pixel
                targets[id_] = VOID
            elif is_void or not name or not is_listed:
                targets[id_] = HOLE
                remarks |= {id_: f"{name} -> nearest label"} if name else {}
        return cls(given, targets, names, remarks)

    def look_up(self, ids: np.ndarray, what: str) -> np.ndarray:
        """Returns the target of each id. Raises InputError if one has none."""
        for id_ in sorted({*ids.tolist()} - self.targets.keys()):
            if id_ in self.names:
                raise InputError(
                    f"{what} has the class {self.names[id_]} (id {id_}), which the model lacks: "
                    "give it the name of one of the model's classes, or name it void"
                )
            raise InputError(
                f"{what} has the id {id_}, which is not in the palette {self.given.name}: "
                f"name a palette that has it, or give unknown pixels the id {VOID}"
            )
        if occurring := [id_ for id_ in sorted(self.remarks) if id_ in ids]:
            notice(
                f"Classes that the model has not learned are replaced: {', '.join(map(self.remarks.pop, occurring))}"
            )
        return np.array([self.targets[id_] for id_ in ids.tolist()])


def matching_classes(given: Palette, own: Palette) -> GivenPalette:
    """Returns a palette for LabelConverter with which all classes that the model lacks are filled in."""
    table = ClassTable.between(given, own)
    if table.names.keys() <= table.targets.keys():
        return given
    return {id_: None if table.targets.get(id_, HOLE) == HOLE else name for id_, name in table.names.items()}


def _checked_names(given: Mapping[int, str | None]) -> dict[int, str]:
    """A class without a name is filled in."""
    if not given or not all(isinstance(id_, int | np.integer) and isinstance(given[id_], str | None) for id_ in given):
        raise InputError('palette must have a name or None for each id, such as {10: "road", 20: "car", 0: None}')
    return {VOID if id_ == -1 else int(id_): name or "" for id_, name in given.items()}


def _colourless_classes(names: dict[int, str]) -> tuple[Class, ...]:
    """Ids of more than 8 bits need no class."""
    return tuple(Class(id_, names.get(id_, ""), (255, 255, 255)) for id_ in sorted({0, *names}) if 0 <= id_ < VOID)


def _is_listed(palette: Palette) -> bool:
    """Returns whether it is the user's own. That of an older CARLA differs from the built-in one in its sky."""
    return palette.name != "carla_old" and not palettes.is_built_in(palette)


class LabelConverter:
    """Converts the frames of one video. A frame that it refuses changes nothing."""

    def __init__(self, own: Palette, given: GivenPalette, *, has_instances: bool, tracked_pixels: int | None) -> None:
        """`tracked_pixels`: if objects keep their appearance, smaller regions of the labels are no objects."""
        self._own, self._has_instances, self._tracked_pixels = own, has_instances, tracked_pixels
        self._name = str(given) if isinstance(given, str | Path) else None
        """None once the palette is judged."""
        if isinstance(given, str | Path):
            given = own if self._name in ("", own.name) else _sample(np.zeros((1, 1, 1)), "").palette(str(given))
        self.table = ClassTable.between(given, own)
        self._channel: int | None = None
        self._instance_channel: int | None = None
        """The channels in which earlier label images and instance images had the classes."""
        self._has_grey_ids = False
        self._may_be_mask = not isinstance(given, Mapping)
        self.reset()

    @property
    def kept_ids(self) -> list[int]:
        """Returns the ids that need no conversion. None do before the palette is judged."""
        targets = self.table.targets if self._name is None and self.table.given == self._own else {}
        return [id_ for id_, target in targets.items() if id_ == target]

    def reset(self) -> None:
        self._tracker, self._num_tracked = InstanceTracker(), 0
        self._last: list[np.ndarray] = []

    def __call__(self, image: np.ndarray, instance: np.ndarray | None, what: str) -> dict[str, np.ndarray]:
        """Both images are `h w c`, of one size."""
        table, is_judged = self._judged_table(image, what)
        decoded = label_images.decode(image, table.given, what, self._channel, self._may_be_mask)
        if self._has_grey_ids and decoded.are_colours and not image[..., :3].any():  # the id 0, not the colour of void
            decoded = label_images.decode(image[..., :1], table.given, what, None, self._may_be_mask)
        values = {*decoded.runs.values.tolist()}
        if image.shape[2] == 1 and max(values) > VOID and values <= table.names.keys():  # named ids are not packed
            decoded = label_images.DecodedLabels(decoded.runs, decoded.runs.values.astype(np.int64))
        targets = table.look_up(decoded.ids, what)
        maps = [decoded.runs.paint(targets.astype(np.uint8))]  # HOLE becomes VOID
        if self._has_instances:
            maps += self._instances(decoded, targets, instance, what)
        if HOLE in targets and not fill_holes(decoded.runs.paint(targets == HOLE), coarse(maps[0]) != VOID, maps):
            if not self._last:
                raise InputError(f"{what}: has no class that the model knows: correct the palette, or remove this map")
            maps = self._last  # the camera is inside of an unknown object
        if self._has_instances and len(maps) == 1:
            maps.append(self._tracked_regions(maps[0]))
        self.table, self._name, self._last = table, None if is_judged else self._name, maps
        self._channel = decoded.channel if len(decoded.ids) >= TELLING_CLASSES else self._channel
        self._has_grey_ids |= image.shape[2] > 1 and not decoded.are_colours and decoded.channel is None
        self._may_be_mask &= decoded.objects is not None or 1 not in decoded.ids
        return dict(zip(("label", "instance"), maps, strict=False))

    def _judged_table(self, image: np.ndarray, what: str) -> tuple[ClassTable, bool]:
        if self._name is None:
            return self.table, True
        sample = _sample(coarse(image), what)
        palette_choice.require_fitting(sample, self._name, self._own, 'palette="{}"')
        is_telling = len(np.unique(coarse(image).reshape(-1, image.shape[2])[::7], axis=0)) >= TELLING_CLASSES
        if self._name == "carla_old" != self._own.name and (given := sample.palette(self._name)) != self.table.given:
            return ClassTable.between(given, self._own), is_telling
        return self.table, is_telling

    def _instances(
        self, decoded: label_images.DecodedLabels, targets: np.ndarray, instance: np.ndarray | None, what: str
    ) -> list[np.ndarray]:
        """Returns the map of the instances, or none if regions have to be tracked."""
        if instance is not None and instance.shape[2] > 1:  # the image of an instance camera has the classes, too
            with suppress(InputError):
                packed = label_images.decode(instance, self.table.given, what, self._instance_channel)
                is_packed = packed.objects is not None or np.array_equal(packed.painted(), decoded.painted())
                if packed.channel is not None and is_packed and np.isin(packed.ids, decoded.ids).all():
                    self._instance_channel = (
                        packed.channel if len(packed.ids) >= TELLING_CLASSES else self._instance_channel
                    )
                    return self._instances(packed, self.table.look_up(packed.ids, what), None, what)
            if np.ptp(instance[..., :3], axis=2).any():
                raise InputError(f"instance of {what} has colours, but needs one channel with the ids of objects")
        if instance is not None:
            ids = _object_map(instance[..., 0], f"instance of {what}")
            return [ids * decoded.runs.paint(targets != VOID) if VOID in targets else ids]
        is_thing = np.isin(targets, self._own.things)
        if decoded.objects is not None:  # simulators also number roads
            is_object = is_thing | np.isin(decoded.ids, self.table.given.things) | (decoded.channel is None)
            return [decoded.runs.paint(object_ids(decoded.objects * (is_object & (targets != VOID))))]
        # Without an encoder, a model sees only the borders of objects. Those of their classes are the same.
        return [] if self._tracked_pixels else [decoded.runs.paint(((targets + 1) * is_thing).astype(np.uint16))]

    def _tracked_regions(self, label: np.ndarray) -> np.ndarray:
        if self._num_tracked % FORGETTING_FRAMES == 0:
            self._tracker.start_segment()
        self._num_tracked += 1
        objects = regions.components(label, self._own.things, self._tracked_pixels or 0)
        return self._tracker.update(objects, np.zeros((*label.shape, 2), np.float32))


def _sample(image: np.ndarray, what: str) -> palette_choice.LabelSample:
    return palette_choice.LabelSample(lambda _: [image], what)


def _object_map(instance: np.ndarray, what: str) -> np.ndarray:
    if instance.dtype in (np.uint8, np.uint16):
        return instance.astype(np.uint16)
    runs = label_images.whole_runs(instance, what)
    return runs.paint(object_ids(runs.values))
