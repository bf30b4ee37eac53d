"""Settings of the networks that a training builds."""

from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import Field, JsonValue, model_validator

from pipeline import paths
from pipeline.params.generator_kinds import BUILT_IN, CUSTOM, CUSTOM_REFERENCE, REFERENCE, GeneratorKind
from pipeline.params.section import Few, Many, MayBeEmpty, Section
from pipeline.runtime import user_code

CUSTOM_SETTINGS = ("file", "options", "code", "multiple")
"""The settings of `Generator` that describe a custom generator."""


class Generator(Section):
    """The video generator.
    It has one network for each scale (image size); each refines the result of the one before.
    """

    width: Many = 16
    """Channels of the coarsest scale before the first downsampling. Each finer scale has half as many."""
    downsamplings: Few = 3
    """How many times the network of the coarsest scale halves the size of its features. The others do it once."""
    blocks: Many = 4
    """Residual blocks at the coarsest scale."""
    fine_blocks: Many = 3
    """Residual blocks at each finer scale."""
    scales: Few = 1
    """Number of scales. Each doubles the image size of the one before."""
    past_frames: Few = 2
    """Number of earlier frames that the generator sees."""
    architecture: Literal["slim", "unet", "paper"] = "unet"
    """`unet` has skip connections and learns faster.
    `slim` does almost the same with less than half of the multiplications. `paper` fits published weights."""
    norm: Literal["instance", "batch", "paper"] = "instance"
    """Also for the discriminators. `instance` has no weights. `paper` is NVIDIA's batch norm as it acts on their eight
    GPUs: it has weights, and the generator normalizes each frame alone; for discriminators, see `norm_groups`.
    Unlike `batch`, it works with `checkpointing` and on several GPUs."""
    foreground: bool = False
    """Whether a separate branch of the network generates people of poses, or the classes that the palette marks as
    foreground."""
    warping: bool = True
    """Whether to blend in the previous frame, warped by the predicted optical flow."""
    blend: Literal["foreground_last", "paper"] = "foreground_last"
    """`foreground_last` never warps the foreground, as in NVIDIA's code; `paper` follows the paper's formula."""
    mask: Literal["soft", "binary"] = "soft"
    """Whether the blending mask may take any value in [0, 1], or only 0 and 1."""
    each_alone: bool = False
    """Whether to generate each frame without past frames, as pix2pixHD does. Needs `warping: false`."""
    flow_from_maps: bool = True
    """Whether to compute the optical flow from the maps. The network then predicts only what this flow lacks."""
    computed_motion: bool = False
    """Whether to compute the optical flow and the blending mask instead of learning them, so that invented textures
    move with a street. It is for labelled stills, which have no real motion. It replaces `mask` and
    `flow_from_maps`."""
    residual: bool = False
    """Whether to add half of the network's output to its input, which must be one extra map, in grey or in colours.
    The untrained generator then returns its input, and can change it by up to 64 levels."""
    grey: bool = False
    """Whether the generated frames have no colour."""
    reference: bool = False
    """Whether the model also takes one real frame, and so can generate scenes and people that it was not trained on.
    A U-Net then corrects that frame, warped to the maps: of the settings above, it uses `width`, `downsamplings`,
    `blocks` and `grey`. A custom generator gets it as further channels. Needs `dataset.map_motion`, except for poses
    and face sketches."""
    file: Annotated[str, Field(pattern=r"\.py$")] | None = None
    """A Python file with a custom generator: see docs/guide/custom-code.md. Of the settings above, only `norm`
    and `scales` still apply, to the discriminators and the phases. The baselines of the tables use all."""
    options: Annotated[dict[str, JsonValue], MayBeEmpty] = Field(default={})
    """Keyword arguments of `build` in that file."""
    code: list[str] = Field(default=[])
    """Further files and folders that it needs, such as the modules that it imports.
    An edit of them retrains the model. An export holds them, except git-ignored or linked ones that are not read."""
    multiple: Annotated[int, Field(gt=0, le=1024)] = 1
    """Its input is padded so that height and width are multiples of this number, and its frames are cropped again."""

    @property
    def path(self) -> Path | None:
        return Path(self.file).expanduser() if self.file else None

    @property
    def kind(self) -> GeneratorKind:
        if self.file:
            return CUSTOM_REFERENCE if self.reference else CUSTOM
        return REFERENCE if self.reference else BUILT_IN

    @property
    def warps(self) -> bool:
        return self.warping and self.kind.can_warp

    def built_in(self) -> Generator:
        """Returns the settings without the custom generator."""
        return self.model_copy(update={name: Generator.model_fields[name].default for name in CUSTOM_SETTINGS})

    def own_files(self) -> dict[str, Path]:
        """Returns the file of a custom generator and those of `code`, by their paths from the folder of params.yaml."""
        return ({self.file: self.path} if self.file and self.path else {}) | self.code_files()

    def code_files(self) -> dict[str, Path]:
        files: dict[str, Path] = {}
        for entry in self.code:
            path = Path(entry).expanduser()
            files |= {Path(entry, file.relative_to(path)).as_posix(): file for file in user_code.list_files(path)}
        return files

    def arguments(self) -> dict[str, Any]:
        """Returns the network's arguments."""
        return self.model_dump(exclude={*CUSTOM_SETTINGS, "reference"})

    @model_validator(mode="after")
    def _each_alone_cannot_warp(self) -> Generator:
        if self.each_alone and self.warping:
            raise ValueError("each_alone needs warping: false, because there is no previous frame to warp")
        return self

    @model_validator(mode="after")
    def _custom_settings_fit(self) -> Generator:
        if not self.file and (given := self.model_dump(include=set(CUSTOM_SETTINGS), exclude_defaults=True)):
            raise ValueError(f"{min(given)} is for a custom generator: name its file, or remove that setting")
        for entry in self.code:
            path = Path(entry).expanduser().resolve()
            if Path.cwd().is_relative_to(path) or path in (paths.DATA.resolve(), paths.REPORTS.resolve()):
                raise ValueError(f"code: {entry!r} holds the results of the project: list only the code")
        return self


