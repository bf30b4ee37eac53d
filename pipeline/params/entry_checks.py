"""Checks that the settings of different sections of a dataset fit together."""

from collections.abc import Iterator
from math import ceil

from pipeline.params import sources
from pipeline.params.entry_fields import MAPS, SECTION_NAMES, Entry
from pipeline.params.video_sources import FaceForensics, Videos


def find_problems(e: Entry) -> Iterator[str]:
    """Yields an error message for each problem."""
    yield from _problems_of_extra_maps(e)
    if e.model_type == "edit":
        yield from _problems_of_edit(e)
    else:
        yield from _problems_of_footage(e)
        yield from _problems_of_maps(e)
        yield from _problems_of_optical_flow(e)
        yield from _problems_of_people(e)
        yield from _problems_of_flow_strides(e)
        if sources.has_stills(e.source):
            yield from _problems_of_stills(e)
    yield from _problems_of_generator(e)
    yield from _problems_of_training(e)
    yield from _problems_of_refiner(e)
    yield from _problems_of_clip_length(e)
    yield from _problems_of_frame_size(e)
    if e.application and e.clips.storage == "video":
        yield "clips.storage must be lossless for edits, portraits, source.cut_out and clips.full_size"
    if e.application and e.clips.filters.limits():
        yield "clips.filters must be empty for edits, portraits, source.cut_out and clips.full_size"
    if e.model_type == "edit" and e.has_set("captions"):
        yield "captions must be empty for an edit, whose clips do not store the footage"


def _problems_of_extra_maps(e: Entry) -> Iterator[str]:
    for name, p in e.extra_maps.items():
        if name in SECTION_NAMES:
            yield f"extra_maps.{name} has the name of a section: choose another"
        if e.model_type == "edit":
            yield "extra_maps must be empty for an edit, whose clips do not store the footage"
        if e.model_type != "maps" and (p.input or p.backend == "given"):
            yield (
                f"extra_maps.{name}: portraits and cut-out people only take maps that are not given and have "
                "input: false; for whole frames, add the footage with --size"
            )
        if p.input and e.train.augmentation.flip and not p.may_be_mirrored(name):
            yield (
                f"train.augmentation.flip would mirror the map {name}: set it to 0, or, "
                f"if the map has no directions as normals have, set extra_maps.{name}.mirror to true"
            )


def _problems_of_footage(e: Entry) -> Iterator[str]:
    """Checks that the source's labels and the way in which clips are cut suit the model."""
    if isinstance(e.source, FaceForensics) and e.clips.crop:
        yield "clips.crop must be null: faceforensics crops each clip around its face"
    if e.segmentation.backend == "given" and (
        not sources.has_labels(e.source) or isinstance(e.source, sources.Cityscapes)
    ):
        yield f"segmentation.backend is given, but {e.source.kind} does not have the labels of every frame"
    if e.segmentation_model.pretrained_weights and sources.has_labels(e.source):
        yield "segmentation_model.pretrained_weights is for footage without label images, which can have other classes"
    if e.clips.full_size and (
        not e.segmentation.backend or e.model_type != "maps" or isinstance(e.source, FaceForensics)
    ):
        yield "clips.full_size is for models of label maps that show the whole frame, such as streets: set it to null"
    if e.edges.missing == "keep" or (e.pose.missing == "keep" and sources.cuts_out(e.source)):
        yield "edges.missing cannot be keep, nor can pose.missing with source.cut_out: set it to cut"
    if e.clips.keep_rest and e.application:
        yield "clips.keep_rest must be false for portraits, with source.cut_out and with clips.full_size"
    if e.clips.keep_rest and e.train.validation.every:
        yield (
            "clips.keep_rest must be false with train.validation.every, "
            "whose clips would share frames with the training"
        )


def _problems_of_maps(e: Entry) -> Iterator[str]:
    """Checks that the source and the other maps provide what each backend needs."""
    if e.instances.backend and not e.segmentation.backend:
        yield "instances.backend needs label maps, but segmentation.backend is null: set instances.backend to null too"
    if e.instances.backend == "given" and not sources.has_objects(e.source):
        yield f"instances.backend is given, but {e.source.kind} does not have the instances of every frame"
    if not (e.has_maps or (getattr(e.source, "labels", None) and not getattr(e.source, "palette", None))):
        yield (
            "segmentation, pose and edges all have backend null, but the model needs at least one of these maps, "
            "or an input among extra_maps"
        )
    if e.model_type == "portrait":
        yield from _problems_of_portrait(e)
    elif e.instances.backend and not e.optical_flow.backend:
        yield "optical_flow.backend is null, but instances are tracked along it: set instances.backend to null too"


