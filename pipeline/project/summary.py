"""Prints what `vid2vid new --task` has chosen."""

from collections.abc import Mapping
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.checks.disk_space import free_bytes
from pipeline.errors import format_names, with_unit
from pipeline.io import captions
from pipeline.io.palettes import class_lists
from pipeline.params.clips import MOST_ENLARGED, has_similar_shape
from pipeline.params.extra_maps import INPUT
from pipeline.params.file import load
from pipeline.params.sources import is_sampled
from pipeline.preprocessing.clips.planning import Planned
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project import selection_summary
from pipeline.project.draft import Draft
from pipeline.project.estimates import expected_bytes, expected_caption_time, expected_time, is_worth_a_trial
from pipeline.project.raw_data import sequence_table
from pipeline.project.selection_summary import Lines
from pipeline.runtime import log

MUCH_LOST = 1 / 3
"""A crop that loses more than this share of the picture gets a warning."""

MEANINGS = {
    "distance": "larger values are farther, and 0 is unknown",
    "disparity": "larger values are nearer",
    "relative_distance": "larger values are farther, and 0 is near",
    "mask": "a few values mark areas",
    "picture": "the values are shown as they are",
}


def show(
    draft: Draft, footage: Mapping[str, Footage], planned: Mapping[str, Planned], left_out: Mapping[str, str]
) -> None:
    """Prints the summary of a new dataset that is in params.yaml.

    All mappings are by the name of a sequence. `footage`: the usable ones. `planned`: the clips of those that are used.
    `left_out`: what is wrong with the others.
    """
    all_params, name = load(paths.PARAMS), draft.name
    entry = all_params.entry(name)
    clips = [clip for own in planned.values() for clip in own]
    without_caption = sum(len(planned[name]) for name in planned.keys() - draft.captioned)
    listed = [sequence.listed_as for sequence in draft.sequences.values()]
    lines = [
        *_footage_lines(entry, footage),
        *selection_summary.group_lines(entry, listed, is_guessed=not draft.choices.groups.pattern),
        *_label_lines(name, entry),
        *_edge_lines(entry),
        *_extra_map_lines(entry),
        *_clip_lines(entry, planned),
        *selection_summary.scoring_lines(entry, clips, draft),
        *selection_summary.unseen_lines(
            entry, holds_out_videos=bool(draft.tested) and not draft.choices.keeps_all, num_videos=len(footage)
        ),
        *selection_summary.share_lines(entry, footage, planned),
        *selection_summary.filter_lines(entry),
        *selection_summary.people_lines(entry, footage),
        *_size_lines(entry, {name: draft.sizes[name] for name in planned}),
        *_caption_lines(entry, without_caption, all_params.machine),
    ]
    if draft.results:
        lines.append(("results", draft.results))
    if draft.choices.generator and draft.resolution.coarse_side:
        lines.append(("results", f"{entry.clips.width}x{entry.clips.height}, from your generator, without a refiner"))
        lines.append(("", "it trains on whole frames: to save time and memory, set train.augmentation.crop"))
    elif entry.has_keypoint_reference and (crop := entry.train.augmentation.crop):
        size = f"{entry.clips.width}x{entry.clips.height}"
        lines.append(("results", f"{size}; the generator learns crops of {crop[0]}x{crop[1]}, without a refiner"))
    lines += _refiner_lines(entry)
    if not entry.clips.keep_rest:
        if draft.budget.name == "cpu":  # as on the login node of a cluster
            lines.append(("recipe", "for a CPU, because this machine has no usable GPU; --gpus N writes one for GPUs"))
        lines += _cost_lines(name, entry, clips, all_params.machine)
    elif not draft.choices.max_frames:
        lines += _coverage_lines(footage, planned)
    if left_out:
        lines.append(
            ("left out", f"{len(left_out)} of {len(left_out) + len(footage)} sequences, as clips.max_left_out allows:")
        )
        lines += [("", left_out[sequence]) for sequence in sorted(left_out)]
    log.say(f"{paths.PARAMS} has {name} now:")
    for heading, text in lines:
        log.say(f"  {heading:10}{text}")


def _cost_lines(name: str, entry: params.Entry, clips: Planned, machine: params.Machine) -> Lines:
    num_frames = sum(len(frames) for _, frames in clips)
    yield "time", expected_time(entry, num_frames, machine)
    if entry.train.generator.file:
        yield (
            "",
            f"that is for the built-in generator; `vid2vid run {name} --trial` measures yours",
        )
    elif is_worth_a_trial(entry, num_frames, machine):
        yield "", f"`vid2vid run {name} --trial` rehearses the run in minutes, and measures it"
    if entry.application:
        return
    needed = expected_bytes(entry, num_frames, sum(len(frames) for split, frames in clips if split == "test"))
    yield "disk", f"about {needed / 1e9:.1f} GB"
    if needed > (free := free_bytes(paths.store())):
        yield (
            "warning",
            f"the drive has only {free / 1e9:.1f} GB free: free some, or lower --max-frames or --resolution",
        )


