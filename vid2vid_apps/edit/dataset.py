"""The stage `dataset` of an edit. Only a look has training clips."""

from pathlib import Path
from typing import Any

import pandas as pd

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import manifest
from pipeline.preprocessing.dataset.dataset import included_clips, run_split


def run(split: str, clips: Path, p: params.Dataset, context: StageContext, **others: Any) -> None:
    """Writes the table of a split. It is empty if the split has no clips."""
    if not manifest.clips(clips, split):
        pd.DataFrame({"clip": []}).to_parquet(context.out / f"{split}.parquet", index=False)
    elif split == "test":  # the segments of an edit have no files to check
        table = pd.DataFrame(included_clips(clips, split, p.exclude)).assign(start=0)
        table.to_parquet(context.out / f"{split}.parquet", index=False)
    else:
        run_split(split, clips, p=p, context=context, **others)
