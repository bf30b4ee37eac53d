"""Settings of a tiny rendered street."""

from pipeline import params


def source(**changes: int | list[int]) -> params.SampleStreet:
    values = {"city": 2, "seed": 1, "width": 48, "height": 24, "strides": [1], "frames_per_second": 15}
    values |= {"train_clips": 2, "train_frames": 3, "test_clips": 1, "test_frames": 2, "long_frames": 0}
    return params.SampleStreet.model_validate({"kind": "sample_street", **values, **changes})
