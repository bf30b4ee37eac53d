"""The DAG: all stages with their inputs and settings. declaration.py explains the fields.

dvc.yaml and the cache keys come from this table. After a change, run `make dvc-yaml`.
"""

from pipeline import params, paths
from pipeline.engine.declaration import ALL_MAPS, MAPS, Need, Stage
from pipeline.errors import InputError, did_you_mean
from pipeline.io.manifest import TEST_IMAGE, TRAIN_IMAGE, Row
from pipeline.preprocessing.backends import uses_segmentation_model

SCAN = "scan"
"""The first stage in dvc.yaml. It only lists files for DVC, so it has no results and is not in STAGES."""
LABELLED_SPLITS = ("train", "test", TEST_IMAGE)
"""The splits that the segmentation model labels."""
VIDEO_ENCODER = ("pipeline.io.video.encoding",)
PAGE = ("index.html",)
VIDEO_MODEL = ("losses.csv", "networks/generator.json", "networks/generator.safetensors")
IMAGE_MODEL = ("losses.csv", "networks/image_generator.json", "networks/image_generator.safetensors")


def has_own_model(entry: params.Entry, dataset: str) -> bool:
    """Returns whether the dataset has its own segmentation model, instead of that of another dataset or none."""
    uses_it = uses_segmentation_model(entry.segmentation) and entry.segmentation.weights_from == dataset
    return uses_it and bool(entry.segmentation_model.architecture or entry.segmentation_model.pretrained_weights)


def _predicts_labels(entry: params.Entry, dataset: str) -> bool:
    return entry.segmentation.backend not in (None, "given")


def _has_maps_or_flow(entry: params.Entry, dataset: str) -> bool:
    return entry.has_maps or bool(entry.optical_flow.backend)


def _has_image_generator(entry: params.Entry, dataset: str) -> bool:
    return entry.train_image_generator.enabled


def _ignore_model_if_labelled(entry: params.Entry, clip: Row) -> list[str]:
    p = entry.segmentation
    keeps_labels = p.prefer_given and clip["split"] != TEST_IMAGE and clip["labelled"] == clip.get("num_frames")
    return ["segmentation_model"] if p.backend == "given" or keeps_labels else []


def _for_single_frames(entry: params.Entry) -> dict[str, params.Section]:
    return {"p": entry.train_image_generator.apply_to(entry.train)}


def _for_baselines(entry: params.Entry) -> dict[str, params.Section]:
    return {"p": entry.train.generator_settings().with_generator(entry.train.generator.built_in())}


