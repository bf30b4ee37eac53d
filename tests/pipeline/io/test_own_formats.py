"""Files of our own formats: what was written comes back, and a damaged file gives the same values or one InputError."""

import io
import json
import warnings
from itertools import count
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.extra import numpy as arrays_of
from ruamel.yaml import YAML

from pipeline.errors import InputError
from pipeline.io import arrays, palettes
from pipeline.io.annotations import keypoint_files
from pipeline.io.keypoints import POINTS

QUICK = settings(derandomize=True, max_examples=30, deadline=None)
NUMBERS = count()


@pytest.fixture(scope="module")
def folder(tmp_path_factory) -> Path:
    return tmp_path_factory.mktemp("files")


def new_file(folder: Path, content: bytes = b"") -> Path:
    path = folder / f"{next(NUMBERS)}.yaml"
    path.write_bytes(content)
    return path


@st.composite
def damaged(draw: st.DrawFn, content: bytes) -> bytes:
    """Cuts off the end, or replaces some bytes by others, or by nothing."""
    start = draw(st.integers(0, len(content) - 1))
    stop = draw(st.sampled_from([start + 1, start + 20, len(content)]))
    return content[:start] + draw(st.binary(max_size=4)) + content[stop:]


STORED = {
    "label": np.arange(24, dtype=np.uint8).reshape(2, 3, 4),
    "flow": np.linspace(-9, 9, 24, dtype=np.float16).reshape(2, 3, 2, 2),
}
ATTRIBUTES = {"palette": ["a", "b"], "missing": [1]}


@QUICK
@given(
    arrays_of.arrays(
        st.sampled_from([np.uint8, np.uint16, np.float16, np.float32]),
        arrays_of.array_shapes(min_dims=2, max_dims=4, max_side=5),
    )
)
def test_arrays(folder, values):
    path = new_file(folder)
    arrays.write(path, ATTRIBUTES, any=values)
    clip = arrays.reading(path)
    np.testing.assert_array_equal(clip["any"][:], values)
    assert (clip["any"].dtype, clip.attributes) == (values.dtype, ATTRIBUTES)


@pytest.fixture(scope="module")
def stored(folder) -> bytes:
    path = new_file(folder)
    arrays.write(path, ATTRIBUTES, **STORED)
    return path.read_bytes()


@QUICK
@given(data=st.data())
def test_damaged_arrays(folder, stored, data):
    path = new_file(folder, data.draw(damaged(stored)))
    try:
        clip = arrays.reading(path)
        found = {name: clip[name][:] for name in STORED}
    except InputError:
        return
    assert clip.attributes == ATTRIBUTES
    for name, values in STORED.items():
        np.testing.assert_array_equal(found[name], values)


PIXELS = {"elements": st.floats(-9999, 9999, width=32), "fill": st.just(7.5)}


@QUICK
@given(arrays_of.arrays(np.float32, (68, 2), **PIXELS))
def test_landmarks(folder, points):
    points[(points == 0).all(axis=1)] = 7  # several zeros are no face
    text = io.StringIO()
    np.savetxt(text, points, delimiter=",")
    np.testing.assert_array_equal(keypoint_files.read_landmarks(new_file(folder, text.getvalue().encode())), points)


FACE = "".join(f"{n}.5,{n}\n" for n in range(1, 69)).encode()
"""All lines differ, so that a missing digit shows."""


@QUICK
@given(damaged(FACE))
def test_damaged_landmarks(folder, content):
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        try:
            points = keypoint_files.read_landmarks(new_file(folder, content))
        except InputError:
            return
    assert points.shape == (68, 2)


@QUICK
@given(
    st.lists(
        arrays_of.arrays(np.float32, (POINTS, 3), elements=st.floats(3, 9999, width=32), fill=st.just(7.5)), max_size=3
    )
)
def test_poses(folder, people):
    described = [
        {name: points[where].ravel().tolist() for name, where in keypoint_files.OPENPOSE.items()} for points in people
    ]
    found = keypoint_files.read_openpose(new_file(folder, json.dumps({"people": described}).encode()))
    np.testing.assert_array_equal(found, np.reshape(people, (-1, POINTS, 3)))


UTF_8 = st.characters(exclude_categories=["Cs"])  # the default, which hypothesis takes seconds to find
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(UTF_8, max_size=3),
    lambda values: (
        st.lists(values, max_size=5) | st.dictionaries(st.sampled_from(["people", *keypoint_files.OPENPOSE]), values)
    ),
    max_leaves=20,
)


@QUICK
@given(
    JSON.map(json.dumps).map(str.encode)
    | st.binary()
    | damaged(b'{"people": [{"pose_keypoints_2d": [' + b"9, " * 74 + b"9]}]}")
)
def test_other_poses(folder, content):
    try:
        people = keypoint_files.read_openpose(new_file(folder, content))
    except InputError:
        return
    assert people.shape[1:] == (POINTS, 3) and np.isfinite(people).all()


CLASSES = st.builds(
    lambda id_, name, colour, thing: {"id": id_, "name": name, "colour": list(colour), "thing": thing},
    st.integers(0, 254),
    st.text(st.characters(exclude_categories=["Cs", "Cc"])),
    st.tuples(*[st.integers(0, 255)] * 3),
    st.booleans(),
)


@QUICK
@given(st.lists(CLASSES, min_size=1, max_size=5, unique_by=lambda one: one["id"]))
def test_palettes(folder, classes):
    text = io.StringIO()
    YAML(typ="safe", pure=True).dump({"classes": classes, "void": [255]}, text)
    palette = palettes.load(str(new_file(folder, text.getvalue().encode())))
    assert [
        {"id": c.id, "name": c.name, "colour": list(c.colour), "thing": c.thing} for c in palette.classes
    ] == classes


PALETTE = b"""classes:
  - {id: 0, name: road, colour: [128, 64, 128]}
  - {id: 1, name: car, colour: [0, 0, 142], thing: true}
void: [255]
"""


@QUICK
@given(damaged(PALETTE) | st.binary())
def test_damaged_palettes(folder, content):
    try:
        palette = palettes.load(str(new_file(folder, content)))
    except InputError:
        return
    assert palettes.Palette(**json.loads(json.dumps(palette.as_attributes()))) == palette
