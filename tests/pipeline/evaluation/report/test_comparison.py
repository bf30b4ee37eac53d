"""The tables of `vid2vid compare`, from made-up scores."""

import shutil
import subprocess
from dataclasses import replace

import pandas as pd
import pytest

from pipeline.evaluation.report import comparison
from pipeline.evaluation.report.comparison import ComparedMethod
from pipeline.evaluation.report.score_table import score_rows

NAME = r"[1] 50% a_b & \input{x} #$~^<b>-- λβ ΔΛ≥≤≈×→−₂"


def method(label, psnrs, fvd):
    rows = [{"clip": f"={n}", "method": "vid2vid", "frames": 10, "psnr": psnr} for n, psnr in enumerate(psnrs)]
    test = {"clips": 12, "frames": 120, "given_frames": 0, "fvd_samples": 12, "fvd_warning": "few"}
    scores = {"vid2vid": {"psnr": sum(psnrs) / 12, "fvd": fvd}, "test": test, "clips": rows}
    return ComparedMethod(label, lambda clip: None, scores)


def write(out, num_groups=12):
    methods = [method("mine", [20] * 12, 90), method(NAME, [19] * 12, 80), method("@tie", [19, 21] * 6, 100)]
    groups = {f"={n}": str(n % num_groups) for n in range(12)}
    return " ".join(" ".join(comparison.write(methods, out, clips=[], groups=groups)).split())


def test_means_get_intervals_and_names_stay_text(tmp_path):
    printed = write(out := tmp_path / "out")
    assert "PSNR ↑ 20.00* 19.00 20.00* [-1.00, -1.00] [-0.67, +0.67]† FVD ↓ 90.0 80.0* 100.0 * marks" in printed
    assert "FVD has only 12 samples" in printed
    clips = pd.read_csv(out / "clip_scores.csv")
    assert [*clips["method"].unique()] == ["mine", NAME, "'@tie"] and clips["clip"][0] == "'=0" and len(clips) == 36
    assert r"{[1] 50\% a\_b \& \textbackslash{}input\{x\} \#\$" in (out / "comparison.tex").read_text()
    assert "<b>" not in (out / "index.html").read_text()


def test_the_csv_is_unrounded_and_opens_in_excel(tmp_path):
    methods = [method("a", [20] * 12, 90.1234), method("b", [19] * 12, 1234.56)]
    comparison.write(methods, tmp_path / "out", clips=[], groups={})
    file = tmp_path / "out/comparison.csv"
    assert file.read_bytes().startswith(b"\xef\xbb\xbf")
    table = pd.read_csv(file, index_col=0)
    assert [*table] == ["a", "b", "notes"] and table.loc["FVD ↓", ["a", "b"]].tolist() == [90.1234, 1234.56]
    assert table["notes"].dropna().tolist() == [
        "The test clips or their frames differ, so the scores cannot be compared. "
        "To score models alike, add --on DATASET."
    ]


def test_the_caption_names_unequal_conditions_and_symbols_are_escaped(tmp_path):
    plain, other = (replace(method(f"Δ≥{n}", [20] * 12, 90), scored_with={"evaluate.stride": n}) for n in (1, 2))
    other.scores["test"]["given_frames"] = 12
    comparison.write([plain, other], tmp_path / "out", clips=[], groups={})
    latex = (tmp_path / "out/comparison.tex").read_text().replace(r"$\Delta$$\geq$", "#")
    assert "skipped first frames is 0 for #1, 1 for #2." in latex and "stride is 1 for #1, 2 for #2." in latex


def test_only_equal_clips_and_frames_are_ranked(tmp_path):
    mine, shorter, seen = (method(label, [psnr] * 12, 90) for label, psnr in {"a": 20, "b": 25, "c": 30}.items())
    shorter.scores["clips"][0]["frames"] = 4
    seen.scores["test"]["footage"] = "training footage"

    def printed(name, methods, groups):
        return " ".join(" ".join(comparison.write(methods, tmp_path / name, clips=[], groups=groups)).split())

    assert "*" not in printed("clips", [mine, seen], {}) + printed("frames", [mine, shorter], {"=0": "0"})
    assert "20.00* 30.00" in (text := printed("seen", [mine, seen], {"=0": "0"}))
    assert "c is tested on training footage." in text


def test_baselines_have_the_scores_of_the_report():
    mine = method("mine", [20] * 12, 90)
    mine.scores.update(copy_first_frame={"psnr": 15}, real={})
    assert [(one.label, one.scores[one.key]) for one in mine.baselines()] == [("copy first frame", {"psnr": 15})]
    assert mine.baselines()[0].note == 'The baseline "copy first frame" repeats the first real frame of each test clip.'


def test_a_large_score_does_not_hide_the_difference_of_small_ones():
    (row,) = score_rows([{"warping_error": value} for value in (0.02, 0.000021, 0.000024)], ranked=True)
    assert row.cells == ["0.020000", "0.000021", "0.000024"]


def test_nine_groups_get_no_intervals(tmp_path):
    printed = write(tmp_path / "out", num_groups=9)
    assert "12 clips of 9 groups. Intervals need at least 10" in printed and "-1.00" not in printed


@pytest.mark.skipif(not (shutil.which("pdflatex") and shutil.which("pdftotext")), reason="needs LaTeX and Poppler")
def test_the_latex_compiles(tmp_path):
    write(out := tmp_path / "out")
    paper = r"\documentclass{article}\usepackage{booktabs}\begin{document}\input{comparison}\end{document}"
    subprocess.run(["pdflatex", "-halt-on-error", "-jobname", "paper", paper], cwd=out, check=True)
    text = subprocess.check_output(["pdftotext", "paper.pdf", "-"], cwd=out, text=True)
    assert all(part in text for part in ("[1] 50%", r"& \input{x} #$", "<b>--", "+0.67]"))


def test_a_column_that_is_not_ranked_is_never_the_best():
    (row,) = score_rows([{"psnr": 20.0}, {"psnr": 40.0}, {"psnr": 30.0}], ranked=True, unranked=[1])
    assert row.best == [2]