def _problems_of_optical_flow(e: Entry) -> Iterator[str]:
    if 1 not in e.optical_flow.strides:
        yield "optical_flow.strides must contain 1"
    if e.optical_flow.backend == "given":
        known = e.source.strides if isinstance(e.source, sources.SampleStreet) else []
        if not set(e.optical_flow.strides) <= set(known):
            yield (
                f"optical_flow.backend is given, but the source has optical flow for strides {known}, "
                f"not {e.optical_flow.strides}"
            )


def _problems_of_flow_strides(e: Entry) -> Iterator[str]:
    """Checks that the optical flow is stored at its full size for each stride that needs it."""
    whole = {
        "every dataset": [1],
        "evaluate.stride": [e.evaluate.stride],
        "train.augmentation.spacing": e.train.augmentation.spacing,
    }
    for setting, strides in whole.items():
        if coarse := set(strides) & set(e.optical_flow.coarse_strides):
            remedy = "remove it from optical_flow.coarse_strides, which recomputes the flow and all later stages"
            yield f"{setting} needs the whole optical flow of stride {min(coarse)}: {remedy}"
    if e.evaluate.stride not in e.optical_flow.strides:
        yield f"evaluate.stride is {e.evaluate.stride}: it must be one of optical_flow.strides {e.optical_flow.strides}"


def _problems_of_people(e: Entry) -> Iterator[str]:
    if e.edges.backend == "face_sketch_given" and not isinstance(e.source, sources.Paired):
        yield "edges.backend is face_sketch_given, but the source has no landmarks: face_sketch finds them"
    if e.pose.backend == "given" and not (isinstance(e.source, sources.Paired) or sources.cuts_out(e.source)):
        yield "pose.backend is given, but the source has no poses"
    if sources.cuts_out(e.source) and e.pose.backend != "given":
        yield "source.cut_out extracts the poses itself: set pose.backend to given"
    if sources.has_real_person(e.source) and not sources.cuts_out(e.source):
        yield "source.real_pixels is for a person who is cut out: set it to false, or source.cut_out to true"
    if isinstance(e.source, Videos) and e.source.mask and not e.source.real_pixels:
        yield "source.mask is only used with source.real_pixels: set that to true, or remove the mask"
    if e.clips.large_test_frames and e.shows_people:
        yield (
            "clips.large_test_frames must be null for faces and poses, "
            "because the first frames of a clip may show nobody"
        )


def _problems_of_stills(e: Entry) -> Iterator[str]:
    if not sources.has_labels(e.source):
        yield "source.stills needs labelled images: set source.labels"
    if e.clips.full_size:
        yield "clips.full_size must be null with source.stills: for a high resolution, use train.refiner"
    if given := [name for name, p in e.extra_maps.items() if p.backend == "given"]:
        yield f"extra_maps.{given[0]} is given, but source.stills moves only labels and instances: remove that map"


def _problems_of_portrait(e: Entry) -> Iterator[str]:
    others = [name for name in MAPS if name != "edges"]
    yield from _problems_of_single_frames(e, "a portrait", (*others, "optical_flow"))
    if not (isinstance(e.source, FaceForensics) and e.source.one_crop) or e.clips.width != e.clips.height:
        yield (
            "edges.backend is face_landmarks, which needs square clips of the source faceforensics with one_crop true"
        )
    if e.synthesize.first_frame != "itself":
        yield "synthesize.first_frame must be itself for a portrait: only the task face begins with given frames"


def _problems_of_edit(e: Entry) -> Iterator[str]:
    if e.evaluate.metrics:
        yield "evaluate.metrics must be [] for an edit: compare its result with `vid2vid score --metrics`"
    if e.clips.full_size:
        yield "clips.full_size must be null for an edit, which has the size of its footage anyway"
    yield from _problems_of_single_frames(e, "an edit", (*MAPS, "optical_flow"))


def _problems_of_single_frames(e: Entry, what: str, unused: tuple[str, ...]) -> Iterator[str]:
    for name in unused:
        if getattr(e, name).backend:
            yield f"{name}.backend must be null for {what}"
    if (
        any(phase.sequence_frames > 1 or phase.double_every for phase in e.train.phases())
        or e.train.video_discriminator.strides
    ):
        yield (
            f"{what} learns from single frames: "
            "train needs window_frames 1, sequence_frames 1 and video_discriminator.strides []"
        )
    if (
        e.train.generator.warping
        or e.train.generator.scales > 1
        or e.train.initial_weights
        or e.train_image_generator.enabled
    ):
        yield (
            f"{what} needs train.generator with warping false and scales 1, no train.initial_weights, "
            "and no train_image_generator"
        )


