"""Checks the file that a user names for a new video or animation."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import av
from PIL import Image

from pipeline.errors import InputError
from pipeline.io import git_ignore, outputs
from pipeline.io.video.encoding import EDITED, GENERATED

ANIMATIONS = (".gif", ".webp")
ANIMATION_TAGS = {
    "comment": EDITED.encode(),
    "xmp": f'<x:xmpmeta xmlns:x="adobe:ns:meta/" x:xmptk="{EDITED}"/>'.encode(),
}
"""Options of Pillow that mark a GIF and a WebP file as written by vid2vid."""


def require_writable(option: str, out: Path, endings: tuple[str, ...], inputs: Iterable[Path]) -> None:
    """Raises InputError if `out` has another ending, is in no folder, or would replace an input or a foreign file.

    Otherwise, it makes git ignore `out`.
    """
    if out.is_dir() or not out.parent.is_dir():
        raise InputError(f"{option}: {out} must be a file in an existing folder")
    if out.suffix.lower() not in endings:
        raise InputError(f"{option}: {out} must end in {' or '.join(endings)}")
    outputs.require_unread(option, [out], inputs)
    outputs.require_outside_stages(out)
    if out.exists() and out.stat().st_size and not _is_own(out):
        raise InputError(f"{option}: {out} would be replaced, but vid2vid has not written it: choose another name")
    git_ignore.exclude([out])


def _is_own(file: Path) -> bool:
    """Programs that convert a video may keep its comment, but they add their name as the encoder."""
    with suppress(OSError, av.FFmpegError):
        if file.suffix.lower() in ANIMATIONS:
            with Image.open(file) as image:
                return any(image.info.get(name) == value for name, value in ANIMATION_TAGS.items())
        with av.open(str(file.absolute())) as container:
            return container.metadata.get("comment") in (GENERATED, EDITED) and "encoder" not in container.metadata
    return False
