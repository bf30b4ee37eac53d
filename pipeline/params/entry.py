"""A dataset's settings: the sections of entry_fields.py, which have passed entry_checks.py."""

from pydantic import model_validator

from pipeline.params.entry_checks import find_problems
from pipeline.params.entry_fields import EntryFields


class Entry(EntryFields):
    """`datasets.NAME` in params.yaml. Settings that it does not have come from the defaults at the top of the file."""

    @model_validator(mode="after")
    def _sections_fit_together(self) -> "Entry":
        if problems := list(find_problems(self)):
            raise ValueError(problems[0])
        return self