def _problems_of_training(e: Entry) -> Iterator[str]:
    """Checks that the dataset has the maps and optical flow that the training needs."""
    p, augmentation = e.train, e.train.augmentation
    if p.generator.foreground and not e.segmentation.backend and not e.pose.backend:
        yield "train.generator.foreground needs label maps or poses, but segmentation.backend and pose.backend are null"
    if p.appearance == "colours" and not e.segmentation.backend:
        yield "train.appearance needs label maps, but segmentation.backend is null"
    if p.encoder and not e.instances.backend:
        yield "train.appearance needs instances, but instances.backend is null"
    if p.face_discriminator and not e.pose.backend:
        yield "train.face_discriminator needs poses, but pose.backend is null"
    if augmentation.flip and e.pose.backend:  # DensePose's U and V would have to change with left and right
        yield "train.augmentation.flip must be 0 for poses, which cannot be mirrored"
    if augmentation.drop_parts and not e.pose.backend:
        yield "train.augmentation.drop_parts needs poses, but pose.backend is null"
    if augmentation.drop_edges and not (e.segmentation.backend and e.edges.backend in ("canny", "hed")):
        yield "train.augmentation.drop_edges needs labels, and edges by canny or hed"
    for spacing in augmentation.spacing:
        if missing := {spacing * stride for stride in (1, *p.group_strides)} - set(e.optical_flow.strides):
            yield (
                f"train.video_discriminator.strides {p.group_strides} and train.augmentation.spacing "
                f"{augmentation.spacing} "
                f"need optical flow with stride {min(missing)}: add it to optical_flow.strides"
            )
    if e.synthesize.first_frame == "image_generator" and not e.train_image_generator.enabled:
        yield "synthesize.first_frame is image_generator, but train_image_generator.enabled is false"
    if e.synthesize.first_frame == "itself" and p.start_from_nothing == 0:
        yield (
            "synthesize.first_frame is itself, "
            "but with train.start_from_nothing 0 the model does not learn to begin a video"
        )


def _problems_of_generator(e: Entry) -> Iterator[str]:
    has_outlines = e.segmentation.backend or e.edges.backend or e.extra_inputs
    if e.dataset.map_motion and (e.application or e.shows_people or not has_outlines):
        yield "dataset.map_motion is for plain models of edges, depth or labels: set it to false"
    if e.has_keypoint_reference:
        yield from (f"train.generator.reference of a person {problem}" for problem in _problems_of_keypoints(e))
    elif e.edges.face_only:
        yield "edges.face_only is for face sketches with train.generator.reference: set it to false"
    is_used = optional_features(e)
    for feature, message in e.train.generator.kind.unsupported.items():
        if is_used[feature]:
            yield message.format(feature=feature, e=e)


def _problems_of_keypoints(e: Entry) -> Iterator[str]:
    """Checks that the maps are only keypoints, which can be fitted to another person."""
    if e.application or e.train.refiner:
        yield "needs a plain model without a refiner: add a dataset with `vid2vid new --reference`"
    if e.segmentation.backend or e.extra_inputs or (e.pose.backend and e.edges.backend):
        yield "takes only poses or only face sketches: remove the other maps"
    if str(e.pose.backend).startswith(("densepose", "torchvision")):
        yield "needs only keypoints, with hands and faces: set pose.backend to detr_mediapipe or openpose"
    if e.pose.backend and (e.pose.people != 1 or e.pose.missing == "keep"):
        yield "needs one person in every frame: set pose.people to 1, and pose.missing to cut"
    if not (e.pose.backend or e.edges.face_only):
        yield "must not see the edges of the real frames: set edges.face_only to true"


def optional_features(e: Entry) -> dict[str, object]:
    """Returns what only some kinds of generator support. A value is true if the dataset uses that feature."""
    p = e.train
    return {
        "application": e.application,
        "no map_motion": not (e.dataset.map_motion or e.shows_people),
        "train.accumulate": p.accumulate > 1,
        "train.appearance": p.appearance,
        "train.initial_weights": p.initial_weights,
        "train.generator.scales above 1": p.generator.scales > 1,
        "train.generator.residual": p.generator.residual,
        "train.augmentation.add_things": p.augmentation.add_things,
        "train.augmentation.drop_edges": p.augmentation.drop_edges,
        "train.refiner": p.refiner,
        "train.refiner.coarse_side null": p.refiner and not p.refiner.coarse_side,
        "train.start_from_nothing below 1": p.start_from_nothing < 1,
        "synthesize.first_frame": e.synthesize.first_frame != "itself",
    }


