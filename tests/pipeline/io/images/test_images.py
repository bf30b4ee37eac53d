"""Compares images with the picture that was saved in them."""

import struct

import cv2
import numpy as np
import pytest
from PIL import Image, ImageCms

from pipeline.errors import InputError
from pipeline.inference.references import by_frame
from pipeline.io.images import read_exact, read_frames, read_size
from tests.support.linear_light import save_linear

ORIENTATION = 274

STORED = {
    1: lambda upright: upright,
    2: lambda upright: upright[:, ::-1],
    3: lambda upright: upright[::-1, ::-1],
    4: lambda upright: upright[::-1],
    5: lambda upright: upright.swapaxes(0, 1),
    6: np.rot90,
    7: lambda upright: upright[::-1, ::-1].swapaxes(0, 1),
    8: lambda upright: np.rot90(upright, -1),
}
"""EXIF orientation -> the pixels in a file, which viewers turn upright."""

SRGB = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()

SWAPPED = SRGB.replace(b"rXYZ", b"?XYZ").replace(b"gXYZ", b"rXYZ").replace(b"?XYZ", b"gXYZ")
"""A colour profile for images whose red and green channels are exchanged."""


@pytest.fixture
def picture() -> np.ndarray:
    return np.random.default_rng(0).integers(0, 256, (6, 8, 3)).astype(np.uint8)


@pytest.mark.parametrize("orientation", STORED)
@pytest.mark.parametrize("ending", ["png", "tif", "webp"])
def test_photos_are_turned_upright(tmp_path, picture, orientation, ending):
    path, exif = tmp_path / f"a.{ending}", Image.Exif()
    exif[ORIENTATION] = orientation
    Image.fromarray(np.ascontiguousarray(STORED[orientation](picture))).save(path, exif=exif, lossless=True)
    np.testing.assert_array_equal(next(read_frames([path])), picture)
    if ending != "webp":  # refused, as it may change values
        np.testing.assert_array_equal(np.asarray(read_exact(path, ("RGB",), "")), picture)
    assert read_size(path) == (8, 6)


