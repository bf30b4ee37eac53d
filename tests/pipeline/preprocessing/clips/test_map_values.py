"""What the values of a given map mean, its file formats, and which map a frame gets."""

import os
import struct
from pathlib import Path
from zipfile import ZipFile

import cv2
import numpy as np
import OpenEXR
import pytest

from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.io import arrays, video
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.clips.given_maps.frame_names import numbers_of_maps
from pipeline.preprocessing.clips.given_maps.reading import MapFiles
from pipeline.project.raw_data import map_meaning
from tests.support import streets
from tests.support.given_maps import OPTIONS, as_images
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.raw_videos import write
from tests.support.small_datasets import build
from tests.support.video_frames import pan

METRES = np.tile(np.linspace(8, 2, 24, dtype=np.float32)[:, None, None], (1, 48, 1))
"""A floor, which is nearest at the bottom."""


def read(*files, grey=True):
    maps = MapFiles([*map(Path, files)])
    return np.stack(list(maps.read(range(len(maps)), grey=grey)))


BLENDER = " ".join(
    f"ViewLayer.{layer}.{letter}"
    for layer, letters in {"Combined": "RGBA", "Depth": "Z", "Normal": "XYZ"}.items()
    for letter in letters
)
UNREAL = "R G B " + " ".join(
    f"FinalImageMovieRenderQueue_{layer}.{letter}"
    for layer in ("WorldDepth", "WorldNormal", "MotionVectors")
    for letter in "RGB"
)


