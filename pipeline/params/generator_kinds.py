"""The kinds of generator: how each is built, its objective, and the settings that it supports."""

from dataclasses import dataclass, replace


@dataclass(frozen=True)
class GeneratorKind:
    network: str
    """The name of its class, which saved models store."""
    unsupported: dict[str, str]
    """The error message for each of `entry_checks.optional_features` that it refuses. It supports all others.

    `e` is the dataset's entry. A test checks the keys.
    """
    runs_user_code: bool = False
    """Whether the user's file builds the network. Its method `loss`, if it has one, replaces our objective."""
    method: str = "vid2vid"
    """Its name in the tables."""
    takes_reference: bool = False
    can_warp: bool = False
    """Whether it can blend in its previous frame, warped by optical flow."""
    can_be_played: bool = False
    """Whether the report suggests `vid2vid play`."""


_WITHOUT_OWN_LOSS = {
    "train.accumulate": "{feature} is for a custom generator with its own loss: raise train.batch_size instead"
}
_WITH_USER_CODE = {
    "application": "train.generator.file does not work with the {e.application} application: "
    "use `vid2vid new --generator`",
    **dict.fromkeys(
        ("train.refiner", "train.appearance", "train.initial_weights"),
        "{feature} does not work with train.generator.file: set it to null",
    ),
    "synthesize.first_frame": "{feature} must be itself with train.generator.file, which takes no past frames",
}
_CONFLICT = "does not work with train.generator.reference: turn one of them off"
_WITH_REFERENCE = {
    "no map_motion": "train.generator.reference needs the motion of the maps: set dataset.map_motion to true",
    **dict.fromkeys(
        (
            *("train.appearance", "train.initial_weights", "train.generator.scales above 1"),
            *("train.generator.residual", "train.augmentation.add_things", "train.augmentation.drop_edges"),
            *("train.refiner.coarse_side null", "train.start_from_nothing below 1"),
        ),
        "{feature} " + _CONFLICT,
    ),
    "synthesize.first_frame": "{feature} {e.synthesize.first_frame} " + _CONFLICT,
}

BUILT_IN = GeneratorKind("VideoGenerator", _WITHOUT_OWN_LOSS, can_warp=True, can_be_played=True)
REFERENCE = GeneratorKind("ReferenceGenerator", _WITHOUT_OWN_LOSS | _WITH_REFERENCE, takes_reference=True)
CUSTOM = GeneratorKind("CustomGenerator", _WITH_USER_CODE, runs_user_code=True, method="custom")
_ONLY_WITH_REFERENCE = {feature: text for feature, text in _WITH_REFERENCE.items() if feature not in _WITH_USER_CODE}
CUSTOM_REFERENCE = replace(CUSTOM, unsupported=_WITH_USER_CODE | _ONLY_WITH_REFERENCE, takes_reference=True)