class ImageGenerator(Section):
    """pix2pixHD's generator: a global generator and, optionally, a local enhancer, which doubles the image size."""

    width: Many = 16
    """Channels of the global generator before the first downsampling."""
    downsamplings: Few = 3
    """How many times the global generator halves the size of its features."""
    blocks: Many = 4
    """Residual blocks of the global generator."""
    local_blocks: Annotated[int, Field(ge=0, le=10_000)] = 0
    """Residual blocks of the local enhancer; 0 = none."""


class Discriminator(Section):
    """A PatchGAN discriminator, which scores overlapping patches of an image."""

    width: Many = 16
    """Channels after the first layer of the finest scale. There are at most 64, so larger values change nothing."""
    layers: Few = 3
    """Number of layers that halve the size."""
    scales: Few = 2
    """Number of image sizes. Each has its own network, and is half as large as the one before."""


class Appearance(Section):
    """An encoder that describes the appearance of each instance by three numbers, so that a model can make different
    videos from the same maps. It is pix2pixHD's, and is trained with the generator."""

    width: Many
    """Channels before the first downsampling."""
    downsamplings: Few


class VideoDiscriminator(Discriminator):
    strides: list[Few] = Field(default=[1, 3])
    """There is one discriminator for each stride.
    It sees three frames with this distance, and the optical flow between them."""


class FaceDiscriminator(Discriminator):
    """Sees a square around the main person's face, which is found by the stored poses."""

    side: Annotated[float, Field(gt=0, le=1)]
    """Side of the square, as a fraction of the frame's height."""
    sees_raw: bool = True
    """Whether it also sees the frames before blending, as the image discriminator does."""
    from_scales: Few = 1
    """It is only used in phases with this many scales or more."""

    def pixels(self, height: int, width: int) -> int:
        """Returns the side of the square in frames of this size."""
        return min(round(self.side * height), width)

    def min_pixels(self) -> int:
        """Returns the smallest useful side: in smaller squares, the last layers would see mostly padding."""
        return int(2 ** (self.layers + self.scales))
