"""The stage `captions`, from `new --caption` to the exports, with a backend that counts its frames."""

import base64
import json
from pathlib import Path

import cv2
import numpy as np
import pytest
from starlette.applications import Starlette
from starlette.responses import JSONResponse
from starlette.routing import Route

import vid2vid
from flows.driver import dry_run
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan, runner
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.trial import command
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.params.captions import SMOLVLM2
from pipeline.params.file import load
from pipeline.preprocessing import backends
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.trainer_folders import write

pytestmark = pytest.mark.slow

OPTIONS = "--task edges --for diffusion --size 96x48 --clip-frames 9"
BACKEND = """
def build(model: str):
    return lambda rgb: f"The video shows {len(rgb)} frames.\\nAnd then"
"""
OWN = {"backend": "count.py", "options": {"model": "v1"}}


def run(**settings):
    """Runs all stages up to `dataset`. Returns how many results each has computed, if any."""
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"x": {"captions": settings}}})
    raw_scan.scan("x")
    targets = with_upstream([Target("dataset", "x")], load(paths.PARAMS))
    summaries = [runner.run(*target) for target in targets]
    assert not any(summary.failed for summary in summaries)
    return {summary.stage: summary.computed for summary in summaries if summary.computed}


def captions():
    clips = vid2vid.open_dataset("x").clips
    return {row.sequence: (row.caption, row.caption_model) for row in clips.itertuples()}


@pytest.fixture
def two_videos():
    write("a.mp4", "b.mp4")
    Path("raw/a.txt").write_text("Mine.")
    Path("count.py").write_text(BACKEND)


def test_new_counts_the_clips_without_a_caption(two_videos, capsys):
    assert new(OPTIONS).captions.backend is None
    assert "none for 1 clip: add --caption" in capsys.readouterr().out
    main(["new", "raw", "--name", "y", "--caption", *OPTIONS.split()])
    assert load(paths.PARAMS).entry("y").captions.options == {"weights": SMOLVLM2}
    assert "for 1 clip without one, by HuggingFaceTB/SmolVLM2-500M-Video-Instruct\n" in capsys.readouterr().out
    with pytest.raises(SystemExit, match="--caption only works with"):
        main(["new", "raw", "--name", "z", "--caption", "--task", "edit"])


def test_only_missing_captions_are_computed_and_nothing_else(two_videos, capsys):
    new(OPTIONS)
    run()
    keys = manifest.keys(paths.stage("x", "dataset"))
    main(["export-dataset", "x", "without", "--for", "diffusion"])
    assert "no caption for b: " in (printed := capsys.readouterr().out) and "backend: transformers" in printed

    assert run(**OWN) == {"captions": 1}
    assert captions() == {"a": ("Mine.", ""), "b": ("3 frames.", "count.py v1")}
    change_params(paths.PARAMS, {"datasets": {"x": {"captions": {"prefix": "ohwx,"}}}})
    (outdated,) = [step for step in dry_run([Target("dataset", "x")]) if step.is_outdated]
    assert outdated.causes == ['captions.prefix is ohwx, (was "")'] and not outdated.missing
    with pytest.raises(SystemExit, match="data/x/dataset is out of date, because captions.prefix is ohwx"):
        main(["export-dataset", "x", "early", "--for", "diffusion"])
    assert run() == {}
    main(["export-dataset", "x", "out", "--for", "diffusion"])
    assert "1 of 2 captions are by count.py v1" in (printed := capsys.readouterr().out) and "warning" not in printed
    rows = map(json.loads, Path("out/train/metadata.jsonl").read_text().splitlines())
    expected = [("ohwx, Mine.", ""), ("ohwx, 3 frames.", "count.py v1")]
    assert [(row["prompt"], row["caption_model"]) for row in rows] == expected
    main(["export-dataset", "x", "exact", "--videos"])
    assert [
        (row["caption"], row["caption_model"]) for row in manifest.read_table(Path("exact/metadata.csv"))
    ] == expected

    Path("raw/a.txt").unlink()
    assert run(corrections={"b_000000": "ohwx, a\nbird"}) == {"captions": 1}
    assert captions() == {"a": ("ohwx, 3 frames.", "count.py v1"), "b": ("ohwx, a bird", "")}
    assert run(backend=None) == {} and captions() == {"a": ("", ""), "b": ("ohwx, a bird", "")}
    assert manifest.keys(paths.stage("x", "dataset")) == keys
    assert not any(step.is_outdated for step in dry_run([Target("dataset", "x")]))
    change_params(paths.PARAMS, {"datasets": {"x": {"captions": {"corrections": {"b_000000": "a fish"}}}}})
    assert [step.target.stage for step in dry_run([Target("dataset", "x")]) if step.is_outdated] == ["captions"]

    write("c.mp4")
    assert run(**OWN) == {"clips": 1, "edges": 1, "captions": 1, "dataset": 1}
    with pytest.raises(InputError, match="remove d_00000, which is not a clip; did you mean"):
        run(corrections={"d_00000": "text"})


def test_an_answer_without_a_whole_sentence_gets_a_warning(two_videos, capsys):
    new(OPTIONS)
    Path("count.py").write_text("def build(model: str): return lambda rgb: 'A dog runs along the...'")
    run(**OWN)
    assert captions()["b"] == ("", "") and "no whole sentence for b_000000" in capsys.readouterr().err


def test_a_trial_counts_clips_and_shows_a_caption(two_videos):
    write("c.mp4", times=[*range(9), *range(9, 0, -1)])
    new(OPTIONS)
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"x": {"captions": OWN}}})
    findings = command.run("x", ["captions"])
    estimate = findings.results[-1].estimate
    assert estimate.unit == "clip" and "A caption: 3 frames." in findings.lines()
    assert estimate.total_seconds >= 3 * estimate.cost.seconds  # b has one clip, and c has two


def test_the_back_end_of_the_guide_sends_the_frames_to_a_server(serve, monkeypatch):
    async def answer(request):
        *images, prompt = (await request.json())["messages"][0]["content"]
        jpeg = base64.b64decode(images[0]["image_url"]["url"].removeprefix("data:image/jpeg;base64,"))
        colour = ("blue", "green", "red")[cv2.imdecode(np.frombuffer(jpeg, np.uint8), cv2.IMREAD_COLOR)[0, 0].argmax()]
        return JSONResponse({"choices": [{"message": {"content": f"{prompt['text']} {len(images)} {colour}"}}]})

    address = serve(Starlette(routes=[Route("/v1/chat/completions", answer, methods=["POST"])]))
    monkeypatch.setenv("OPENAI_BASE_URL", f"{address}/v1")
    Path("server.py").write_text((REPOSITORY / "examples/backends/server.py").read_text())
    describe = backends.load(params.Captions(backend="server.py", options={"model": "m", "prompt": "Say:"}))
    assert describe(np.full((2, 16, 16, 3), (255, 0, 0), np.uint8)) == "Say: 2 red"
