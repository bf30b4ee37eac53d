"""The sources `videos` and `faceforensics`."""

from typing import Annotated, Literal

from pydantic import Field, PositiveFloat

from pipeline.params.own_files import OwnFiles
from pipeline.params.section import Count, CountOrZero, Fraction, FrameRange, Rate


class VideoFiles(OwnFiles):
    """Settings that Videos and FaceForensics share."""

    path: str
    """A folder, or a single video."""
    frames_per_second: Rate | None
    """Convert videos to this frame rate; null = use all frames, which requires a constant frame rate."""
    scene_threshold: PositiveFloat | None
    """Split videos at cuts.
    3 works for most videos; a higher threshold finds fewer cuts. null = videos have no cuts."""
    splits: str | None
    """CSV file in `path` with the columns sequence and split (train, test or none).
    It replaces the settings that begin with `test`."""
    test_frames: CountOrZero
    """Number of frames for testing at the end of all other videos."""
    sequences: str | None = None
    """CSV file in the project, which `vid2vid new` writes, with the columns sequence and split.
    `train` follows the settings that begin with `test`, `train_only` ignores `test_frames`, `test` is all for testing,
    and `none` is left out. A sequence without a row follows its published split."""
    accurate_colours: bool = False
    """Round accurately when frames are converted to RGB. false = videos are read 1 to 2 levels too dark."""
    ignore_flashes: bool = False
    """Do not take a flash for a cut, nor the next image of an animation that holds each for several frames."""
    cut_bars: bool = False
    """Cut off black bars that all frames of a file have."""
    restore_bars: bool = False
    """Put the bars that were cut off back around a cut-out person, and around the whole frame of a portrait."""
    skip_fades: bool = False
    """Leave out empty frames, fades from and to them, and title cards."""
    cut_at_gaps: bool = False
    """A gap of more than half a second in the timestamps ends a shot. false = repeated frames fill it."""
    skip_controls: bool = False
    """Guess in each run which videos are maps, such as X_depth.mp4 or pose/X.mp4 beside X.mp4, and leave them out, with
    those that a table names. `footage` and `maps` replace it."""
    caption_tables: bool = False
    """Also read captions from metadata.csv, .jsonl and .json, and from prompt.txt with videos.txt."""
    single_pass: bool = False
    """Find cuts, bars and fades in one pass, and let the decoder shrink the frames. It is faster,
    and gives slightly different pixels. `vid2vid new` sets it for footage that it does not read whole."""


class Videos(VideoFiles):
    """Any videos."""

    kind: Literal["videos"]
    test_videos: list[str]
    """Files or folders for testing."""
    frame_range: FrameRange | None = None
    """The first and the last frame to use of each video, counted from 0 at `frames_per_second`; null = all."""
    cut_out: bool = False
    """Clips show only the person, in a box that tracks them; results put them before the real background.
    For one video of one shot."""
    real_pixels: bool = False
    """With `cut_out`: SAM 2 tracks the outline, and results are made of real frames of the person, which the model
    holds."""
    same_person: bool = False
    """With `cut_out`: recognize one person by their clothes, and look only at the frames of the clips. They may fill an
    upright image, or reach beyond it. false = take the nearest person in every frame of the video."""
    mask: str | None = None
    """With `real_pixels`: a mask of the person, with the number of its frame in its name; null = it is found from the
    pose."""


class FaceForensics(VideoFiles):
    """FaceForensics, FaceForensics++ and other videos of talking people. Clips are cropped to a face."""

    kind: Literal["faceforensics"]
    folders: Annotated[list[str], Field(min_length=1)]
    """Folders of original videos in `path`, with their subfolders.
    Use only one of raw, c23 and c40: they have the same videos."""
    test_share: Fraction
    """Fraction of the people for testing.
    A person is a group of `group_by`, or else the id in the file's name.
    They are chosen by a hash, so the split does not change when videos are added."""
    face_every: Count
    """Run the face detector on every n-th frame."""
    face_lost: CountOrZero
    """A clip is not used if the detector misses the face in more than this many of the frames on which it runs."""
    face_enlarge: PositiveFloat
    """Clips are cropped to a square around the face. Its side is this many times the width of the face."""
    face_follow: PositiveFloat | None
    """The square tracks the face, smoothed by a Gaussian of this many frames; null = it does not move."""
    one_crop: bool = False
    """Use only the longest shot of a video, with the same square for all of its clips, as a portrait needs."""