STAGES = {
    stage.name: stage
    for stage in (
        Stage(
            "clips",
            function="pipeline.preprocessing.clips.clips:run_sequence",
            per="sequence",
            settings={"p": params.Clips},
            needs=(Need.ROOT,),
            splits=(*LABELLED_SPLITS, TRAIN_IMAGE),
            version=3,
        ),
        Stage(
            "segmentation_model",
            function="pipeline.preprocessing.segmentation_model:run",
            per="dataset",
            inputs=("clips",),
            settings={"p": params.SegmentationModel},
            needs=(Need.OWN_LABELS, Need.DATASET_NAME),
            is_used=has_own_model,
            splits=("train", TRAIN_IMAGE),
            only_labelled=True,
            is_shared=True,
            uses_device=True,
            has_checkpoints=True,
        ),
        Stage(
            "segmentation",
            function="pipeline.preprocessing.segmentation:run_clip",
            per="clip",
            inputs=("clips", "segmentation_model"),
            settings={"p": params.Segmentation},
            ignored_inputs=_ignore_model_if_labelled,
            splits=LABELLED_SPLITS,
            uses_device=True,
        ),
        Stage(
            "segmentation_scores",
            function="pipeline.preprocessing.segmentation_scores:run",
            per="dataset",
            inputs=("clips", "segmentation"),
            is_used=_predicts_labels,
            splits=LABELLED_SPLITS,
            has_metrics=True,
        ),
        Stage(
            "optical_flow",
            function="pipeline.preprocessing.optical_flow:run_clip",
            per="clip",
            inputs=("clips",),
            settings={"p": params.OpticalFlow},
            uses_device=True,
        ),
        Stage(
            "instances",
            function="pipeline.preprocessing.instances:run_clip",
            per="clip",
            inputs=("clips", "segmentation", "optical_flow"),
            settings={"p": params.Instances},
            uses_device=True,
        ),
        Stage(
            "pose",
            function="pipeline.preprocessing.pose:run_clip",
            per="clip",
            inputs=("clips",),
            settings={"p": params.Pose},
            uses_device=True,
        ),
        Stage(
            "edges",
            function="pipeline.preprocessing.edges:run_clip",
            per="clip",
            inputs=("clips",),
            settings={"p": params.Edges},
            uses_device=True,
        ),
        Stage(
            "extra_maps",
            function="pipeline.preprocessing.extra_maps:run_clip",
            per="map",
            inputs=("clips",),
            uses_device=True,
        ),
        Stage(
            "captions",
            function="pipeline.preprocessing.captions:run_clip",
            per="caption",
            inputs=("clips",),
            settings={"p": params.Captions},
            uses_device=True,
        ),
        Stage(
            "quality",
            function="pipeline.preprocessing.dataset.quality:run_clip",
            per="clip",
            inputs=("clips", ALL_MAPS, "optical_flow"),
            version=5,
            is_used=_has_maps_or_flow,
        ),
        Stage(
            "quality_page",
            function="pipeline.evaluation.report.quality_page:run",
            per="dataset",
            inputs=("clips", ALL_MAPS, "optical_flow", "quality"),
            settings={"p": params.QualityPage},
            needs=(Need.DATASET_NAME,),
            after=("captions",),
            version=6,
            is_used=_has_maps_or_flow,
            files=PAGE,
            has_notes=True,
            page_title="Data quality",
        ),
        Stage(
            "dataset",
            function="pipeline.preprocessing.dataset.dataset:run_split",
            per="split",
            inputs=("clips", MAPS, "optical_flow"),
            settings={"p": params.Dataset},
            after=("captions",),
            has_clip_subjobs=True,
        ),
        Stage(
            "train",
            function="pipeline.training.train:run",
            per="dataset",
            inputs=("clips", MAPS, "optical_flow", "dataset"),
            settings={"p": params.Train},
            splits=("train",),
            uses_device=True,
            has_checkpoints=True,
            trains_generator=True,
            unused_modules=VIDEO_ENCODER,
            files=VIDEO_MODEL,
            is_main_model=True,
        ),
        Stage(
            "train_image_generator",
            function="pipeline.training.train:run",
            per="dataset",
            inputs=("clips", MAPS, "optical_flow", "dataset"),
            settings={"p": params.Train, "image": params.TrainImageGenerator},
            is_used=_has_image_generator,
            derived_settings=_for_single_frames,
            splits=("train",),
            uses_device=True,
            has_checkpoints=True,
            trains_generator=True,
            unused_modules=VIDEO_ENCODER,
            files=IMAGE_MODEL,
        ),
        Stage(
            "synthesize",
            function="pipeline.inference.synthesize:run_clip",
            per="clip",
            inputs=("clips", MAPS, "train", "train_image_generator"),
            settings={"p": params.Synthesize},
            needs=(Need.ROOT, Need.MODEL_TYPE, Need.GENERATOR),
            version=4,
            splits=("test",),
            needs_tests=True,
            uses_device=True,
            files=("frames.zip",),
        ),
        Stage(
            "evaluate",
            function="pipeline.evaluation.evaluate:run",
            per="dataset",
            inputs=("clips", "segmentation", "optical_flow", "segmentation_model", "dataset", "train", "synthesize"),
            settings={"p": params.Evaluate},
            needs=(Need.SPLIT_FACTS,),
            version=4,
            needs_tests=True,
            uses_device=True,
            has_clip_subjobs=True,
            has_metrics=True,
        ),
        Stage(
            "report",
            function="pipeline.evaluation.report.report:run",
            per="dataset",
            inputs=("clips", MAPS, "dataset", "train", "synthesize", "evaluate"),
            settings={"p": params.Report, "training": params.Train},
            needs=(Need.DATASET_NAME,),
            version=6,
            needs_tests=True,
            files=PAGE,
            page_title="Report",
        ),
        Stage(
            "methods",
            function="pipeline.evaluation.baselines.methods:run",
            per="method",
            inputs=("clips", MAPS, "optical_flow", "dataset"),
            settings={"p": params.Train, "videos": params.Synthesize},
            needs=(Need.MODEL_TYPE, Need.GENERATOR, Need.MODELS),
            derived_settings=_for_baselines,
            needs_tests=True,
            dvc_file=paths.TABLES_DVC_YAML,
            uses_device=True,
            has_checkpoints=True,
            trains_generator=True,
        ),
        Stage(
            "tables",
            function="pipeline.evaluation.baselines.tables:run",
            per="dataset",
            inputs=("clips", MAPS, "optical_flow", "segmentation_model", "dataset", "methods"),
            settings={
                "p": params.Evaluate,
                "settings": params.Tables,
                "shown": params.Report,
                "training": params.Train,
            },
            needs=(Need.DATASET_NAME, Need.SPLIT_FACTS),
            version=6,
            needs_tests=True,
            dvc_file=paths.TABLES_DVC_YAML,
            uses_device=True,
            has_clip_subjobs=True,
            files=PAGE,
            page_title="Comparison with other methods",
        ),
    )
}
"""All stages by their names, in topological order: a stage comes after those whose results it reads."""
TRAININGS = {name for name, stage in STAGES.items() if stage.trains_generator}


def require_stage(name: str) -> None:
    """Raises InputError if there is no such stage."""
    if name not in STAGES:
        raise InputError(f"there is no stage {name}: choose from {', '.join(STAGES)}{did_you_mean(name, STAGES)}")
