"""What the page writes, without a browser."""

import time
from functools import partial
from pathlib import Path

import numpy as np
import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.io.images.pixels import encode_png
from pipeline.params import yaml_file
from pipeline.project import edit_params
from tests.conftest import IN_PROCESS, change_params
from tests.support.edit_results import result
from tests.support.scene import painted, save
from tests.support.square import EMPTY
from vid2vid_apps.edit.page import command as edit_page
from vid2vid_apps.edit.page import drawing
from vid2vid_apps.edit.page.files import Files
from vid2vid_apps.edit.page.jobs import Jobs, Priority
from vid2vid_apps.edit.paint.decal import Region
from vid2vid_apps.edit.paint.tracks import follow_outwards, follow_regions
from vid2vid_apps.edit.survey import stored_survey
from vid2vid_apps.shared.shots import Shot


@pytest.fixture
def files(project):
    video.write_mp4(Path("My Shot.mp4"), EMPTY, "25/1", 4)
    name = edit_page.find_or_add("My Shot.mp4")
    return Files(name, video.Video("My Shot.mp4"), partial(edit_page._set_source, name))


def test_a_video_keeps_its_data_set(files):
    assert files.dataset == edit_page.find_or_add("My Shot.mp4") == edit_page.find_or_add("my-shot") == "my-shot"
    with pytest.raises(InputError, match="neither a video nor a dataset of this project; did you mean my-shot"):
        edit_page.find_or_add("my-shoot")


def test_undo_keeps_a_copy_of_what_another_program_has_saved_since(files):
    file = files.new_file(files.keyframes_folder, 3)
    with files.changing() as step:
        step.files[file], step.settings["places"] = b"draft", [{"key": 3, "at": [1, 2], "frames": None}]
    file.write_bytes(b"an hour of work")
    files.undo()
    assert not file.exists() and files.source().places == []
    assert [copy.read_bytes() for copy in files.keyframes_folder.glob(".replaced/*.png")] == [b"an hour of work"]
    files.redo()
    assert file.read_bytes() == b"an hour of work" and files.source().places[0].at == [1, 2]


@pytest.mark.parametrize(
    "source",
    [
        " {kind: edit}  # mine\n",
        " {things: {old: blur}, kind: edit}  # mine\n",
        "\n    kind: edit  # mine\n",
        "\n    things:\n      old:\n        do: blur\n    # mine\n    kind: edit\n",
        "\r\n    kind: edit\r\n    things: {}  # mine\r\n",
    ],
)
def test_one_setting_changes_and_the_comments_around_it_stay(project, source):
    things = {"Zoë: 1": {"do": "colour", "colour": "#2060ff"}}
    paths.PARAMS.write_text(f"shot:\n  source:{source}  clips: 1\n")
    with edit_params.editing() as content:
        edit_params.put(content, ["shot", "source", "things"], things)
    changed = paths.PARAMS.read_text()
    assert (
        yaml_file.values(changed, Path()) == {"shot": {"source": {"kind": "edit", "things": things}, "clips": 1}}
        and "# mine" in changed
    )


@pytest.mark.slow
def test_strokes_over_a_keyframe_reach_the_result_and_the_model_in_their_frames(project):
    name = edit_page.find_or_add(str(save(Path("shot"), EMPTY[:5])))
    save(paths.keyframes(name), {2: painted(EMPTY[2])})
    strokes = drawing.in_colour(drawing.line([(90.0, 40.0), (130.0, 40.0)], 8.0, (160, 96)), "#00ff00")
    (paths.keyframes(name) / "frame_0002.strokes.png").write_bytes(encode_png(strokes))
    limit = {"key": 2, "at": [90, 40], "frames": [1, 4], "strokes": True}
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {name: {"source": {"places": [limit]}}}})
    made = result()
    np.testing.assert_allclose(
        [made[4, 40, 88], made[4, 33, 88], made[0, 40, 96]], [(0, 255, 0), (230, 20, 20), (230, 20, 20)], atol=12
    )
    main(["export", name, "model"])
    np.testing.assert_array_equal(list(vid2vid.load("model").translate(Path("shot"))), made)


@pytest.mark.slow
def test_paint_is_followed_outwards_to_the_track_of_the_pipeline():
    shot, edited = Shot(range(8), lambda span: EMPTY[span.start : span.stop]), painted(EMPTY[2])
    region = Region("paint", 2, EMPTY[2], EMPTY[2], edited, (edited != EMPTY[2]).any(axis=-1) * np.uint8(255))
    steps = list(follow_outwards(region, shot))
    assert [frames for frames, _ in steps[:2]] == [range(1, 4), range(6)]
    assert all(len(track["mesh"]) == len(frames) for frames, track in steps)
    np.testing.assert_equal(steps[-1][1], follow_regions([region], shot)[region.name])


def test_only_work_that_is_no_longer_wanted_is_cancelled():
    def endless(job):
        while True:
            job.wait_for_turn()
            time.sleep(0.001)

    jobs = Jobs()
    kept, outdated = (jobs.want(keyframe, keyframe, Priority.PAINT, endless) for keyframe in ("logo", "old stroke"))
    jobs.cancel_others()
    assert jobs.want("logo", "logo", Priority.PAINT, endless) is kept
    jobs.cancel_others()
    while outdated.is_running:
        time.sleep(0.001)
    assert kept.is_running and outdated.problem == "cancelled"
    jobs.stop()


@pytest.mark.slow
def test_stored_cuts_follow_links_that_are_sorted_into_subfolders(project):
    files = sorted(save(Path("cache"), EMPTY).iterdir())
    for name, folders in (("flat", "aaaaaaaa"), ("sorted", "aaaaabbb")):
        for file, folder in zip(files, folders, strict=True):
            Path(name, folder).mkdir(parents=True, exist_ok=True)
            Path(name, folder, file.name).symlink_to(file.absolute())
    shots = [stored_survey(vid2vid.read_video(name), 3.0).shots for name in ("flat", "sorted")]
    assert shots == [[range(8)], [range(5), range(5, 8)]]
