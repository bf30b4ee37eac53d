"""A new dataset, between the first look at its footage and the planning of its clips."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from pipeline import params, paths
from pipeline.params.file import load, merge
from pipeline.params.sources import has_stills, is_sampled
from pipeline.params.training import RefinerTraining
from pipeline.preprocessing.clips import groups
from pipeline.preprocessing.clips.planning import FEWEST, Planned
from pipeline.preprocessing.clips.sources import Footage, SourceSequence
from pipeline.project import machine, recipes
from pipeline.project.choices import ALL_FRAMES, Choices
from pipeline.project.clip_length import (
    STILL_FRAMES,
    choose_clips_and_test_frames,
    choose_training_clips,
    with_stride_for_limit,
)
from pipeline.project.estimates import bytes_of_test_frame
from pipeline.project.frame_limit import frames_read
from pipeline.project.recipes import Budget, Sections, Tag
from pipeline.project.resolution import Resolution
from pipeline.project.scored_footage import MAX_BYTES, MAX_SHARE, ScoredAmount


@dataclass
class Draft:
    """A new data set, before its clips are planned."""

    name: str
    source: params.Videos | params.Frames | params.FaceForensics
    sequences: dict[str, SourceSequence]
    footage: dict[str, Footage]
    size: tuple[int, int]
    """The usual width and height of the footage."""
    budget: Budget
    tags: set[Tag]
    """They select the overlays of recipes.yaml."""
    sections: Sections
    """The settings that depend on the footage. They override the recipe."""
    left_out: dict[str, str]
    """What is wrong with each sequence that is not in `footage`."""
    sizes: dict[str, tuple[int, int]]
    """The width and height of each sequence."""
    tested: set[str]
    """The sequences that are all for testing. If there are none, the end of each sequence is."""
    choices: Choices
    captioned: set[str]
    """The sequences for which the user has captions."""
    resolution: Resolution
    results: str = ""
    """What the summary says about the results of an application."""

    @property
    def training_footage(self) -> dict[str, Footage]:
        return {name: footage for name, footage in self.footage.items() if name not in self.tested}

    @property
    def is_application(self) -> bool:
        return "application" in self.tags

    @property
    def uses_gpus(self) -> bool:
        return self.budget.name == "gpu" or bool(self.choices.gpus)

    def change(self, **sections: dict[str, Any]) -> None:
        self.sections = merge(self.sections, sections)

    def settings(self) -> Sections:
        """Returns the recipe, with the settings that depend on the footage."""
        settings = merge(recipes.settings_for(self.tags), self.sections)
        if refiner := settings["train"].get("refiner"):
            refiner["crop"] = min(refiner["crop"], *self.resolution.size)
            # `dvc exp run -S` only changes settings that are listed
            settings["train"]["refiner"] = RefinerTraining(**refiner).model_dump()
        if self.uses_gpus and not self.is_application:
            machine.round_up_batches(settings["train"], self.choices.gpus or machine.training_gpus())
        return settings

    def frame_limit(self) -> int:
        """Returns about how many frames are trained on."""
        if self.choices.max_frames or self.choices.keeps_all:
            return self.choices.max_frames or ALL_FRAMES
        if not self.budget.follows_training or self.is_application:
            return self.budget.train_frames
        defaults = load(paths.PARAMS).default_section(params.Train).model_dump()
        return frames_read(params.Train.model_validate(merge(defaults, self.settings()["train"])))

    def clips(self, *, is_plain: bool = False) -> tuple[params.Clips, int]:
        """Returns the settings of the clips, and `source.test_frames`. `is_plain`: they are not for an application."""
        defaults, length = load(paths.PARAMS).default_section(params.Clips), self.choices.clip_frames
        budget = replace(self.budget, train_frames=self.frame_limit())
        if self.choices.keeps_all:
            frames = length or choose_training_clips(self.training_footage, budget, defaults).frames
            clips = defaults.model_copy(update={"frames": frames, "stride": None, "keep_rest": True})
            return with_stride_for_limit(clips, self.training_footage, 0, budget.train_frames), 0
        defaults = defaults.model_copy(update={"spread": is_plain and not has_stills(self.source)})
        amount = self._scored_amount(is_plain=is_plain)
        if not self.tested:
            return self._clips_and_test_ends(defaults, budget, amount)
        if has_stills(self.source):
            clips = defaults.model_copy(update={"frames": length or STILL_FRAMES, "stride": None})
        else:
            clips = choose_training_clips(self.training_footage, budget, defaults, length)
        limit = self._held_out(amount)[1] if amount else self._limit_of_tested()
        if limit and clips.spread and not amount:
            limit = max(limit, clips.frames)
        return clips.model_copy(update={"max_test_frames": limit}), 0

    def _clips_and_test_ends(
        self, defaults: params.Clips, budget: Budget, amount: ScoredAmount | None
    ) -> tuple[params.Clips, int]:
        """Does the same as `clips`, if the end of each sequence is for testing."""
        if amount:
            share = budget.test_share if amount.frames in (None, ALL_FRAMES) else 0.5
            budget = replace(budget, test_frames=amount.at_ends(len(self.footage)), test_share=share)
        clips, test_frames = choose_clips_and_test_frames(self.footage, budget, defaults, self.choices.clip_frames)
        if amount and is_sampled(self.source):
            lengths = [footage.num_frames for footage in self.footage.values()]
            test_frames = max(test_frames, amount.at_unequal_ends(lengths, budget.test_share))
        limit = None if amount else self._test_frame_limit(len(self.footage))
        is_long = limit and test_frames > limit
        return clips.model_copy(update={"max_test_frames": limit if is_long else None}), test_frames

    def unscored(self) -> list[str]:
        """Returns the held-out sequences that the test set has no room for."""
        amount = self._scored_amount(is_plain=not self.is_application)
        return self._held_out(amount)[0] if amount and self.tested else []

    def unscored_ends(self, planned: Mapping[str, Planned]) -> set[str]:
        """Returns the sequences whose ends the test set has no room for."""
        amount = self._scored_amount(is_plain=not self.is_application)
        if not amount or self.tested:
            return set()
        names, _ = self._in_turns(planned)
        lengths = [sum(len(clip) for split, clip in planned[name] if split == "test") for name in names]
        return set(names[amount.count_ends(lengths) :])

    def _scored_amount(self, *, is_plain: bool) -> ScoredAmount | None:
        """Returns None if the fixed limits of the budget apply. On GPUs, a published test split has none."""
        if self.choices.keeps_all or has_stills(self.source):
            return None
        if self.choices.test_frames:
            return ScoredAmount(self.choices.test_frames)
        if not (self.budget.for_fvd and is_plain) or (self.tested and not self.source.test_groups):
            return None
        settings = self.settings()
        flow = load(paths.PARAMS).default_section(params.OpticalFlow).model_copy(update=settings.get("optical_flow"))
        frame_bytes = bytes_of_test_frame(self.resolution.pixels, len(settings.get("extra_maps", ())), flow)
        num_frames = sum(footage.num_frames for footage in self.footage.values())
        return ScoredAmount(None, min(MAX_BYTES / frame_bytes, MAX_SHARE * num_frames))

    def _held_out(self, amount: ScoredAmount) -> tuple[list[str], int | None]:
        """Returns the held-out sequences that are not scored, and `clips.max_test_frames`."""
        if amount.frames == ALL_FRAMES:
            return [], None
        names, num_groups = self._in_turns(self.tested)
        count, each = amount.of_held_out([self.footage[name].num_frames for name in names], num_groups)
        return names[count:], each

    def _in_turns(self, names: Iterable[str]) -> tuple[list[str], int]:
        """Orders sequences so that their groups take turns. Also returns the number of groups."""
        name_of = {self.sequences[name].listed_as: name for name in names}
        members = groups.by_group(name_of, self.source.group_by or groups.default_pattern(name_of))
        return [name_of[path] for path in groups.take_turns(members)], len(members)

    def _limit_of_tested(self) -> int | None:
        """Returns `clips.max_test_frames` for sequences that are all for testing."""
        limit = self._test_frame_limit(len(self.tested))
        if self.source.test_groups:  # videos that are added later need the limit, too
            return min(limit or ALL_FRAMES, self.budget.test_frames // len(self.tested))
        if self.budget.name == "quick":
            limit = min(limit or self.budget.test_frames, self.budget.test_frames)
        return limit if limit and any(self.footage[name].num_frames > limit for name in self.tested) else None

    def _test_frame_limit(self, num_sequences: int) -> int | None:
        """Returns how many frames of each sequence may be scored. Small frames without a refiner have no limit."""
        if not (self.budget.test_pixels and ("refiner" in self.tags or self.resolution.coarse_side)):
            return None
        return max(FEWEST, self.budget.test_pixels // (self.resolution.pixels * num_sequences))
