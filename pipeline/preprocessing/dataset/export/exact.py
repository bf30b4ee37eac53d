"""The layouts without `--for`: folders of images, or videos. Their maps have the stored values."""

from fractions import Fraction
from functools import partial
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML

from pipeline import params
from pipeline.io import manifest, palettes
from pipeline.io.video import lossless
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.params import earlier
from pipeline.preprocessing.clips.sources import paired
from pipeline.preprocessing.dataset.export.clips import Export, ExportClip

TABLE, PALETTE = "metadata.csv", "palette.yaml"
COLUMNS = ["clip", "split", "sequence", "first_frame", "num_frames", "frames_per_second", "width", "height"]

SHORT_CLIP = 10
"""The default training needs clips of this many frames."""


def write(export: Export, train: params.Train, *, videos: bool) -> list[str]:
    out, folder, first = export.out, export.folder, export.clips[0]
    files = export.map_clips(partial(_write_videos if videos else _write_images, out))
    has_captions = any(clip.row["caption"] for clip in export.clips)
    columns = [*COLUMNS, "caption", "caption_model"] if has_captions else COLUMNS
    table = [{name: clip.row[name] for name in columns} | own for clip, own in zip(export.clips, files, strict=True)]
    manifest.write_table(out / TABLE, table, list(table[0]), escape=False)
    if palette := first.maps.kind.palette:
        palettes.save(palette, out / PALETTE)
    if not videos:
        YAML().dump(_settings_to_read_back(train, first), out / paired.SETTINGS)
    read_back = (
        ""
        if videos or first.row["split"] == "test"
        else f" To read it back: vid2vid new {folder} --like paired --name NAME"
    )
    return [
        f"{export.summary()}: {', '.join(files[0])}. {folder / TABLE} lists them.{read_back}",
        *(export.caption_notes() if has_captions or videos else ()),
    ]


def _has_only_people(clip: ExportClip) -> bool:
    """Returns whether the clip has faces or poses, but no labels.

    NVIDIA's layout has the frames of such clips in `img`, and those with labels in `B`.
    """
    names = clip.views().keys()
    return "label" not in names and not names.isdisjoint({"landmarks", "keypoints", "iuv"})


def _write_images(out: Path, clip: ExportClip) -> dict[str, str]:
    frames = clip.write_files(out, "rgb", suffix="img" if _has_only_people(clip) else "B")
    return {"frames": frames, **{name: clip.write_files(out, name) for name in clip.views() if name != "rgb"}}


def _write_videos(out: Path, clip: ExportClip) -> dict[str, str]:
    files = clip.write_videos(out, clip.read("rgb"))
    for name in (name for name in clip.views() if name in ("label", "instance")):  # several classes can have one colour
        folder = f"{name}_ids"
        files[folder] = f"{folder}/{clip.name}.mkv"
        (out / folder).mkdir(exist_ok=True)
        lossless.write(out / files[folder], clip.read(name), clip.rate)
    return files


def _settings_to_read_back(train: params.Train, clip: ExportClip) -> dict[str, dict[str, Any]]:
    """Returns what the entry `paired` of the catalog must change to read the images back.

    Edges are found again in the frames.
    """
    first, files, palette = clip.row, clip.maps.files(), clip.maps.kind.palette
    # The settings that the files were made with: params.yaml may have changed since.
    stored = earlier.without_removed({stage: file.attributes["parameters"]["p"] for stage, file in files.items()})
    palette_setting = None
    if palette:
        palette_setting = palette.name if palettes.is_built_in(palette) else PALETTE
    settings: dict[str, dict[str, Any]] = {
        "source": {
            "palette": palette_setting,
            "frames_per_second": float(Fraction(first["frames_per_second"])),
            **({"no_instance": 0, "instances_linked": True} if "instances" in files else {}),
        },
        "clips": {
            "width": first["width"],
            "height": first["height"],
            "crop": None,
            "frames": first["num_frames"],
            "stride": None,
        },
        **{stage: {"backend": "given" if stage in files else None} for stage in ("segmentation", "instances")},
        **{stage: stored[stage] for stage in ("edges", "pose") if stage in files},
    }
    for kind in clip.maps.kind:
        if isinstance(kind, ExtraMapCondition):
            use = {"input": kind.input, "range": [kind.low, kind.high], "inverse": kind.inverse}
            if kind.reverse:
                use["meaning"] = "relative_distance"
            settings.setdefault("extra_maps", {})[kind.name] = {"backend": "given", **use}
    if _has_only_people(clip) and "landmarks" in clip.views():  # they are smoothed already
        options = {"irises": True} if "irises" in files["edges"] else {}
        settings["edges"] |= {"backend": "face_sketch_given", "options": options, "smooth": 0.0}
    if _has_only_people(clip) and "pose" in files:
        settings["pose"] |= {"backend": "given", "options": {}}
    if first["num_frames"] < SHORT_CLIP:
        settings["train"] = {"window_frames": min(train.window_frames, 4), "video_discriminator": {"strides": []}}
    return settings
