import pytest

from pipeline.preprocessing.clips import groups


@pytest.mark.parametrize(
    ("pattern", "path", "group"),
    [
        ("{group}", "ann/day1/a.mp4", "ann"),
        ("{group}/*", "ann/day1/a.mp4", "ann"),
        ("*/{group}", "ann/day1/a.mp4", "day1"),
        ("{group}/{group}", "ann/day1/a.mp4", "ann/day1"),
        ("{group}_*", "ann_run_fast.mp4", "ann"),
        ("*-{group}.MP4", "2020-08-25-front.mp4", "front"),
        ("{group}", "Zoe\N{COMBINING DIAERESIS}/a.mp4", "Zo\N{LATIN SMALL LETTER E WITH DIAERESIS}"),
        ("*/*/{group}", "ann/a.mp4", "ann/a"),
        ("*_{group}", "walk_ann.MOV", "ann"),
    ],
)
def test_a_pattern_names_the_group(pattern, path, group):
    assert groups.group_of(path, pattern) == group


@pytest.mark.parametrize(
    ("paths", "names"),
    [
        (["vox/mp4/id1/x/1.mp4", "vox/mp4/id1/y/1.mp4", "vox/mp4/id12/x/1.mp4"], ["id1", "id12"]),
        (["clips/a.mp4", "clips/b.mp4"], ["a", "b"]),
    ],
)
def test_the_default_is_the_first_folder_that_tells_videos_apart_or_else_the_file(paths, names):
    assert [*groups.by_group(paths, groups.default_pattern(paths))] == names
