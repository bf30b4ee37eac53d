from pipeline import params
from tests.pipeline.clips.sources.raw_folder import items


def source(**changes: int | list[int]) -> params.SampleStreet:
    values = {"city": 2, "seed": 1, "width": 48, "height": 24, "strides": [1], "frames_per_second": 15}
    values |= {"train_clips": 2, "train_frames": 3, "test_clips": 1, "test_frames": 2, "long_frames": 0}
    return params.SampleStreet.model_validate({"kind": "sample_street", **values, **changes})


def test_clips_do_not_depend_on_their_number(tmp_path):
    few, many = items(source(), tmp_path), items(source(train_clips=5, long_frames=9), tmp_path)
    assert list(few) == ["train-0000", "train-0001", "test-0000"]
    assert all(many[name] == item for name, item in few.items())
    assert {name: item.parameters["test_frames"] for name, item in many.items() if "train" not in name} == {
        "test-0000": "all",
        "long-0000": "all",
    }
    seeds = [
        item.parameters["render"]["seed"]
        for seed in (0, 1)
        for item in items(source(seed=seed, long_frames=2), tmp_path).values()
    ]
    assert len(set(seeds)) == len(seeds) == 8


def test_clips_take_turns_with_several_cities(tmp_path):
    found = items(source(city=[5, 8], train_clips=3), tmp_path)
    assert {name: item.parameters["render"]["city"] for name, item in found.items()} == {
        "train-0000": 5,
        "train-0001": 8,
        "train-0002": 5,
        "test-0000": 5,
    }
