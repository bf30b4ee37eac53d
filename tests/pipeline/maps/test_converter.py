"""Each form of a model's input gives the frames of the clean one through each interface, or a message."""

import json
from collections.abc import Callable
from contextlib import chdir
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np
import pytest
import torch
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy import ndimage

import vid2vid
from pipeline import paths, sample_world
from pipeline.__main__ import main
from pipeline.inference.folder import PREPROCESSING_FILE
from pipeline.io import palettes
from pipeline.io.annotations.label_files import LabelImages
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.converter import MapConverter
from pipeline.maps.label_runs import coarse, fill_holes
from pipeline.maps.labels import LabelConverter
from pipeline.preprocessing.backends.edges import canny
from tests.conftest import REPOSITORY
from tests.support.carla import NEW_TAGS, OLD_TAGS
from tests.support.untrained import save_untrained

STREET = REPOSITORY / "pretrained/street"
WIDTH, HEIGHT = 176, 88
CANNY = {"backend": "canny", "options": {}, "carry": 2, "missing": "cut", "smooth": 1.0}
KINDS = {
    "edges": (EdgeCondition(), {"edges": CANNY}),
    "pairs": (ExtraMapCondition("input", 3, "uint8", 0, 255), {"input": {"backend": "given", "meaning": "picture"}}),
    "depth": (ExtraMapCondition("depth", 1, "float32", 2, 30, inverse=True), {"depth": {"backend": "given"}}),
}
models = TemporaryDirectory()


@cache
def folder_of(kind: str) -> Path:
    if kind not in KINDS:
        return STREET
    condition, stages = KINDS[kind]
    save_untrained(Path(models.name, kind), MapKind(condition))
    preprocessing = Preprocessing(width=WIDTH, height=HEIGHT, face_crop=None, stages=stages)
    folder = paths.networks(Path(models.name, kind))
    (folder / PREPROCESSING_FILE).write_text(json.dumps(preprocessing.model_dump()))
    return folder


@cache
def model_of(kind: str):
    return vid2vid.load(folder_of(kind))


@cache
def street(seed: int):
    return [*sample_world.render(city=2, seed=seed, num_frames=3, width=WIDTH, height=HEIGHT)]


def with_alpha(image):
    return np.dstack([image, np.full_like(image[..., 0], 255)])


def instance_camera(frame):
    """BGRA, with the tag in red. As in CARLA, the road has a number, too."""
    number = np.where(frame.instance > 0, frame.instance.astype(int) * 37 + 900, (frame.label == 0) * 515)
    return with_alpha(np.dstack([number >> 8, number & 255, NEW_TAGS[frame.label]]).astype(np.uint8))


def edge(frame):
    return canny.build()(frame.rgb)


