"""Streams of the bundled street, compared with whole videos and with the command."""

import threading
import time

import numpy as np
import pytest
import torch
from PIL import Image

import vid2vid
from pipeline import sample_world
from pipeline.__main__ import main
from pipeline.inference.segments import WorkFolder
from pipeline.io import palettes
from tests.conftest import REPOSITORY

STREET = REPOSITORY / "pretrained/street"


@pytest.fixture(scope="module")
def model():
    return vid2vid.load(STREET)


@pytest.fixture(scope="module")
def maps():
    street = sample_world.render(city=2, seed=7, num_frames=4, width=96, height=48)
    return [{"label": frame.label, "instance": frame.instance} for frame in street]


def test_a_stream_gives_the_frames_of_a_whole_video_and_begins_anew_after_a_reset(model, maps):
    stream = model.stream()
    frames = [stream(one) for one in maps]
    np.testing.assert_array_equal(frames, [*model.generate(maps)])
    stream.reset()
    np.testing.assert_array_equal([stream(one) for one in maps[2:]], [*model.generate(maps[2:])])


def test_a_shot_that_begins_with_tensors_refuses_a_camera_of_another_size(model, maps):
    stream, tensors = model.stream(), {name: torch.from_numpy(x) for name, x in maps[0].items()}
    stream._open_camera = lambda: lambda _: {name: np.tile(x, (2, 2)) for name, x in maps[0].items()}
    stream(tensors)
    stream.reset()
    stream(tensors)
    with pytest.raises(vid2vid.InputError, match="another size than those before"):
        stream({"rgb": np.zeros((96, 192, 3), np.uint8)})


def test_the_caller_may_reuse_its_arrays_and_change_the_frames(model, maps):
    stream, buffers, frames = model.stream(), {name: x.copy() for name, x in maps[0].items()}, []
    for one in maps:
        for name, x in one.items():
            buffers[name][:] = x
        frame = stream(buffers)
        frames.append(frame.copy())
        frame[:] = 0
    np.testing.assert_array_equal(frames, [*model.generate(maps)])


@pytest.mark.parametrize("dtype", [torch.uint8, torch.int64])
def test_tensors_give_a_tensor(model, maps, dtype):
    stream = model.stream()
    tensors = [{name: torch.from_numpy(x.astype(np.int64)) for name, x in one.items()} for one in maps]
    frames = [stream(one | {"label": one["label"].to(dtype)}) for one in tensors]
    np.testing.assert_array_equal(torch.stack(frames), [*model.generate(maps)])


def test_generate_reads_an_iterator_on_demand_in_the_callers_thread(model, maps):
    readers = []

    def simulate():
        for one in maps:
            readers.append(threading.current_thread())
            yield one

    for number, _ in enumerate(model.generate(simulate()), start=1):
        assert readers == [threading.current_thread()] * number
    assert number == len(maps)


def test_labels_of_another_palette_without_instances_give_the_frames_of_the_command(model, project):
    ids = {name: id_ for id_, name in palettes.load("carla").names().items()}
    names = [next(name for name in ids if name.lower().startswith(start)) for start in ("sky", "road", "car")]
    labels = np.full((3, 128, 256), ids[names[0]], np.uint8)
    labels[:, 64:] = ids[names[1]]
    (project / "maps").mkdir()
    for t, label in enumerate(labels):
        label[60:90, 40 + 3 * t : 90 + 3 * t] = ids[names[2]]
        Image.fromarray(label).save(project / f"maps/{t}.png")
    options = "--maps maps --palette carla --frames-per-second 10 --out out.mp4 --lossless frames"
    main(["synthesize", "--model", str(STREET), *options.split()])
    expected = [*vid2vid.read_video("frames")]
    np.testing.assert_array_equal([*map(model.stream(palette="carla"), labels)], expected)


def test_all_void_ids_of_a_palette_give_the_same_frame(model, project):
    (project / "own.yaml").write_text("void: [9, 255]\nclasses: [{id: 0, name: road, colour: [1, 2, 3]}]")
    labels = np.zeros((2, 48, 96), np.uint8)
    labels[0, :20], labels[1, :20] = 9, 255
    np.testing.assert_array_equal(*(model.stream(palette="own.yaml")(label) for label in labels))


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"depth": np.zeros((48, 96))}, r"each frame needs the images label, instance \(optional\), and no others"),
        ({"label": np.zeros((48, 90), int)}, "label of frame 1 is 90x48, but the first frame is 96x48: reset a stream"),
        ({"label": np.full((48, 96), 77)}, "label of frame 1 has the id 77, which is not in the palette"),
        ({"label": torch.full((48, 96), 77).byte(), "instance": torch.zeros(48, 96).int()}, "has the id 77"),
        ({"label": torch.full((48, 96), 0.5)}, "label of frame 1 has the value 0.5, but ids are whole numbers"),
    ],
)
def test_a_wrong_frame_gets_a_sentence_and_the_stream_goes_on(model, maps, change, message):
    stream = model.stream()
    frames = [stream(maps[0])]
    with pytest.raises(vid2vid.InputError, match=message):
        stream(maps[1] | change)
    np.testing.assert_array_equal([*frames, stream(maps[1])], [*model.generate(maps[:2])])


@pytest.mark.parametrize(("device", "message"), [("gpu", "must be cpu, cuda, or cuda:N"), ("cuda:2", "up to cuda:1")])
def test_a_wrong_device_gets_a_sentence(device, message, monkeypatch):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 2)
    with pytest.raises(vid2vid.InputError, match=message):
        vid2vid.load(STREET, device)


def test_a_work_folder_waits_for_the_segment_that_its_thread_prepares(tmp_path):
    prepared = []

    def prepare():
        for number in range(1, 5):
            time.sleep(0.02)
            prepared.append(number)
            yield number

    work = WorkFolder(tmp_path)
    assert next(work.one_ahead(prepare(), "cuda")) == 1
    work.wait()
    finished = [*prepared]
    time.sleep(0.05)
    assert prepared == finished and len(finished) <= 2
