"""The human preference study of the paper: people see two videos at a time, and choose the one that looks more real.

<out>/page/       the web page and its videos, to send to people
<out>/mturk/      the same question as a task for Amazon Mechanical Turk
<out>/pairs.csv   the method of each video, which people must not see
"""

import shlex
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from random import Random
from string import ascii_lowercase

import pandas as pd
from scipy.stats import binomtest

from pipeline.errors import InputError, format_names
from pipeline.evaluation.report import page
from pipeline.io import outputs, tables, video
from pipeline.io.video import find_videos
from pipeline.io.video.files import VIDEOS

CRF = 12
"""Of the videos on the page. A visible loss would count against their method."""
MTURK_COLUMNS = {"WorkerId": "person", "Input.pair": "pair", "Answer.answer": "answer"}
"""Column in the results of Mechanical Turk -> column in the answers of the page."""


@outputs.clean_up_on_signals()
def make(folders: Sequence[Path], out: Path, seed: int, mturk: str | None) -> None:
    """Writes a study of two methods. `folders`: their videos. `mturk`: where <out>/page will be."""
    outputs.require_new_folder("--out", out)
    for folder in folders:
        if not folder.is_dir():
            raise InputError(f"{folder} is not a folder: name two folders with videos of the same names")
    names = [folder.name for folder in folders]
    methods = names if names[0] != names[1] else [str(folder) for folder in folders]
    videos = {method: find_videos(folder, VIDEOS) for method, folder in zip(methods, folders, strict=True)}
    clips = sorted(set.intersection(*map(set, videos.values())))
    if len(videos) < 2 or not clips:
        raise InputError(f"{folders[0]} and {folders[1]}: need to be two folders with videos of the same names")
    for clip in clips:
        _require_same_length(*(videos[method][clip] for method in methods))
    if single := sorted(str(file) for files in videos.values() for clip, file in files.items() if clip not in clips):
        print(f"left out, because the other folder has no video of that name: {format_names(single)}")
    pairs = random_pairs(clips, methods, seed)
    with outputs.writing_folder(out) as new:
        media = new / "page" / "media"
        media.mkdir(parents=True)
        for pair in pairs.to_dict("records"):
            for side in ("a", "b"):
                _copy_for_browsers(videos[pair[side]][pair["clip"]], media / f"{pair['pair']}.{side}.mp4")
        pairs.map(tables.escape_formula).to_csv(new / "pairs.csv", index=False)
        page.write(
            new / "page",
            "pipeline/commands/study.html.j2",
            {"name": "Study", "pairs": list(pairs["pair"]), "media": "media", "mturk": False},
        )
        if mturk:
            _write_task(new / "mturk", pairs, mturk.rstrip("/"))
    print(
        f"{len(pairs)} pairs. Next: send the folder {out}/page to ten people. "
        "Each opens index.html and sends back a CSV file."
    )
    if mturk:
        print(f"Or upload {out}/page to {mturk}, and use the files in {out}/mturk with 10 workers per task.")
    print(f"Then: vid2vid study read {shlex.quote(f'{out}/pairs.csv')} ANSWERS.csv ...")


def _require_same_length(first: Path, second: Path) -> None:
    one, other = video.properties(first), video.properties(second)
    if one.num_frames != other.num_frames or not one.is_as_fast_as(other):
        raise InputError(
            f"{first} has {one.num_frames} frames of {one}, but {second} has {other.num_frames} of {other}: "
            "give both the same length and frame rate, or people can tell the methods apart"
        )


def _copy_for_browsers(source: Path, copy: Path) -> None:
    """Encodes only the frames, as H.264 that every browser plays. Tags, such as a title, could name the method."""
    video.write_mp4(copy, video.frames(source), video.properties(source).frames_per_second, CRF)


def random_pairs(clips: list[str], methods: list[str], seed: int) -> pd.DataFrame:
    """Returns one row for each clip, in random order: an id, the clip, and the methods that are A and B.

    Each is A in half of the rows.
    """
    random = Random(f"{seed} {methods} {clips}")
    sides = random.sample([methods, methods[::-1]] * ((len(clips) + 1) // 2), len(clips))
    ids = ["".join(random.choices(ascii_lowercase, k=8)) for _ in clips]
    return pd.DataFrame(
        {"pair": ids, "clip": random.sample(clips, len(clips)), "a": [a for a, _ in sides], "b": [b for _, b in sides]}
    )


def _write_task(folder: Path, pairs: pd.DataFrame, address: str) -> None:
    """Writes the layout of a task and the table of tasks.

    Mechanical Turk replaces ${pair} by the column `pair` of the table.
    """
    folder.mkdir()
    pairs[["pair"]].to_csv(folder / "tasks.csv", index=False)
    page.write(
        folder,
        "pipeline/commands/study.html.j2",
        {"name": "Study", "pairs": ["${pair}"], "media": f"{address}/media", "mturk": True},
    )


def show(files: Sequence[Path]) -> None:
    print(read(files).to_string(index=False))


def read(files: Sequence[Path]) -> pd.DataFrame:
    """Returns how often one method was preferred over another.

    `files`: pairs.csv, and the answers of the page or of Mechanical Turk.
    """
    all_tables = [_read_csv(path) for path in files]
    pairs, answers = ([table for table in all_tables if column in table] for column in ("clip", "answer"))
    if not (pairs and answers):
        raise InputError("name the study's pairs.csv and at least one file with answers")
    last = pd.concat(answers).drop_duplicates(["person", "pair"], keep="last")  # a person may send two files
    votes = last.merge(pd.concat(pairs).drop_duplicates(), how="left", on="pair")
    wrong = votes[votes["clip"].isna() | ~votes["answer"].isin(["a", "b"])]
    if len(wrong):
        raise InputError(
            f"{len(wrong)} answers do not belong to this pairs.csv, for example that to pair {wrong['pair'].iloc[0]}"
        )
    return preferences(votes)


def _read_csv(path: Path) -> pd.DataFrame:
    rows = tables.read(path, ("pair", "clip", "a", "b"), ("person", "pair", "answer"), tuple(MTURK_COLUMNS))
    table = pd.DataFrame(rows).rename(columns=MTURK_COLUMNS)
    return table.query("AssignmentStatus != 'Rejected'") if "AssignmentStatus" in table else table


def preferences(votes: pd.DataFrame) -> pd.DataFrame:
    """Returns one row for each two methods, with the Wilson interval.

    `votes` has the methods `a` and `b`, and the `answer`.
    """
    wins = Counter(  # of (winner, loser)
        (vote["a"], vote["b"]) if vote["answer"] == "a" else (vote["b"], vote["a"]) for vote in votes.to_dict("records")
    )
    rows: dict[tuple[str, str], dict[str, str | int]] = {}
    for (preferred, over), won in wins.most_common():  # of two methods, the preferred one comes first
        if (over, preferred) not in rows:
            answers = won + wins[over, preferred]
            low, high = binomtest(won, answers).proportion_ci(method="wilson")
            row = {
                "preferred": preferred,
                "over": over,
                "ratio": f"{won / answers:.2f}",
                "95 % interval": f"{low:.2f} to {high:.2f}",
            }
            rows[preferred, over] = {**row, "answers": answers}
    return pd.DataFrame(rows.values())