def metres(frame):
    return (3 + frame.rgb[..., :1] // 10).astype(np.float32)


CLEAN = {
    "labels": lambda frame: {"label": frame.label, "instance": frame.instance},
    "classes": lambda frame: frame.label,
    "tags": lambda frame: NEW_TAGS[frame.label],
    "objects": lambda frame: {"label": NEW_TAGS[frame.label], "instance": frame.instance},
    "edges": edge,
    "pairs": lambda frame: frame.rgb,
    "depth": metres,
}
MAPS, FRAMES = ("stream", "generate", "iterator"), ("camera", "translate")


@dataclass(frozen=True)
class Form:
    kind: str
    make: Callable
    interfaces: tuple[str, ...] = MAPS
    palette: object = None
    error: str = ""


def labels(change_label=np.asarray, change_instance=np.asarray):
    return Form("labels", lambda one: {"label": change_label(one.label), "instance": change_instance(one.instance)})


PICTURES = {
    "as it is": np.asarray,
    "alpha": with_alpha,
    "floats": lambda rgb: rgb / 255,
    "floats to 255": lambda rgb: rgb.astype(np.float32),
    "16 bits": lambda rgb: rgb * np.uint16(257),
    "int64": lambda rgb: rgb.astype(int),
    "a view": lambda rgb: rgb[::-1, :, ::-1].copy()[::-1, :, ::-1],
    "torchvision": lambda rgb: (torch.from_numpy(rgb).movedim(-1, 0)[None] / 255).requires_grad_(),
}
OWN, FILES = palettes.load("sample_street"), (*MAPS, "files")
FORMS = {
    **{f"ids as {one}": labels(*[lambda x, one=one: x.astype(one)] * 2) for one in ("i2", "i4", "u8", ">i4", "f4")},
    "axes of length 1": labels(lambda x: x[None, ..., None], lambda x: x[..., None]),
    "large ids": labels(change_instance=lambda x: np.where(x > 0, x.astype(int) + (1 << 40), -1)),
    "tensors": labels(lambda x: torch.from_numpy(x).bfloat16(), lambda x: torch.from_numpy(x.astype(int) << 32)),
    "grey": Form("classes", lambda frame: np.dstack([frame.label] * 3), FILES),
    "colours": Form("classes", lambda frame: OWN.paint(frame.label), FILES),
    "BGRA colours": Form("classes", lambda frame: with_alpha(OWN.paint(frame.label)[..., ::-1]), FILES),
    "thousands": Form(
        "objects",
        lambda one: NEW_TAGS[one.label] * np.where(one.instance, 1000, 1).astype(np.uint16) + one.instance % 47,
        FILES,
        "carla",
    ),
    "semantic camera": Form(
        "tags", lambda one: with_alpha(np.dstack([0 * one.label] * 2 + [NEW_TAGS[one.label]])), FILES, "carla"
    ),
    "instance camera": Form("objects", instance_camera, FILES, "carla"),
    "both cameras": Form(
        "objects", lambda one: {"label": NEW_TAGS[one.label], "instance": instance_camera(one)}, MAPS, "carla"
    ),
    "old tags": Form("tags", lambda frame: OLD_TAGS[frame.label], FILES, "carla_old"),
    "named ids": Form(
        "tags",
        lambda frame: NEW_TAGS[frame.label].astype(int) * 128,
        palette={128 * id_: name for id_, name in palettes.load("carla").names().items()},
    ),
    "wrong version": Form("tags", lambda frame: OLD_TAGS[frame.label], FILES, "carla", "in the palette carla_old"),
    "unnamed tags": Form("tags", CLEAN["tags"], palette="", error='use palette="carla"'),
    "unknown class": Form("classes", lambda one: one.label % 2, MAPS, {0: "road", 1: "Walker_X"}, "Walker_X .id 1."),
    "unknown id": Form("classes", lambda frame: frame.label.astype(int) - 7, error="has the id -7"),
    "normalized ids": Form("classes", lambda frame: frame.label / 255, error="ids are whole numbers"),
    "two channels": Form("classes", lambda frame: np.dstack([frame.label] * 2), error="has 2 channels"),
    "a mask": Form("edges", lambda frame: edge(frame)[..., 0] > 0),
    "ones": Form("edges", lambda frame: edge(frame) // 255),
    "a tensor of ones": Form("edges", lambda frame: torch.from_numpy(edge(frame) // 255)),
    "grey edges": Form("edges", lambda frame: edge(frame).repeat(3, axis=2), FILES),
    "a frame as edges": Form("edges", lambda frame: frame.rgb, error='give the frame of a camera as {"rgb": frame}'),
    **{
        f"{kind}: {name}": Form(kind, lambda frame, change=change: change(frame.rgb), interfaces)
        for kind, interfaces in {"edges": FRAMES, "pairs": (*MAPS, *FRAMES)}.items()
        for name, change in PICTURES.items()
    },
    "signed": Form("pairs", lambda frame: frame.rgb / 127.5 - 1, (*MAPS, *FRAMES), error="must have 0 to 1"),
    "ARGB": Form("pairs", lambda one: with_alpha(one.rgb)[..., ::-1], (*MAPS, *FRAMES), error="has its alpha first"),
    "metres": Form("depth", lambda frame: metres(frame)[..., 0].astype(np.uint16), FILES),
    "millimetres": Form(
        "depth", lambda frame: (1000 * metres(frame)).astype(np.uint16), FILES, error="was trained on 2 to 30"
    ),
}


def reusing_a_buffer(video):
    buffer = None
    for one in video:
        if isinstance(one, np.ndarray):
            buffer = np.empty_like(one) if buffer is None else buffer
            buffer[:] = one
        yield one if buffer is None else buffer


def from_files(kind, video, palette):
    with TemporaryDirectory() as folder, chdir(folder):
        Path("maps").mkdir()
        for t, image in enumerate(video):
            cv2.imwrite(f"maps/{t}.png", image)
        options = "--maps maps --frames-per-second 5 --out out.mp4 --lossless out"
        options += f" --palette {palette}" if palette else ""
        try:
            main(["synthesize", "--model", str(folder_of(kind)), *options.split()])
        except SystemExit as error:
            raise vid2vid.InputError(str(error)) from None
        return [*vid2vid.read_video("out")]


def frames_through(interface, kind, video, palette):
    model, reused = model_of(kind), reusing_a_buffer(video)
    match interface:
        case "files":
            return from_files(kind, video, palette)
        case "translate":
            return [*model.translate(reused)]
        case "camera":
            return [*map(model.stream(), ({"rgb": frame} for frame in reused))]
        case "stream":
            return [*map(model.stream(palette=palette), reused)]
    return [*model.generate(video if interface == "generate" else reused, palette=palette)]


@cache
def clean_frames(kind: str, seed: int) -> np.ndarray:
    palette = "carla" if kind in ("tags", "objects") else ""
    frames = np.array([*model_of(kind).generate([*map(CLEAN[kind], street(seed))], palette=palette)], int)
    assert frames.shape == (3, HEIGHT, WIDTH, 3) and np.ptp(frames, axis=0).max() > 4
    return frames


@pytest.mark.slow
@settings(max_examples=60, deadline=None, derandomize=True)
@given(st.sampled_from([(name, one) for name, form in FORMS.items() for one in form.interfaces]), st.integers(1, 2))
def test_each_form_gives_the_frames_of_the_clean_input_or_names_the_cause(case, seed):
    form, interface = FORMS[case[0]], case[1]
    arguments = interface, form.kind, [*map(form.make, street(seed))], form.palette or ""
    if form.error:
        with pytest.raises(vid2vid.InputError, match=form.error):
            frames_through(*arguments)
    else:
        frames = np.array([np.asarray(frame) for frame in frames_through(*arguments)])
        assert abs(frames - clean_frames(form.kind, seed)).max() <= 1


def test_far_larger_maps_give_the_frames_of_the_training_size_at_their_own():
    labels = [frame.label for frame in sample_world.render(city=2, seed=3, num_frames=2, width=256, height=128)]
    model, large = model_of("classes"), [label.repeat(3, axis=0).repeat(3, axis=1) for label in labels]
    expected = [cv2.resize(rgb, (768, 384), interpolation=cv2.INTER_CUBIC) for rgb in model.generate(labels)]
    np.testing.assert_array_equal([*model.generate(large)], expected)
    np.testing.assert_array_equal(torch.stack([*map(model.stream(), map(torch.from_numpy, large))]), expected)
    assert "trained at 256x128" in repr(model)


def test_a_refused_first_frame_fixes_no_size_and_a_running_stream_goes_on_before_a_wall():
    stream, frame = model_of("tags").stream(palette="carla"), street(1)[0]
    with pytest.raises(vid2vid.InputError):
        stream(np.full((40, 40), 99))
    stream(image := instance_camera(frame))
    wall, inside = (np.broadcast_to(np.uint8([2, 9, tag, 255]), image.shape) for tag in (3, 20))
    expected = model_of("tags").generate(
        [CLEAN["objects"](frame), *[np.full_like(frame.label, 3)] * 2], palette="carla"
    )
    np.testing.assert_array_equal([stream(wall), stream(inside)], [*expected][1:])


def test_depth_is_judged_without_its_sky_and_only_at_the_start():
    stream, depth = model_of("depth").stream(), metres(street(1)[0])
    depth[: 3 * HEIGHT // 4] = 1000
    assert stream(depth).shape == stream(depth / 100).shape == (HEIGHT, WIDTH, 3)


def labels_of(own, palette, *images, instance=None):
    convert = LabelConverter(palettes.load(own), palette, has_instances=True, tracked_pixels=None)
    return [convert(np.atleast_3d(image), instance, "label")["label"] for image in images]


@pytest.mark.parametrize("order", [(0, 1, 2), (2, 1, 0)])
def test_small_numbers_of_objects_in_a_tunnel_are_not_taken_for_classes(order):
    tags = np.uint8([3, 3, 14, 1, 1, 1]).repeat(24).reshape(12, 12)
    numbers = np.arange(144, dtype=np.uint8).reshape(12, 12) % 12 + 2
    image = np.dstack([numbers, np.full_like(tags, 77), tags])[..., order]
    np.testing.assert_array_equal(labels_of("carla", "carla", image), [tags])
    with pytest.raises(vid2vid.InputError, match="both channel 0 and channel 2 could have the classes"):
        labels_of("carla", "carla", image[:6])


@pytest.mark.parametrize("channels", [1, 3])
def test_black_and_white_labels_are_read_alike_in_one_channel_and_in_three(channels):
    ones = np.eye(8, dtype=np.uint8)
    mask = np.dstack([255 * ones] * channels)
    np.testing.assert_array_equal(labels_of("carla", {0: "road", 255: "car"}, mask), [1 + 13 * ones])
    np.testing.assert_array_equal(labels_of("carla", {0: "road", 1: "car"}, mask), [np.where(ones, 255, 1)])
    np.testing.assert_array_equal(labels_of("object", "", mask), [ones])


def test_255_is_void_in_a_video_that_has_shown_both_of_two_classes():
    ones = np.eye(8, dtype=np.uint8)
    np.testing.assert_array_equal(labels_of("object", "", ones, 255 * ones), [ones, 255 * ones])


def test_a_black_frame_has_the_id_0_in_a_video_of_grey_ids():
    ids = np.dstack([np.eye(8, dtype=np.uint8) * 2] * 3)
    np.testing.assert_array_equal(labels_of("camvid", "camvid", ids, 0 * ids), [ids[..., 0], 0 * ids[..., 0]])


def test_objects_in_one_channel_of_a_colour_image_are_not_taken_for_classes():
    label = np.uint8([1, 2, 3, 14]).repeat(16).reshape(8, 8)
    with pytest.raises(vid2vid.InputError, match="needs one channel with the ids of objects"):
        labels_of("carla", "carla", label, instance=np.dstack([label.T, 0 * label, 0 * label]))


def test_thin_edges_survive_an_eighth_of_the_size():
    lines = np.zeros((256, 512), np.uint8)
    lines[50] = 255
    scaled = MapConverter(MapKind(EdgeCondition()), "edges", size_for=lambda *_: (64, 32))(lines)["edge"]
    assert scaled[6].all() and np.count_nonzero(scaled) == 64


def test_depth_that_was_stored_in_8_bits_takes_floats_in_its_unit():
    convert, depth = MapConverter(MapKind(ExtraMapCondition("depth", 1, "uint8", 2, 200)), ""), metres(street(1)[0])
    with pytest.raises(vid2vid.InputError, match="was trained on 2 to 200"):
        convert(1000 * depth)
    np.testing.assert_array_equal(convert(depth)["depth"], depth)


def test_a_class_without_a_name_is_filled_in():
    label = np.full((HEIGHT, WIDTH), 10)
    holed = np.where(np.eye(HEIGHT, WIDTH), 20, label)
    frames = (model_of("classes").stream(palette={10: "road", 20: None})(one) for one in (label, holed))
    np.testing.assert_array_equal(*frames)


@given(st.integers(0, 100), st.sampled_from([(9, 14), (530, 33)]))
def test_holes_take_a_known_value_that_is_nearly_the_nearest(seed, shape):
    random = np.random.default_rng(seed)
    holes = ndimage.binary_dilation(random.random(shape) < 0.02, iterations=2)
    places = np.arange(holes.size).reshape(shape)
    if holes.any() and fill_holes(holes, ~coarse(holes), [places]):
        assert not holes.ravel()[places].any() and (places[~holes] == np.flatnonzero(~holes)).all()
        distance = np.hypot(*(np.array(np.unravel_index(places, shape)) - np.indices(shape)))
        grid = len(holes) / len(coarse(holes))
        assert distance[holes].mean() <= 1.5 * ndimage.distance_transform_edt(holes)[holes].mean() + 2 * (grid - 1)


@pytest.mark.slow
def test_the_first_frame_of_a_folder_needs_only_a_few_files(project, monkeypatch):
    (project / "maps").mkdir()
    for t in range(100):
        cv2.imwrite(f"maps/{t}.png", street(1)[0].label)
    decoded, decode = [], LabelImages.decode
    monkeypatch.setattr(LabelImages, "decode", lambda images, file: decoded.append(file) or decode(images, file))
    monkeypatch.setattr("pipeline.inference.frame_maker.advance", lambda *_: pytest.exit("generating"))
    with pytest.raises(pytest.exit.Exception):
        main(f"synthesize --model {STREET} --maps maps --frames-per-second 5 --out out.mp4".split())
    assert 0 < len(decoded) < 25
