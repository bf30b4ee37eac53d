"""Tells the split from the name of a folder or list: train, Training, val2017, valid_images, testannot, test-dev."""

import re
from collections.abc import Iterable

SPLITS = ("", "train", "val", "test")
HELD_OUT = ("val", "test")

FILLER = (
    r"sets?|splits?|lists?|data|dataset|images?|imgs?|frames|videos?|clips|seqs?|sequences|"
    r"labels?|annot\w*|masks?|gt|rgb|challenge|dev"
)
WORD = re.compile(
    rf"(?<![a-z])(?:(?P<train>train(?:ing)?)|(?P<val>val(?:id|idate|idation)?|eval(?:uation)?)|(?P<test>test(?:ing)?))(?=$|[^a-z]|{FILLER})",
    re.IGNORECASE,
)
ONLY_FILLERS = re.compile(rf"(?:{FILLER}|instances|20\d\d|[\W_])*", re.IGNORECASE)
"""What may stand beside the word. Anything else makes an ordinary name, such as test_drive or train_station."""


def most_held_out(splits: Iterable[str]) -> str:
    """Returns test before val before train, so that nothing that is held out is trained on."""
    return max(splits, key=SPLITS.index, default="")


def has_train_and_other(splits: Iterable[str]) -> bool:
    return set(splits) > {"train"}


def splits_of_names(names: Iterable[str]) -> dict[str, str]:
    """Takes the names in one folder, and returns the split of those that have one.

    Other words are allowed beside a training split: day_val beside day_train, and test_hard or dev beside train.
    """
    alike: dict[str, dict[str, str]] = {}  # by what stands around the word
    names = list(names)
    for name in names:
        spaced = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name)
        words = list(WORD.finditer(spaced))
        if len(words) == 1:  # train_val is both
            alike.setdefault(WORD.sub("*", spaced), {})[name] = str(words[0].lastgroup)
    has_train = "train" in alike.get("*", {}).values()
    splits = {name: "val" for name in names if has_train and name.lower() == "dev"}
    for rest, group in alike.items():
        is_pair = has_train_and_other(group.values())
        is_variant = has_train and rest.startswith("*")
        if ONLY_FILLERS.fullmatch(rest) or is_pair or is_variant:
            splits |= group
    return splits
