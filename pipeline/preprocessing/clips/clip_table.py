"""data/<dataset>.clips.csv lists all clips and their splits. It is kept in git, so that changes are visible."""

from fractions import Fraction
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import manifest, tables

if TYPE_CHECKING:
    import pandas as pd  # slow, and `write` does without it

COLUMNS = [
    "clip",
    "split",
    "sequence",
    "first_frame",
    "num_frames",
    "seconds",
    "frames_per_second",
    "width",
    "height",
    "labelled",
]


def write(dataset: str) -> None:
    """Writes the table from the results of the stage `clips`."""
    rows = manifest.read(paths.stage(dataset, "clips"))
    for row in rows:
        row["seconds"] = round(row["num_frames"] / float(Fraction(row["frames_per_second"])), 3)
    measured = [name for name in params.STATISTICS if rows and name in rows[0]]
    manifest.write_table(paths.clip_list(dataset), rows, [*COLUMNS, *measured])


def totals_per_split(rows: list[dict[str, Any]]) -> pd.DataFrame:
    """Returns a table with the number of clips, frames, seconds and labelled frames in each split."""
    import pandas as pd

    clips = pd.DataFrame(rows).astype({"seconds": float})
    clips["sizes"] = clips["width"].astype(str) + "x" + clips["height"].astype(str)
    return clips.groupby("split").agg(
        clips=("clip", "size"),
        frames=("num_frames", "sum"),
        seconds=("seconds", "sum"),
        sizes=("sizes", lambda sizes: ", ".join(sorted(set(sizes)))),
        labelled=("labelled", "sum"),
    )


def describe(dataset: str) -> str:
    """Returns the text that `vid2vid describe` prints."""
    import pandas as pd

    if not paths.clip_list(dataset).is_file():
        raise InputError(f"{paths.clip_list(dataset)} is missing: `vid2vid run {dataset} --stage clips` makes it")
    lines = [
        f"{dataset}, from {paths.clip_list(dataset)}:",
        totals_per_split(manifest.read_table(paths.clip_list(dataset))).to_string(),
    ]
    class_tables = {split: paths.stage(dataset, "dataset") / f"{split}_classes.csv" for split in ("train", "test")}
    if class_tables["train"].is_file():
        shares = pd.DataFrame({split: class_shares(table) for split, table in class_tables.items() if table.is_file()})
        shares = shares[shares.max(axis="columns") > 0].sort_values("train", ascending=False)  # type: ignore[call-overload]
        lines += [
            "",
            "Share of each class in the pixels of the dataset:",
            shares.to_string(na_rep="", float_format="%.4f"),
        ]
    quality = paths.page(dataset, "quality_page") / "index.html"
    if quality.is_file():
        lines += ["", f"Quality of the maps, clip by clip: {quality}"]
    return "\n".join(lines)


def class_shares(class_table: Path) -> pd.Series:
    """Returns the share of each class. Names such as NA or 007 stay as they are."""
    import pandas as pd

    table = pd.read_csv(class_table, dtype={"class": str}, keep_default_na=False)
    return table.set_index("class")["share"].rename(tables.unescape_formula)