def write_exr(path, channels):
    """Writes an uncompressed file as the specification of OpenEXR describes it."""
    first = next(iter(channels.values()))
    height, width = first.shape
    box = struct.pack("<4i", 0, 0, width - 1, height - 1)
    names = b"".join(
        f"{name}\0".encode() + struct.pack("<4i", first.itemsize // 2, 0, 1, 1) for name in sorted(channels)
    )
    attributes = {"channels\0chlist": names + b"\0", "compression\0compression": b"\0", "dataWindow\0box2i": box}
    attributes |= {"displayWindow\0box2i": box, "lineOrder\0lineOrder": b"\0"}
    header = b"v/1\1\2\0\0\0"
    header += b"".join(f"{name}\0".encode() + struct.pack("<i", len(one)) + one for name, one in attributes.items())
    rows = [b"".join(channels[name][y].tobytes() for name in sorted(channels)) for y in range(height)]
    offsets = len(header) + 1 + 8 * height + (8 + len(rows[0])) * np.arange(height, dtype="<u8")
    lines = b"".join(struct.pack("<2i", y, len(row)) + row for y, row in enumerate(rows))
    Path(path).write_bytes(header + b"\0" + offsets.tobytes() + lines)


@pytest.mark.parametrize("dtype", ["float16", "float32"])
@pytest.mark.parametrize("names", [["Y"], ["Z"], ["ViewLayer.Depth.Z"], [*"RGBA"]])
def test_exr_keeps_its_floats(names, dtype):
    depth = METRES[:, :45, 0].astype(dtype)
    depth[0, 0] = np.inf
    write_exr("0.exr", dict.fromkeys(names, depth))
    np.testing.assert_array_equal(read("0.exr")[0], np.where(np.isinf(depth), np.nan, depth)[..., None])


def save_exr(channels, compression="ZIP", **header):
    header |= {"compression": getattr(OpenEXR, f"{compression}_COMPRESSION"), "type": OpenEXR.scanlineimage}
    OpenEXR.File(header, {name: np.ascontiguousarray(values) for name, values in channels.items()}).write("0.exr")


@pytest.mark.parametrize(
    ("depth", "others"),
    [
        ("Y", "A"),
        ("Depth.V", "Image.R Image.G Image.B"),
        ("far.Y", "R G B"),
        ("Z", "R G B A"),
        ("View.Depth.Z", "View.Combined.R View.Normal.X View.Normal.Y"),
    ],
)
def test_exr_gives_its_depth_among_other_channels(depth, others):
    write_exr("0.exr", {depth: METRES[..., 0], **dict.fromkeys(others.split(), np.ones_like(METRES[..., 0]))})
    np.testing.assert_array_equal(read("0.exr"), [METRES])


@pytest.mark.parametrize(
    ("name", "channels", "expected"),
    [
        ("normals", "R G B Z", [0, 8, 16]),
        ("lidar_depth", "R G B Z", [24]),
        ("flow", "X Y", [0, 8]),
        ("normals", BLENDER, [40, 48, 56]),
        ("depth", BLENDER, [32]),
        ("viewlayer_combined", BLENDER, [0, 8, 16]),
        ("normals", "R G B A normal.X normal.Y normal.Z", [32, 40, 48]),
        ("light", "R G B motion.X motion.Y", [0, 8, 16]),
        ("normals", "R G B depth.Z", [0, 8, 16]),
        ("world_normal", UNREAL, [48, 56, 64]),
        ("motion_vectors", UNREAL, [72, 80, 88]),
    ],
)
def test_exr_gives_other_maps_their_own_channels(name, channels, expected):
    write_exr("0.exr", {channel: n * METRES[..., 0] for n, channel in enumerate(channels.split())})
    (values,) = MapFiles([Path("0.exr")]).read([0], grey=False, name=name)
    assert values[0, 0].tolist() == expected


def test_exr_lists_its_layers_if_none_has_the_name_of_the_map():
    write_exr("0.exr", dict.fromkeys(BLENDER.split(), METRES[..., 0]))
    with pytest.raises(InputError, match="layers ViewLayer.Combined, ViewLayer.Depth, ViewLayer.Normal is albedo"):
        next(MapFiles([Path("0.exr")]).read([0], grey=False, name="albedo"))


@pytest.mark.slow
def test_new_and_the_stage_choose_among_exr_parts():
    as_images("raw/rgb", pan(5))
    Path("raw/passes").mkdir()
    for frame in Path("raw/rgb").iterdir():
        levels = {"N": 1, "albedo": 2, "C": 3}
        parts = [OpenEXR.Part({}, {"RGB": np.full((24, 48, 3), levels[name], "f")}, name) for name in levels]
        OpenEXR.File(parts).write(f"raw/passes/{frame.stem}.exr")
    options = OPTIONS.replace("depth", "edges") + " --footage rgb/{frame}.png"
    options += " --map normals=passes/{frame}.exr --map light=passes/{frame}.exr"
    for wrong, problem in {"": "N, albedo, C is light", "--exr-layer light=D": "has no layer D"}.items():
        with pytest.raises(SystemExit, match=problem):
            new(f"{options} {wrong}")
    new(f"{options} --exr-layer light=albedo")
    build("x", {})
    for name, level in {"normals": 1, "light": 2}.items():
        (file,) = paths.stage("x", "extra_maps").glob(f"{name}/*/{name}.zip")
        assert (arrays.reading(file)[name][:] == level).all()


@pytest.mark.slow
def test_the_uv_pass_of_blender_gives_two_channels():
    as_images("raw/rgb", pan(5))
    Path("raw/passes").mkdir()
    names = ["ViewLayer.UV.U", "ViewLayer.UV.V", "ViewLayer.UV.A", *BLENDER.split()]
    for frame in Path("raw/rgb").iterdir():
        write_exr(f"raw/passes/{frame.stem}.exr", {name: np.full((24, 48), n, "f") for n, name in enumerate(names)})
    options = " --footage rgb/{frame}.png --map texture=passes/{frame}.exr --exr-layer texture=ViewLayer.UV"
    new(OPTIONS.replace("depth", "edges") + options)
    build("x", {})
    (file,) = paths.stage("x", "extra_maps").glob("texture/*/texture.zip")
    assert arrays.reading(file)["texture"][0][0, 0].tolist() == [0, 1]


def test_exr_with_a_direction_gives_all_three_channels_and_unknown_ones_are_refused():
    write_exr("0.exr", {f"N.{name}": n * METRES[..., 0] for n, name in enumerate("XYZ")})
    assert read("0.exr", grey=False)[0, 0, 0].tolist() == [0, 8, 16]
    write_exr("0.exr", dict.fromkeys(["near", "far"], METRES[..., 0]))
    with pytest.raises(InputError, match="cannot tell which of the channels far, near"):
        read("0.exr")


@pytest.mark.parametrize("compression", ["NO", "RLE", "ZIPS", "ZIP", "PIZ", "DWAA"])
def test_exr_is_read_whole_or_not_at_all(compression):
    save_exr({"Z": METRES[..., 0]}, compression)
    np.testing.assert_array_equal(read("0.exr"), [METRES])
    os.truncate("0.exr", Path("0.exr").stat().st_size - 9)
    with pytest.raises(InputError, match="0.exr: is damaged"):
        read("0.exr")


def test_exr_has_the_size_of_its_display_window():
    windows = {"dataWindow": [(-2, 3), (45, 26)], "displayWindow": [(0, 0), (47, 23)]}
    save_exr({"Z": METRES[..., 0]}, **{name: tuple(np.int32(corners)) for name, corners in windows.items()})
    np.testing.assert_array_equal(read("0.exr")[0], np.pad(METRES[:21, 2:], ((3, 0), (0, 2), (0, 0))))


def test_a_huge_shape_is_refused_by_its_header():
    with ZipFile("0.npz", "w") as archive, archive.open("depth.npy", "w") as array:
        np.lib.format.write_array_header_1_0(
            array, {"descr": "<f4", "fortran_order": False, "shape": (6030, 1080, 1920)}
        )
    Path("0.pfm").write_bytes(b"PF\n32000 32000\n-1.0\n" + bytes(100))
    write_exr("0.exr", {"Z": METRES[..., 0]})
    small, huge = (struct.pack("<4i", 0, 0, *corner) for corner in ((47, 23), (1999999, 23 + 200)))
    Path("0.exr").write_bytes(Path("0.exr").read_bytes().replace(small, huge))
    for file, problem in {
        "0.npz": "needs 50.0 GB.*as .npy",
        "0.pfm": "is damaged.*too short",
        "0.exr": "has 2000000x224",
    }.items():
        with pytest.raises(InputError, match=f"{file}: {problem}"):
            read(file)


def test_exr_has_red_first():
    write_exr("0.exr", {name: n * METRES[..., 0] for n, name in enumerate("RGB")})
    assert read("0.exr", grey=False)[0, 0, 0].tolist() == [0, 8, 16]


@pytest.mark.parametrize(("scale", "dtype"), [("\n-1.0", "<f4"), ("\n1.0", ">f4"), (" \r\n-0.0039\r", "<f4")])
def test_pfm_begins_at_the_bottom(scale, dtype):
    Path("0.pfm").write_bytes(f"Pf\n48 24{scale}\n".encode() + METRES[::-1].astype(dtype).tobytes())
    np.testing.assert_array_equal(read("0.pfm"), [METRES])


def test_npz_has_all_frames_or_one():
    np.savez("all.npz", depths=[METRES, 2 * METRES], poses=np.zeros((9, 4, 4)), about={"unit": "m"})
    np.savez("0.npz", METRES[..., 0])
    np.savez("1.npz", 2 * METRES[None, ..., 0])
    for files in (["all.npz"], ["0.npz", "1.npz"]):
        np.testing.assert_array_equal(read(*files), [METRES, 2 * METRES])
    np.savez("two.npz", depth=[METRES], conf=[METRES])
    with pytest.raises(InputError, match=r"several arrays .*\(depth, conf\): save the right one alone"):
        read("two.npz")


def numbered(numbers, form="{:04}.png"):
    return [form.format(n) for n in numbers]


@pytest.mark.parametrize("form", ["{:010}.png", "shot1.{:04}.png"])
def test_frames_may_lack_a_map(form, capsys):
    assert numbers_of_maps(numbered(range(5), form), numbered([1, 2, 3], form)) == [None, 0, 1, 2, None]
    assert "2 of 5 frames have no map" in capsys.readouterr().err


@pytest.mark.parametrize("maps", [range(1, 21), range(1, 22), range(100, 120), range(10)])
def test_another_numbering_is_refused(maps):
    with pytest.raises(InputError, match="give each map the number of its frame"):
        numbers_of_maps(numbered(range(20)), numbered(maps))


@pytest.mark.parametrize(("form", "unit"), [("{:.6f}.png", 1), ("{:.0f}.png", 1e9)])
def test_a_frame_gets_the_map_that_is_nearest_in_time(form, unit):
    def at(*seconds):
        return numbered(unit * np.add(1305031102, seconds), form)

    frames = at(0.1, 0.2, 0.3, 0.4, 0.9)
    assert numbers_of_maps(frames, at(0.02, 0.12, 0.22, 0.32, 0.42)) == [1, 2, 3, 4, None]
    with pytest.raises(InputError, match="one clock"):
        numbers_of_maps(frames, at(60.1, 60.2))


@pytest.mark.parametrize(
    ("depth", "meaning", "is_clear"),
    [
        (METRES, "distance", True),
        ((1000 * METRES * (np.arange(48) % 5 == 0)[:, None]).astype(np.uint16), "distance", True),
        (100 / METRES, "disparity", True),
        ((METRES - 2) / 6, "relative_distance", True),
        (METRES.transpose(1, 0, 2), "distance", False),
        ((METRES.transpose(1, 0, 2) - 2) / 6, "disparity", False),
    ],
)
def test_the_ground_tells_which_end_is_near(depth, meaning, is_clear, capsys):
    assert map_meaning.guess_for_depth("depth", [depth], is_picture=False) == meaning
    assert ("cannot tell which end" not in capsys.readouterr().err) == is_clear


@pytest.mark.parametrize(("thickness", "meaning"), [(-1, "mask"), (1, "picture")])
def test_areas_are_a_mask_but_lines_are_not(thickness, meaning):
    assert (
        map_meaning.guess_for_other_map([cv2.circle(np.zeros((48, 48, 1), np.uint8), (24, 24), 15, 1, thickness)])
        == meaning
    )


def exported(name="depth", **settings):
    """Returns the left column of each frame of each control video."""
    build("x", {"extra_maps": {name: settings}})
    out = Path(f"out{len([*Path().glob('out*')])}")
    main(["export-dataset", "x", str(out), "--for", "diffusion"])
    return [np.stack(list(video.frames(file)))[:, :, 0, 0] for file in sorted(out.glob(f"train/{name}/*"))]


@pytest.mark.slow
def test_a_street_beside_a_room_is_stretched_or_gets_a_warning(capsys):
    for seed, (name, scale) in enumerate({"room": 1, "street": 20}.items()):
        write(name, pan(5, seed=seed))
        np.save(f"raw/{name}_depth.npy", [scale * METRES] * 5)
    new(OPTIONS)
    expected = 255 * (1 / METRES[:, 0, 0] - 1 / 8) / (1 / 2 - 1 / 8)
    for clip in exported():
        np.testing.assert_allclose(clip[0], expected, atol=1)
    printed = capsys.readouterr().out
    assert "extra_maps.depth.meaning is distance" in printed and "one level" not in printed
    assert exported(stretch=False)[1].max() < 16
    assert "nearly one level in street_000000: " in capsys.readouterr().out


@pytest.mark.slow
def test_a_relative_distance_is_reversed_and_a_frame_without_it_is_black():
    as_images("raw/rgb", pan(5))
    levels = np.linspace(255, 0, 24).astype(np.uint8)
    streets.write("raw/depth/{}.png", lambda _: np.tile(levels[:, None], 48), range(1, 5))
    assert new(OPTIONS).extra_maps["depth"].meaning == "relative_distance"
    np.testing.assert_array_equal(exported()[0], [0 * levels, *[255 - levels] * 4])
    assert exported(inverse=True)[0][1, -1] == 0  # a distance of 0 is unknown


@pytest.mark.slow
def test_a_mask_of_ones_is_white():
    write("a", pan(5))
    np.save("raw/a_mask.npy", [(METRES > 5).astype(np.uint8)] * 5)
    assert new(OPTIONS.replace("depth", "edges")).extra_maps["mask"].options == {}
    assert exported("mask")[0][0, [0, -1]].tolist() == [255, 0]


def test_new_names_a_colour_map_a_crop_and_a_frame_beside_its_map(capsys):
    colours = cv2.applyColorMap((255 / METRES).astype(np.uint8), cv2.COLORMAP_INFERNO)
    write("a", pan(5))
    np.save("raw/a_depth.npy", [np.hstack([colours, colours])] * 5)
    with pytest.raises(SystemExit, match="side by side: save the map alone"):
        new(OPTIONS)
    np.save("raw/a_depth.npy", [colours[:, :45]] * 5)
    assert new(OPTIONS).extra_maps["depth"].meaning == "picture"
    printed = capsys.readouterr().err
    assert "as a colour map gives them" in printed and "is 45x24, but its footage is 96x48" in printed


def test_keys_and_stored_maps_of_earlier_releases_stay_valid():
    assert params.ExtraMap(backend="given", stretch=True).use() == '{"input":true,"range":null,"inverse":null}'
    stored = ExtraMapCondition("depth", stretch=True).description()
    del stored["extra_maps/depth"]["stretch"], stored["extra_maps/depth"]["reverse"]
    assert ExtraMapCondition.all_from_description(stored) == [ExtraMapCondition("depth")]