def test_dark_image_with_values_up_to_255(tmp_path, picture):
    """It is a number of type float, but not a fraction."""
    Image.fromarray((picture[..., 0] // 4).astype(np.float32)).save(tmp_path / "a.tif")
    np.testing.assert_array_equal(next(read_frames([tmp_path / "a.tif"]))[..., 0], picture[..., 0] // 4)


def test_damaged_exif_data_is_ignored(tmp_path, picture):
    Image.fromarray(picture).save(tmp_path / "a.png", exif=b"Exif\0\0damaged")
    np.testing.assert_array_equal(next(read_frames([tmp_path / "a.png"])), picture)
    assert read_size(tmp_path / "a.png") == (8, 6)


@pytest.mark.parametrize("bits", [8, 10, 12, 14, 16])
@pytest.mark.parametrize("ending", ["png", "tif"])
def test_grey_with_16_bits_is_scaled_by_the_brightest_frame(tmp_path, picture, bits, ending):
    """The second frame is dark, and must stay so."""
    picture[0, 0] = 255
    frames = [picture[..., :1], picture[..., :1] // 16]
    paths = [tmp_path / f"{t}.{ending}" for t in range(2)]
    for path, frame in zip(paths, frames, strict=True):
        cv2.imwrite(str(path), frame.astype(np.uint16) << (bits - 8))
    for frame, rgb in zip(frames, read_frames(paths), strict=True):
        np.testing.assert_array_equal(rgb, np.broadcast_to(frame, (6, 8, 3)))


@pytest.mark.parametrize("ending", ["png", "tif"])
def test_colours_with_16_bits_keep_their_brightness(tmp_path, picture, ending):
    """A night scene must not become a day, and keeps its key."""
    path, night = tmp_path / f"a.{ending}", picture // 8
    cv2.imwrite(str(path), night[..., ::-1].astype(np.uint16) * 257)
    np.testing.assert_array_equal(next(read_frames([path])), night)


@pytest.mark.parametrize(("black", "white"), [(0, 1), (0, 255), (0, 2.0**20), (-1000, 3000)])
def test_float_images(tmp_path, black, white):
    ramp = np.linspace(0, 1, 256, dtype=np.float32)[None]
    ramp[0, 9] = np.nan
    Image.fromarray(black + ramp * (white - black)).save(tmp_path / "a.tif")
    expected = np.where(np.arange(256) == 9, 0, np.arange(256))
    np.testing.assert_allclose(next(read_frames([tmp_path / "a.tif"]))[0, :, 0], expected, atol=1)


def test_highlights_of_float_images_are_white(tmp_path):
    Image.fromarray(np.array([[0, 0.5, 1.01]], np.float32)).save(tmp_path / "a.tif")
    assert next(read_frames([tmp_path / "a.tif"]))[0, :, 0].tolist() == [0, 128, 255]


@pytest.mark.parametrize("mode", ["RGBA", "LA", "P"])
def test_transparent_pixels_are_black(tmp_path, picture, mode):
    alpha = np.zeros((6, 8), np.uint8)
    alpha[:, 2:4], alpha[:, 4:] = 128, 255
    grey = Image.fromarray(picture[..., 0])
    if mode == "P":
        grey = grey.convert("P")  # each pixel is an index of the palette, which has an opacity for each colour
        grey.save(tmp_path / "a.png", transparency=bytes(range(256)))
        alpha = picture[..., 0]
    else:
        grey.putalpha(Image.fromarray(alpha))
        grey.convert(mode).save(tmp_path / "a.png")
    shown = next(read_frames([tmp_path / "a.png"]))
    np.testing.assert_allclose(shown[..., 1], picture[..., 0] / 255 * alpha, atol=1)


def test_alpha_channel_without_any_visible_pixel_is_ignored(tmp_path, picture):
    """In a recording with visible pixels, such a frame is black."""
    for name, opacity in (("hidden", 0), ("visible", 255)):
        Image.fromarray(np.dstack([picture, np.full((6, 8), opacity, np.uint8)])).save(tmp_path / f"{name}.png")
    hidden, visible = tmp_path / "hidden.png", tmp_path / "visible.png"
    np.testing.assert_array_equal(next(read_frames([hidden])), picture)
    assert not next(read_frames([hidden, visible])).any()


@pytest.mark.parametrize("ending", ["png", "jpg", "tif", "webp"])
@pytest.mark.parametrize("mode", ["RGB", "RGBA"])
def test_colour_profiles_are_applied_to_frames_only(tmp_path, ending, mode):
    path, stored = tmp_path / f"a.{ending}", Image.new("RGB", (16, 16), (60, 200, 40))
    stored.convert("RGB" if ending == "jpg" else mode).save(path, icc_profile=SWAPPED, lossless=True, quality=100)
    np.testing.assert_allclose(next(read_frames([path]))[8, 8], (200, 60, 40), atol=2)
    if ending in ("png", "tif"):
        assert read_exact(path, ("RGB",), "").getpixel((8, 8)) == (60, 200, 40)


@pytest.mark.parametrize("profile", [SRGB, b"damaged", SWAPPED[:300]])
def test_profiles_that_change_nothing(tmp_path, picture, profile):
    Image.fromarray(picture).save(tmp_path / "a.png", icc_profile=profile)
    np.testing.assert_array_equal(next(read_frames([tmp_path / "a.png"])), picture)


def test_a_profile_is_applied_to_all_16_bits(tmp_path):
    dark = np.arange(48, dtype=np.uint8).repeat(3).reshape(6, 8, 3)
    save_linear(tmp_path / "a.png", dark)
    np.testing.assert_allclose(next(read_frames([tmp_path / "a.png"])), dark, atol=1)


def ink_profile() -> bytes:
    """Returns a profile for CMYK in which only black ink has an effect: it lowers the lightness from 100 to 0."""
    identity = bytes(range(256))
    # Lab; the last ink changes fastest
    colours = bytes(value for ink in range(16) for value in (0 if ink % 2 else 255, 128, 128))
    matrix = struct.pack(">9i", *(65536 * (n % 4 == 0) for n in range(9)))
    table = b"mft1" + bytes(4) + bytes([4, 3, 2, 0]) + matrix + 4 * identity + colours + 3 * identity
    header = struct.pack(
        ">I4xI4s4s4s12x4s28x3I48x",
        144 + len(table),
        0x02400000,
        b"prtr",
        b"CMYK",
        b"Lab ",
        b"acsp",
        63190,
        65536,
        54061,
    )
    return header + struct.pack(">I4sII", 1, b"A2B0", 144, len(table)) + table


@pytest.mark.parametrize("ending", ["jpg", "tif"])
def test_cmyk_with_a_profile(tmp_path, ending):
    """Lightness 50 is grey 119 in sRGB."""
    Image.new("CMYK", (16, 16), (200, 0, 90, 128)).save(
        tmp_path / f"a.{ending}", icc_profile=ink_profile(), quality=100
    )
    np.testing.assert_allclose(next(read_frames([tmp_path / f"a.{ending}"]))[8, 8], 119, atol=2)


def test_other_pictures_in_a_file_are_not_pages(tmp_path, picture):
    """Photos may have one for the other eye, and TIFF files previews."""
    image, preview = Image.fromarray(picture), Image.fromarray(picture[::2, ::2])
    image.save(tmp_path / "a.mpo", save_all=True, append_images=[image])
    image.save(tmp_path / "a.tif", save_all=True, append_images=[preview])
    for name in ("a.mpo", "a.tif"):
        assert len(list(read_frames([tmp_path / name]))) == 1


def test_other_kinds_of_colours(tmp_path):
    """Red, green, white and black, each as a square, because JPEG blurs colours."""
    colours = np.array([[[255, 0, 0], [0, 255, 0]], [[255, 255, 255], [0, 0, 0]]], np.uint8)
    picture = colours.repeat(16, 0).repeat(16, 1)
    for mode, name in (("CMYK", "a.jpg"), ("CMYK", "a.tif"), ("YCbCr", "b.jpg"), ("P", "a.png"), ("1", "b.png")):
        Image.fromarray(picture).convert(mode).save(tmp_path / name)
        shown = next(read_frames([tmp_path / name]))[8::16, 8::16]
        wanted = colours[1] if mode == "1" else colours
        np.testing.assert_allclose(shown[1 if mode == "1" else slice(None)], wanted, atol=3, err_msg=name)


def test_huge_image_is_refused_by_its_header(tmp_path, monkeypatch):
    Image.new("L", (50, 30)).save(tmp_path / "a.png")
    monkeypatch.setattr("pipeline.io.images.headers.MOST_PIXELS", 1499)
    with pytest.raises(InputError, match=r"a\.png: has 50x30 pixels, more than 1,499: scale it down"):
        read_size(tmp_path / "a.png")


@pytest.mark.parametrize("name", ["phone.HEIC", "renamed.jpg"])
def test_a_heic_photo_is_named_with_a_way_to_convert_it(tmp_path, name):
    (tmp_path / name).write_bytes(b"\0\0\0\x18ftypheic\0\0\0\0mif1heic")
    with pytest.raises(InputError, match=f"{name}: HEIC photos cannot be read: .* `magick IN.heic OUT.png`"):
        read_size(tmp_path / name)


def test_a_heic_photo_among_references_is_named_unless_it_has_a_copy(tmp_path, capsys):
    Image.new("RGB", (2, 2)).save(tmp_path / "0.png")
    (tmp_path / "0.heic").touch()
    (tmp_path / "5.heic").touch()
    assert [*by_frame(tmp_path).images] == [0]
    assert "left out 5.heic: HEIC photos cannot be read" in capsys.readouterr().err