def _problems_of_refiner(e: Entry) -> Iterator[str]:
    p, refiner = e.train, e.train.refiner
    if not refiner:
        return
    if e.application:
        yield (
            f"train.refiner does not work with the {e.application} application, which reuses real pixels: "
            "remove it, or add a dataset with `vid2vid new --resolution`"
        )
    if p.encoder:
        yield "train.refiner does not work with the encoder of train.appearance: set train.appearance to colours"
    elif p.appearance and not (refiner.coarse_side and refiner.base_frames == "degraded"):
        yield "train.appearance needs train.refiner.base_frames: degraded, and a train.refiner.coarse_side"
    if refiner.crop > (side := min(e.clips.width, e.clips.height)):
        yield f"train.refiner.crop is {refiner.crop}, but the clips have a side of {side} pixels: lower it"
    if p.augmentation.crop:
        yield "train.augmentation.crop must be null with train.refiner, whose generator needs whole frames"
    if refiner.coarse_side:
        smallest = 2 ** (p.generator.downsamplings + p.generator.scales - 1)
        if refiner.coarse_side < 2 * smallest:
            yield f"train.refiner.coarse_side must be {2 * smallest} or more for this train.generator"
    elif e.edges.backend or e.segmentation.backend or e.pose.backend or len(e.extra_inputs) != 1:
        yield "train.refiner.coarse_side can be null only for pairs, whose input is the base frame: set it to 120"
    elif e.train_image_generator.enabled:
        yield "train_image_generator needs a generator of whole frames, but train.refiner.coarse_side is null"


def _problems_of_clip_length(e: Entry) -> Iterator[str]:
    """Checks that clips are long enough for the training."""
    p, past, spacing = e.train, e.train.generator.past_frames, min(e.train.augmentation.spacing)
    window = max(phase.window_frames for phase in p.phases())
    # A step needs the past frames and the window, taken from the clip at a distance of `spacing`.
    needed = (window + past - 1) * spacing + 1
    if needed > e.clips.frames:
        yield (
            f"train.window_frames {window} and train.generator.past_frames {past} need clips.frames of {needed} or more"
        )
    clips_are_cut = any(section.backend and section.missing == "cut" for section in (e.pose, e.edges))
    if clips_are_cut and needed > e.dataset.min_frames:
        yield f"dataset.min_frames is {e.dataset.min_frames}, but training needs clips of {needed} frames or more"
    available = (e.clips.frames - 1) // spacing + 1 - past  # frames of a clip that can be generated
    # A sequence consists of whole windows.
    longest = max(
        (available if phase.double_every else min(phase.sequence_frames, available))
        // phase.window_frames
        * phase.window_frames
        for phase in p.generator_settings().phases()
    )
    for stride in p.group_strides:
        if 2 * stride + 1 > longest:  # the discriminator sees three frames with this distance
            yield (
                f"train.video_discriminator.strides has {stride}, which needs sequences of {2 * stride + 1} frames: "
                f"train.sequence_frames and clips.frames allow {longest}: "
                f"use strides up to {(longest - 1) // 2}, or longer clips"
            )


def _problems_of_frame_size(e: Entry) -> Iterator[str]:
    """Checks that frames are large enough for the training."""
    p = e.train
    width, height = p.augmentation.crop or (e.clips.width, e.clips.height)
    scale = p.augmentation.scale_range[0]
    if width > round(e.clips.width * scale) or height > round(e.clips.height * scale):
        yield (
            f"train.augmentation: frames scaled by {scale} are smaller than the {width}x{height} pixels to train on: "
            "set a smaller crop"
        )
    # The coarsest scale gets frames that were halved `scales - 1` times, and halves them `downsamplings` times.
    downsamplings = max(p.generator.downsamplings, p.encoder.downsamplings if p.encoder else 0)
    smallest = 2 ** (downsamplings + p.generator.scales - 1)
    if min(width, height) <= smallest:
        yield (
            f"train.generator needs frames of more than {smallest} pixels a side, not {width}x{height}: "
            "set fewer downsamplings or scales"
        )
    if face := p.face_discriminator:
        # A phase with fewer scales trains on smaller frames.
        if face.from_scales > p.generator.scales:
            yield f"train.face_discriminator.from_scales must be at most {p.generator.scales}, the generator's scales"
        fewest = max(face.from_scales, min(phase.scales for phase in p.phases()))
        reduction = 2 ** (p.generator.scales - fewest)
        if p.refiner and p.refiner.coarse_side:
            reduction *= max(1, round(min(width, height) / p.refiner.coarse_side))
        pixels = face.pixels(ceil(height / reduction), ceil(width / reduction))
        if pixels < face.min_pixels():
            yield (
                f"train.face_discriminator.side gives {pixels} pixels in the smallest frames: "
                f"it needs {face.min_pixels()} or more"
            )
