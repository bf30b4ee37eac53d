import hashlib
from pathlib import Path
from zipfile import ZipFile

import numcodecs.blosc
import numpy as np
import pytest
import zarr
from zarr.codecs import BloscCodec
from zarr.storage import MemoryStore, ZipStore

from pipeline.errors import InputError
from pipeline.io import arrays

RANDOM = np.random.default_rng(0)
RGB = RANDOM.integers(0, 256, (7, 6, 5, 3)).astype(np.uint8)
FLOW = RANDOM.normal(0, 9, (7, 6, 5, 2)).astype(np.float16)


@pytest.fixture
def path(tmp_path) -> Path:
    path = tmp_path / "clip.zip"
    arrays.write(path, {"palette": ["a", "b"]}, rgb=RGB, optical_flow_1=FLOW)
    return path


@pytest.mark.parametrize(
    "dtype", ["bool", "uint8", "int8", "uint16", "int32", "int64", "float16", "float32", "float64"]
)
def test_the_metadata_is_what_zarr_writes(tmp_path, dtype):
    attributes, files = {"name": "Straße", "values": [0.5, None], "empty": {}}, {}
    codec = BloscCodec(cname="zstd", clevel=5, shuffle="shuffle" if np.dtype(dtype).itemsize > 1 else "noshuffle")
    group = zarr.create_group(MemoryStore(files), attributes=attributes)
    group.create_array("a", shape=(2, 3, 4), chunks=(1, 3, 4), dtype=dtype, fill_value=0, compressors=[codec])
    arrays.write(tmp_path / "clip.zip", attributes, a=np.zeros((2, 3, 4), dtype))
    with ZipFile(tmp_path / "clip.zip") as written:
        for name, content in files.items():
            assert written.read(name) == content.to_bytes()


def test_written_arrays_can_be_read_by_zarr(path):
    clip, group = arrays.reading(path), zarr.open_group(ZipStore(path, mode="r"), mode="r")
    assert clip.attributes == dict(group.attrs) == {"palette": ["a", "b"]}
    assert clip.names() == sorted(group.array_keys()) == ["optical_flow_1", "rgb"]
    for read in (clip, group):
        np.testing.assert_array_equal(read["rgb"][:], RGB)
        np.testing.assert_array_equal(read["optical_flow_1"][2:5], FLOW[2:5])
        np.testing.assert_array_equal(read["rgb"][-1], RGB[-1])
    np.testing.assert_array_equal(clip["rgb"].take([5, 0, 5]), RGB[[5, 0, 5]])


def test_file_format_has_not_changed(tmp_path):
    """If this fails, raise paths.VERSION and put the new digest here."""
    path = tmp_path / "golden.zip"
    arrays.write(path, {"answer": 42}, label=[np.arange(12, dtype=np.uint8).reshape(3, 4), np.zeros((3, 4), np.uint8)])
    assert (
        hashlib.sha256(path.read_bytes()).hexdigest()
        == "51e284b4cd464ab6f7da9224c6aba9aa8e73fb4d2a5ae6418c62b2788ee07548"
    )


def test_invalid_or_missing_file_raises(tmp_path):
    (tmp_path / "frames.zip").write_bytes(b"not a zip")
    with pytest.raises(InputError, match=r"frames\.zip: is not a readable array file"):
        arrays.reading(tmp_path / "frames.zip")
    with pytest.raises(InputError, match=r"missing\.zip: file not found"):
        arrays.reading(tmp_path / "missing.zip")


def test_damaged_frame_raises(path):
    data = bytearray(path.read_bytes())
    data[data.index(b"rgb/c/0/0/0/0") + 40] ^= 1
    path.write_bytes(data)
    clip = arrays.reading(path)
    with pytest.raises(InputError, match=r"clip\.zip: frame 0 is damaged"):
        clip["rgb"][0]
    np.testing.assert_array_equal(clip["rgb"][1], RGB[1])


def test_short_or_missing_chunk_raises(path, tmp_path):
    short = numcodecs.blosc.compress(bytes(89), b"zstd", 5, numcodecs.blosc.NOSHUFFLE)
    for name, replaced in (("short.zip", short), ("missing.zip", None)):
        with ZipFile(path) as source, ZipFile(tmp_path / name, "w") as target:
            for entry in source.namelist():
                content = replaced if entry == "rgb/c/2/0/0/0" else source.read(entry)
                if content is not None:
                    target.writestr(entry, content)
    with pytest.raises(InputError, match="frame 2 is damaged .89 bytes instead of 90"):
        arrays.reading(tmp_path / "short.zip")["rgb"][:]
    with pytest.raises(InputError, match="frame 2 is damaged"):
        arrays.reading(tmp_path / "missing.zip")["rgb"][:]


@pytest.mark.parametrize(("channels", "dtype"), [(1, "uint8"), (3, "uint8"), (15, "uint8"), (2, "float16")])
def test_large_frames_are_plain_zarr_too(tmp_path, channels, dtype):
    values = RANDOM.integers(0, 256, (2, 181, 183, channels)).astype(dtype)
    arrays.write(tmp_path / "clip.zip", {}, a=values)
    np.testing.assert_array_equal(zarr.open_group(ZipStore(tmp_path / "clip.zip", mode="r"), mode="r")["a"][:], values)
