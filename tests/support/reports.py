"""Writes and parses HTML reports."""

import json
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote

from pipeline import params
from pipeline.context import StageContext
from pipeline.evaluation.report import report
from pipeline.params.metrics import METRICS, OPTIONAL
from tests.support.mapped_clips import TRAINING
from tests.support.synthesized_clips import SynthesizedClips

READ = ("clips", "dataset", "train", "synthesize", "evaluate")
SCORES = {"vid2vid": 0.25, "copy_first_frame": 0.75, "real": None}
TEST = {
    "clips": 2,
    "frames": 12,
    "video_fid_network": "HED",
    "video_fid_windows": 8,
    **{f"{key}_size": "64x32" for key in OPTIONAL},
    **{f"{key}_samples": 12 for key in OPTIONAL},
}


class Page(HTMLParser):
    """The files that a page refers to, and its text."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.files: set[str] = set()
        self._text: list[str] = []
        self.feed(text)

    def handle_starttag(self, tag, attrs):
        self.files |= {
            unquote(value)
            for name, value in attrs
            if name in ("src", "href", "poster") and not value.startswith("data:")
        }

    def handle_data(self, data):
        self._text.append(data)

    def words(self) -> str:
        return " ".join(" ".join(self._text).split())


def write_report(clips: SynthesizedClips, name: str = "stripes", num_clips: int = 2) -> Path:
    scores = {method: {metric.key: value for metric in METRICS} for method, value in SCORES.items()}
    (clips.folder("evaluate") / "metrics.json").write_text(json.dumps({**scores, "test": TEST}))
    report.run(
        **clips.folders(*READ),
        maps=clips.maps(),
        p=params.Report(clips=num_clips, crf=30),
        training=TRAINING,
        dataset_name=name,
        context=StageContext(clips.folder("report"), made_by={"key": "feed" * 16}),
    )
    return clips.folder("report")
