"""clips -> captions: a model describes a few frames of each clip."""

import re
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays, captions
from pipeline.io.tables import as_one_line
from pipeline.preprocessing import backends

FOOTAGE = r"(?:the|this|these) (?:video clip|video|clip|footage|image|frame|picture|photo)s?(?: frames)?"
VERBS = r"(?:show|depict|feature|capture|showcase|display|present|portray)s?|(?:is|are) (?:of|about)"
PREAMBLE = re.compile(rf"(?:^|(?<=[.!?] ))(?:in {FOOTAGE}(?:,? we (?:can )?see|,)|{FOOTAGE} (?:{VERBS}):?) (.)", re.I)
"""Matches beginnings such as `The video shows`, and the next letter. Real prompts do not begin like that."""

NO_ABBREVIATION = r"(?<!\b[A-Z])(?<!\b[A-Z][a-z])"  # such as U.S. and St.
WHOLE_SENTENCES = re.compile(rf""".*(?:(?<!\.)(?:[.!?]$|{NO_ABBREVIATION}[.!?]["”')]?(?= |$))|[。！？])""")
WHOLE_CLAUSES = re.compile(r".*(?=, (?:while|with|which|\w+ing)\b)")
CUT_OFF = "..."


def run_clip(clips: Path, p: params.Captions, context: StageContext) -> None:
    """Writes caption.txt."""
    describe = backends.load(p, clips=clips, device=context.device)
    frames = arrays.reading(clips / "frames.zip")["rgb"]
    count = min(p.frames, len(frames))
    times = [(2 * n + 1) * len(frames) // (2 * count) for n in range(count)]  # the middles of equal parts
    caption = tidy(describe(np.stack([frames[t] for t in times])))
    (context.out / captions.OF_CLIP).write_text(f"{caption}\n", encoding="utf-8")


def tidy(answer: str) -> str:
    """Returns the answer of a model on one line, without preambles, and without an unfinished end."""
    text = PREAMBLE.sub(lambda preamble: preamble[1].upper(), as_one_line(answer))
    if sentences := WHOLE_SENTENCES.match(text.removesuffix(CUT_OFF)):
        return sentences[0]
    if not text.endswith(CUT_OFF):
        return text
    clauses = WHOLE_CLAUSES.match(text)
    return f"{clauses[0]}." if clauses else ""
