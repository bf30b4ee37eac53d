"""The model card of an exported edit."""

from pathlib import Path

from pipeline import paths
from pipeline.commands.model_card import licence_id
from pipeline.errors import InputError
from pipeline.io import outputs
from vid2vid_apps.edit.stored_segments import marked_footage


def write(dataset: str, folder: Path, licence: str | None) -> None:
    """Writes a README.md with the licence, if there is one. An edit has no maps or scores to show."""
    clips = paths.stage(dataset, "clips")
    marked = marked_footage(clips) if clips.is_dir() else None
    if marked and (hiding := [thing.name for thing in marked.things if thing.settings.hides_footage]):
        raise InputError(
            f"an export of {dataset} would show what {hiding[0]} hides, because it has thumbnails of the footage and "
            "its keyframes: share the result"
        )
    about = (
        "An edit, made with vid2vid. It holds frames of the footage. "
        "Apply it with `vid2vid synthesize --model FOLDER --video VIDEO`."
    )
    if licence:
        with outputs.replacing(folder / "README.md") as card:
            card.write_text(
                f"---\nlicense: {licence_id(licence)}\n---\n\n# {dataset}\n\n{about}\n\nLicence: {licence}\n",
                encoding="utf-8",
            )
    print("The export holds the keyframes and any masks, so whoever gets it can see these original frames.")
