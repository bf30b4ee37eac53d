"""Fills in what an entry of params.yaml leaves out, apart from the defaults at the top of that file."""

from typing import Any

from pipeline.params.entry_fields import SECTION_NAMES, SHARED_SECTIONS


def edit_training(plain_steps: int, sharp_steps: int) -> dict[str, Any]:
    """Crops of single frames. In the last steps, a discriminator sharpens painted strokes."""
    return {
        "generator": {"width": 24, "blocks": 2, "warping": False, "flow_from_maps": False},
        "earlier_phases": [{"steps": plain_steps, "decay_from": 0.9, "discriminators": False}] if sharp_steps else [],
        **{"steps": sharp_steps or plain_steps, "discriminators": bool(sharp_steps)},
        # with features, each step would compute them
        "discriminators_see": "features" if sharp_steps else "maps_and_frames",
        **{"window_frames": 1, "sequence_frames": 1, "batch_size": 4, "learning_rate": 0.003, "optimizer": "muon"},
        "video_discriminator": {"strides": []},
        "weights": {"perceptual": 5.0 if sharp_steps else 0.0, "image_gan": 0.1},
        **{"save_every": 100, "preview_every": 250, "checkpoints": {"keep": 0}},
    }


EDIT_CROP, QUICK_EDIT_SIDE = 128, 960
QUICK_EDIT_TRAINING = edit_training(1200, 0)


def completed(name: str, own: dict[str, Any], top: dict[str, Any]) -> dict[str, Any]:
    """Returns the entry `own` with every section that DVC looks up. `top` is the content of the whole file.

    The entry gets optical flow, the maps whose sections it has, and labels if its source has a palette.
    """
    own = {section: {} if value is None and section in SECTION_NAMES else value for section, value in own.items()}
    absent: dict[str, Any] = {section: {} for section in SHARED_SECTIONS}
    optional = ("instances",) if _value(own, "source", "palette") else ("segmentation", "instances")
    absent |= {section: {"backend": None} for section in optional if section not in own}
    if _value(own, "source", "kind") == "edit" and "optical_flow" not in own:
        absent |= _quick_edit({side: _value(own, "clips", side) for side in ("width", "height")})
    if _value(own, "source", "kind") == "cityscapes" and not own.keys() >= absent.keys():
        absent["segmentation_model"] = {"label_every": 1}  # only the 20th frame of a snippet has labels
    absent["segmentation"]["weights_from"] = _value(top, "segmentation", "weights_from") or name
    return dict(_filled(own, absent))


def _quick_edit(size: dict[str, Any]) -> dict[str, Any]:
    """Returns the sections of `vid2vid new --task edit --quick`. `size`: the width and height that the entry has."""
    given = [side for side in size.values() if isinstance(side, int)]
    clips = dict.fromkeys(size, max(given, default=QUICK_EDIT_SIDE))  # an edit uses only the longer side
    crop = [min([EDIT_CROP, *given])] * 2
    train = QUICK_EDIT_TRAINING | {"augmentation": {"crop": crop}}
    return {"clips": clips, "optical_flow": {"backend": None}, "train": train}


def _value(sections: dict[str, Any], section: str, name: str) -> Any:
    """Returns a setting that has not been checked yet, or None."""
    return sections[section].get(name) if isinstance(sections.get(section), dict) else None


def _filled(own: Any, absent: Any) -> Any:
    if not (isinstance(own, dict) and isinstance(absent, dict)):
        return own
    return own | {name: _filled(own[name], value) if name in own else value for name, value in absent.items()}
