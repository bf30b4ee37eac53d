"""The sources `videos` and `faceforensics`."""

from typing import Annotated, Literal

from pydantic import Field, PositiveFloat

from pipeline.params.own_files import OwnFiles
from pipeline.params.section import Count, CountOrZero, Fraction, FrameRange, Rate, Section


class SequenceLimits(Section):
    """Settings of the sources that the paper's datasets have."""

    max_train: Count | None = None
    max_test: Count | None = None
    """The largest number of sequences in each split; null = all. The hashes of their names decide which are used."""


class VideoFiles(SequenceLimits, OwnFiles):
    """Settings that Videos and FaceForensics share."""

    path: str
    """A folder, or a single video."""
    frames_per_second: Rate | None = None
    """Convert videos to this frame rate; null = use all frames, which requires a constant frame rate."""
    scene_threshold: PositiveFloat | None = 3.0
    """Split videos at cuts.
    3 works for most videos; a higher threshold finds fewer cuts. null = videos have no cuts."""
    splits: str | None = None
    """CSV file in `path` with the columns sequence and split (train, test or none).
    It replaces the settings that begin with `test`."""
    test_frames: CountOrZero | Literal["end"] | None = None
    """Number of frames for testing at the end of all other videos. `end` = a fifth of each.
    null = the first run chooses the split as `vid2vid new` does, and writes it into the entry."""
    sequences: str | None = None
    """CSV file in the project, which `vid2vid new` writes, with the columns sequence and split.
    `train` follows the settings that begin with `test`, `train_only` ignores `test_frames`, `test` is all for testing,
    and `none` is left out. A sequence without a row follows its published split."""
    cut_bars: bool = True
    """Cut off black bars that all frames of a file have. Portraits and cut-out people get them back."""
    skip_fades: bool = True
    """Leave out empty frames, fades from and to them, and title cards."""
    single_pass: bool = False
    """Let the decoder shrink the frames. It is faster, and gives slightly different pixels.
    `vid2vid new` sets it for footage that it does not read whole."""


class Videos(VideoFiles):
    """Any videos."""

    kind: Literal["videos"]
    test_videos: list[str] = []  # noqa: RUF012  # pydantic copies it
    """Files or folders for testing."""
    frame_range: FrameRange | None = None
    """The first and the last frame to use of each video, counted from 0 at `frames_per_second`; null = all."""
    cut_out: bool = False
    """Clips show only the person, in a box that tracks them; results put them before the real background.
    For one video of one shot."""
    real_pixels: bool = False
    """With `cut_out`: SAM 2 tracks the outline, and results are made of real frames of the person, which the model
    holds."""
    mask: str | None = None
    """With `real_pixels`: a mask of the person, with the number of its frame in its name; null = it is found from the
    pose."""


class FaceForensics(VideoFiles):
    """FaceForensics, FaceForensics++ and other videos of talking people. Clips are cropped to a face."""

    kind: Literal["faceforensics"]
    folders: Annotated[list[str], Field(min_length=1)] = ["."]  # noqa: RUF012  # pydantic copies it
    """Folders of original videos in `path`, with their subfolders.
    Of a video that is in several of raw, c23 and c40, the least compressed one is used."""
    test_share: Fraction = 0.0
    """Fraction of the people for testing.
    A person is a group of `group_by`, or else the id in the file's name.
    They are chosen by a hash, so the split does not change when videos are added."""
    face_every: Count = 5
    """Run the face detector on every n-th frame."""
    face_lost: CountOrZero = 1
    """A clip is not used if the detector misses the face in more than this many of the frames on which it runs."""
    face_enlarge: PositiveFloat = 2.5
    """Clips are cropped to a square around the face. Its side is this many times the width of the face."""
    face_follow: PositiveFloat | None = None
    """The square tracks the face, smoothed by a Gaussian of this many frames; null = it does not move."""
    one_crop: bool = False
    """Use only the longest shot of a video, with the same square for all of its clips, as a portrait needs."""
