from tests.support.raw_folder import sequences_by_name
from tests.support.sample_street import source


def test_clips_do_not_depend_on_their_number(tmp_path):
    few, many = sequences_by_name(source(), tmp_path), sequences_by_name(source(train_clips=5, long_frames=9), tmp_path)
    assert list(few) == ["train-0000", "train-0001", "test-0000"]
    assert all(many[name] == sequence for name, sequence in few.items())
    assert {name: sequence.parameters["test_frames"] for name, sequence in many.items() if "train" not in name} == {
        "test-0000": "all",
        "long-0000": "all",
    }
    seeds = [
        sequence.parameters["render"]["seed"]
        for seed in (0, 1)
        for sequence in sequences_by_name(source(seed=seed, long_frames=2), tmp_path).values()
    ]
    assert len(set(seeds)) == len(seeds) == 8


def test_clips_take_turns_with_several_cities(tmp_path):
    found = sequences_by_name(source(city=[5, 8], train_clips=3), tmp_path)
    assert {name: sequence.parameters["render"]["city"] for name, sequence in found.items()} == {
        "train-0000": 5,
        "train-0001": 8,
        "train-0002": 5,
        "test-0000": 5,
    }