def _footage_lines(entry: params.Entry, footage: Mapping[str, Footage]) -> Lines:
    source = entry.source
    rate = ""
    if isinstance(source, params.Frames | params.VideoFiles) and source.frames_per_second:
        rate = f", {source.frames_per_second:g} frames per second"
    frames = sum(sequence.num_frames for sequence in footage.values())
    if is_sampled(source):
        yield "footage", f"about {frames} frames{rate}"
        yield "", "the run looks for cuts, bars, fades and damage, which may change the numbers below"
    elif isinstance(source, params.Frames) and source.stills:
        yield "footage", "labelled stills: each becomes a clip with a simulated camera move"
        yield "", f"at most {source.stills.max_train:,} are trained on: see source.stills.max_train"
        yield "", f"real videos: {format_names(source.stills.videos) or 'none, so the test motion is simulated, too'}"
    else:
        yield "footage", f"{frames} frames, {sum(len(sequence.shots) for sequence in footage.values())} cuts{rate}"
    if isinstance(source, params.Frames | params.VideoFiles) and source.sequences:
        for n, line in enumerate(sequence_table.describe(source.sequences)):
            yield "sequences" if n == 0 else "", line


def _refiner_lines(entry: params.Entry) -> Lines:
    refiner, p = entry.train.refiner, entry.clips
    if not refiner:
        return
    size = f"{p.width}x{p.height}"
    if refiner.input_scale:
        scale = refiner.input_scale
        size = "the size of the input" if scale == 1 else f"{scale:g} times the input's size"
    yield "results", size
    if refiner.coarse_side:
        width, height = (round(side * refiner.coarse_side / min(p.width, p.height)) for side in (p.width, p.height))
        yield "", f"a generator learns whole frames at {width}x{height}, and a refiner adds the detail"
    else:
        yield "", "the input matches the target at low resolution, so it is the base frame, and only a refiner trains"


def _edge_lines(entry: params.Entry) -> Lines:
    if not entry.segmentation.backend or entry.application or entry.clips.keep_rest:
        return
    if entry.edges.backend:
        yield "edges", "the model also sees those of the real frames; for labels alone, add --no-edges"
    else:
        yield "edges", "none: the model sees labels alone; --edges adds those of the real frames"


def _label_lines(name: str, entry: params.Entry) -> Lines:
    source = entry.source
    if isinstance(source, params.Frames) and source.labels:
        yield "folders", f"frames in {source.frames}, labels in {source.labels}"
        yield "labels", _describe_classes(str(source.palette))
        if source.labels_cover == "some" and not source.stills:
            yield "", "some frames have none: a model learns from the others, and labels these"
        if source.packing and not source.packing.is_plain:
            yield "packing", _describe_packing(source.packing)
        if params.has_objects(source) and entry.instances.backend != "given" and not source.stills:
            yield "objects", "found as regions of their class, because only some frames have their numbers"
    elif pretrained := entry.segmentation_model.pretrained_weights:
        yield "labels", f"the classes of {pretrained.partition('@')[0]} that occur"
    elif entry.segmentation.weights_from != name:
        yield (
            "labels",
            f"from the segmentation model of {entry.segmentation.weights_from}; --weights-from {name} finds new ones",
        )
    elif entry.segmentation.backend:
        yield "labels", f"predicted from the footage; `vid2vid label {name}` names and corrects them"


def _extra_map_lines(entry: params.Entry) -> Lines:
    for name, p in entry.extra_maps.items():
        if name == INPUT:
            continue  # the table of files shows it
        origin = "the files beside the footage" if p.backend == "given" else p.options["weights"].partition("@")[0]
        unseen = "" if p.input else f"; the model sees it if you set extra_maps.{name}.input to true"
        yield "map", f"{name}, from {origin}{unseen}"
        if p.meaning:
            yield "", f"extra_maps.{name}.meaning is {p.meaning}: {MEANINGS[p.meaning]}"
        if p.meaning == "picture" and not p.input and not entry.clips.keep_rest:
            yield "", "to learn from this map alone, use --task pairs"
        if p.stretch:
            yield "", f"extra_maps.{name}.stretch is true: each clip's control video goes from black to white"


def _caption_lines(entry: params.Entry, missing: int, machine: params.Machine) -> Lines:
    """Describes where captions come from. `missing`: the number of clips without a caption."""
    clips = with_unit(missing, "clip")
    if entry.captions.backend:
        yield "captions", f"for {clips} without one, by {entry.captions.model_name.partition('@')[0]}"
        if missing:
            yield "", expected_caption_time(missing, machine)
    elif missing and entry.clips.keep_rest:
        yield "captions", f"none for {clips}: add --caption, or {captions.HOW_TO_ADD}"


