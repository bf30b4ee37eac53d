"""clips -> captions: a model describes a few frames of each clip."""

import re
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.extraction import backends
from pipeline.io import arrays, captions
from pipeline.io.tables import as_one_line

FOOTAGE = r"(?:the|this|these) (?:video clip|video|clip|footage|image|frame|picture|photo)s?(?: frames)?"
VERBS = r"(?:show|depict|feature|capture|showcase|display|present|portray)s?|(?:is|are) (?:of|about)"
PREAMBLE = re.compile(rf"^(?:in {FOOTAGE},? (?:we (?:can )?see )?|{FOOTAGE} (?:{VERBS}):? )", re.IGNORECASE)
"""Matches beginnings such as `The video shows`. They are in no prompt that a trained model gets."""

WHOLE_SENTENCES = re.compile(r""".*(?:(?<!\.)[.!?]["”')]?(?= |$)|[。！？])""")
CUT_OFF = "..."


def run_clip(clips: Path, out: Path, p: params.Captions, device: str) -> None:
    """Writes caption.txt."""
    describe = backends.load(p, clips=clips, device=device)
    frames = arrays.reading(clips / "frames.zip")["rgb"]
    count = min(p.frames, len(frames))
    times = [(2 * n + 1) * len(frames) // (2 * count) for n in range(count)]  # the middles of equal parts
    caption = tidy(describe(np.stack([frames[t] for t in times])))
    (out / captions.OF_CLIP).write_text(f"{caption}\n", encoding="utf-8")


def tidy(answer: str) -> str:
    """Returns the answer of a model on one line, without its preamble, and without an unfinished last sentence.

    If its only sentence is cut off, that ends at its last comma.
    """
    text = as_one_line(answer)
    if preamble := PREAMBLE.match(text):
        text = text[preamble.end() :]
        text = text[:1].upper() + text[1:]
    if sentences := WHOLE_SENTENCES.match(text.removesuffix(CUT_OFF)):
        return sentences[0]
    if text.endswith(CUT_OFF):
        clauses, comma, _ = text.rpartition(", ")
        return f"{clauses}." if comma else ""
    return text