def _describe_classes(palette: str) -> str:
    if Path(palette).parent != paths.DATA:
        return f"ids of the palette {palette}"
    names = [class_.name + (" (a thing)" if class_.thing else "") for class_ in class_lists.load(palette).classes]
    return f"{format_names(names, most=8)}; you can change them in {palette}"


def _describe_packing(packing: params.Packing) -> str:
    if packing.classes == "mask":
        return "0 is the background, and each other value an object"
    if packing.divisor:
        return f"class * {packing.divisor} + the number of the object"
    objects = f", objects in {' and '.join(packing.objects)}" if packing.objects else ""
    return f"classes in {packing.classes}{objects}"


def _clip_lines(entry: params.Entry, planned: Mapping[str, Planned]) -> Lines:
    assert isinstance(entry.source, params.Frames | params.VideoFiles)
    clips = [clip for own in planned.values() for clip in own]
    p, count = entry.clips, sum(split == "train" for split, _ in clips)
    about = "about " if p.fit_to_shots else ""
    yield "training", f"{about}{with_unit(count, 'clip')} of {p.frames} frames, at {p.width}x{p.height}"
    if p.storage == "video":
        yield "", "stored as video, and test clips without loss: see --storage"
    if p.keep_rest and p.max_repeated is not None:
        yield "", "fewer if some are frozen: see clips.max_repeated"
    if entry.source.test_frames:
        num_tested = sum(any(split == "test" for split, _ in own) for own in planned.values())
        of_each = " of each sequence" if len(planned) > 1 else ""
        if num_tested < len(planned):
            of_each = f" of {num_tested} of the {len(planned)} sequences"
        yield "testing", f"{about}the last {entry.source.test_frames} frames{of_each}"
        held_out = entry.source.test_frames if isinstance(entry.source.test_frames, int) else 0
        if p.max_test_frames and (scored := max(p.max_test_frames, p.frames)) < held_out:
            yield "", f"only the first {scored} of them are scored: to score all, remove clips.max_test_frames"
    elif count == len(clips):
        yield "testing", "none: only scores need it, see source.test_frames"
    else:
        limit = ""
        if p.max_test_frames:
            most = p.max_test_frames if p.spread else max(p.max_test_frames, p.frames)
            which = f"up to {most} from any part" if p.spread else f"only the first {most}"
            limit = f": {which} of each sequence, as clips.max_test_frames says"
        yield "testing", f"{about}{sum(len(frames) for split, frames in clips if split == 'test')} frames{limit}"


def _coverage_lines(footage: Mapping[str, Footage], planned: Mapping[str, Planned]) -> Lines:
    used = {name: len({t for _, frames in clips for t in frames}) for name, clips in planned.items()}
    if twice := sum(len(frames) for clips in planned.values() for _, frames in clips) - sum(used.values()):
        yield "overlap", f"{twice} frames are in two clips, so that the end of each shot is kept: see clips.keep_rest"
    if lost := {
        name: sequence.num_frames - used[name] for name, sequence in footage.items() if sequence.num_frames > used[name]
    }:
        yield "too short", f"{sum(lost.values())} frames are in shots that fill no clip: {format_names([*lost])}"


def _size_lines(entry: params.Entry, sizes: Mapping[str, tuple[int, int]]) -> Lines:
    if entry.model_type != "maps" or isinstance(entry.source, params.FaceForensics):  # the crop follows a person
        return
    width, height = entry.clips.full_size or (entry.clips.width, entry.clips.height)
    named = {f"{name} ({size[0]}x{size[1]})": size for name, size in sizes.items()}
    if cropped := [name for name, size in named.items() if not has_similar_shape(size, (width, height))]:
        yield "cropped", f"to the shape of {width}x{height}: {format_names(cropped, most=10)}"
    lost = {name: _lost_by_crop(size, (width, height)) for name, size in sizes.items()}
    if most := sorted((name for name in lost if lost[name] > MUCH_LOST), key=lambda name: -lost[name]):
        yield "warning", f"the crop loses {format_names([f'{lost[name]:.0%} of {name}' for name in most], most=10)}"
        if _lost_by_crop(sizes[most[0]], (height, width)) < MUCH_LOST:
            yield "", f"a dataset of their own with --size {height}x{width} would keep more"
    if enlarged := [name for name, size in named.items() if max(width / size[0], height / size[1]) > MOST_ENLARGED]:
        yield "upscaled", format_names(enlarged, most=10)


def _lost_by_crop(size: tuple[int, int], shape: tuple[int, int]) -> float:
    """Returns the share of the area that a crop to `shape` loses. Both are width and height."""
    ratio = size[0] / size[1] * shape[1] / shape[0]
    return 1 - min(ratio, 1 / ratio)
