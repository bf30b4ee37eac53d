"""Tiny datasets and commands that run the code that computes with `machine.device`. gpu_path.py runs them.

To cover a new task, stage or backend, add an entry to CASES. The video FID is left out, because it takes too long.
"""

import json
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch
from torchvision import models

from models.i3d import i3d
from pipeline import paths, sample_world, weights
from pipeline.engine import raw_scan, runner
from pipeline.engine.stages import STAGES
from pipeline.evaluation import video_scores
from pipeline.io import video
from pipeline.params import yaml_file
from pipeline.params.metrics import BY_KEY
from pipeline.project.recipes import OVERLAYS
from pipeline.vision import visualize
from tests.support.custom_generators import EXAMPLES, WITH_REFERENCE
from tests.support.stand_ins import maskrcnn_of_cars, save_random_inception
from tests.support.tiny_transformers import save_tiny_captioner, save_tiny_model
from tests.support.video_frames import pan
from vid2vid_apps.edit import recipes
from vid2vid_apps.portrait.new import PORTRAIT_TRAINING


@dataclass(frozen=True)
class Case:
    stages: Sequence[str]
    """Each of them must compute on the GPU. The stages before them run, too."""
    settings: dict[str, dict[str, Any]] = field(default_factory=dict)
    """What differs from the dataset `smoke`. A source with a `kind` replaces that of `smoke`."""
    commands: Sequence[str] = ()
    """Arguments of `vid2vid`, which run after the stages."""
    prepare: Callable[[], object] = lambda: None
    """Writes the files that the settings name."""


def untrained(file: str, network: Callable[..., torch.nn.Module], **options: Any) -> Callable[[], None]:
    def save() -> None:
        torch.manual_seed(0)
        torch.save(network(**options).state_dict(), file)

    return save


def segformer() -> None:
    import transformers

    street_video()
    sizes = {"hidden_sizes": [8] * 4, "num_attention_heads": [1] * 4, "depths": [1] * 4, "decoder_hidden_size": 8}
    transformers.SegformerForSemanticSegmentation(transformers.SegformerConfig(**sizes)).save_pretrained("segformer")
    transformers.SegformerImageProcessor(size={"height": 64, "width": 64}).save_pretrained("segformer")


def own_loss() -> None:
    Path("zero.py").write_text(
        "import torch\ndef build():\n    return lambda *_: torch.zeros((), requires_grad=True)\n"
    )
    Path("loss.py").write_text(
        "import torch\n"
        "def build(device):\n"
        "    network = torch.nn.Conv2d(3, 2, 1).to(device)\n"
        "    return lambda fake, real, maps, flow: (network((fake - real)[0]) * flow[0] * maps[0, :, :1]).mean()\n"
    )


def street_video() -> None:
    street = sample_world.render(city=2, seed=1, num_frames=2, width=128, height=64)
    video.write_mp4(Path("street.mp4"), [frame.rgb for frame in street], "15/1", 18)


def depth_frames() -> None:
    Path("depths").mkdir()
    for t in range(2):
        cv2.imwrite(f"depths/{t}.pfm", np.linspace(5 + t, 500, 64 * 128, dtype=np.float32).reshape(64, 128))


def untrained_scores() -> None:
    """Gives LPIPS, FVD, FID and KID random weights, and FVD small frames, for the rest of this process."""
    untrained("alexnet.pth", lambda: torch.nn.ModuleDict({"features": models.alexnet().features}))()
    untrained("i3d.pth", i3d)()
    for key, file in {"lpips": "alexnet.pth", "fvd": "i3d.pth"}.items():
        BY_KEY[key] = replace(BY_KEY[key], weights=file)
    save_random_inception("inception.pth")
    street_video()
    for key in ("fid", "kid"):
        vars(BY_KEY[key]).update(weights="inception.pth", min_frames=0)  # in place, because METRICS has it too
    video_scores.FVD_SIDE = 32
    video.write_mp4(Path("long.mp4"), pan(32), "15/1", 18)


def street_key() -> None:
    street_video()
    visualize.save(Path("keys/0.png"), 255 - next(video.frames(Path("street.mp4"))))


def street_mask() -> None:
    street_video()
    mask = np.zeros((64, 128, 3), np.uint8)
    mask[20:50, 40:90] = 255
    visualize.save(Path("marked.things/car/0.png"), mask)


def walk_video() -> None:
    frames = video.Video(weights.path_of("demo-person")).read(range(120, 122))
    video.write_mp4(Path("walk.mp4"), [rgb[500:972:2, :1496:2].copy() for rgb in frames], "25/1", 18)


def maskrcnn() -> torch.nn.Module:
    """All its boxes cover the frame, so only one is left. A hundred masks would take seconds."""
    network = maskrcnn_of_cars()
    network.rpn.head.bbox_pred.weight.data.zero_()
    network.rpn.head.bbox_pred.bias.data = torch.tensor([0.0, 0, 4, 4] * 3)
    return network


VIDEO = "data/smoke/synthesize/test-0000_000000/video.mp4"
TWO_FRAMES = {
    "source": {"train_clips": 1, "train_frames": 2, "test_frames": 2},
    "clips": {"frames": 2},
    "dataset": {"min_frames": 2},
    "train": {
        "window_frames": 1,
        "sequence_frames": 1,
        "generator": {"past_frames": 1},
        "video_discriminator": {"strides": []},
    },
}
FOOTAGE = {
    **TWO_FRAMES,
    "source": {"kind": "videos", "path": "street.mp4", "test_videos": [], "test_frames": 0}
    | dict.fromkeys(["frames_per_second", "scene_threshold", "splits"]),
}
"""A video without labels, which `street_video` writes."""
DISCRIMINATOR = EXAMPLES.with_name("discriminators") / "r1_diffaugment.py"
SHORT = {"earlier_phases": [], "steps": 2, "sequence_frames": 4}
GIVEN = {"segmentation_model": {"architecture": None}, "segmentation": {"backend": "given"}}


def custom_generator(example: str, **options: int) -> Case:
    generator = {"file": str(EXAMPLES / example), "options": {"width": 4, **options}}
    return Case(["train", "synthesize"], {**GIVEN, "train": {**SHORT, "steps": 1, "generator": generator}})


CASES = {
    "smoke": Case(
        ["segmentation_model", "segmentation", "train", "synthesize", "evaluate", "methods", "tables"],
        {
            "segmentation": {"backend": "trained"},
            "train": SHORT,
            "evaluate": {"pairs": 1},
            "tables": {"methods": ["vid2vid", "pix2pix_hd", "covst", "prednet", "mcnet", "predicted_maps"]},
        },
        [
            f"synthesize --model smoke --video {VIDEO} --out again.mp4",
            f"predict --model smoke --video {VIDEO} --frames 2 --out next.mp4",
            "compare smoke other=data/smoke/synthesize",
            "check smoke --backends",
        ],
    ),
    "looks": Case(
        ["train", "train_image_generator", "synthesize"],
        {
            **GIVEN,
            "train": {
                "appearance": {"width": 4, "downsamplings": 2},
                "validation": {"every": 2, "frames": 4},
                "precision": "bfloat16",
                **SHORT,
            },
            "train_image_generator": {
                "enabled": True,
                "generator": {"width": 4, "downsamplings": 2, "blocks": 1},
                "scales": 1,
                "steps": 2,
            },
            "synthesize": {"first_frame": "image_generator"},
        },
        ["synthesize --model looks --clip test-0000_000000 --looks 2 --out looks.mp4"],
    ),
    "paper": Case(
        ["train", "train_image_generator", "synthesize"],
        {
            **GIVEN,
            "train": {
                **SHORT,
                "generator": {"width": 4, "downsamplings": 1, "blocks": 2, "scales": 2, "norm": "paper"},
                "earlier_phases": [{"scales": 1}],
                "steps": 1,
                "checkpoints": {"every": 1, "keep": 2},
                "norm_groups": 2,
                "checkpointing": True,
                "batch_size": 2,
                "downscaling": "paper",
                "initialization": "paper",
                "start_from_nothing": 0.0,
            },
            "train_image_generator": {
                "enabled": True,
                "generator": {"width": 4, "downsamplings": 1, "blocks": 1, "local_blocks": 1},
                "earlier_phases": [{"trains": "global", "steps": 1}, {"trains": "local", "steps": 1}],
                "steps": 1,
            },
            "synthesize": {"first_frame": "image_generator"},
        },
        [f"synthesize --model {name} --clip test-0000_000000 --out paper.mp4" for name in ("paper", "paper@1")],
    ),
    "own_loss": Case(
        ["train"],
        {
            **GIVEN,
            "train": {
                **SHORT,
                "steps": 1,
                "losses": {name: {"file": f"{name}.py", "weight": 1.0} for name in ("loss", "zero")},
            },
        },
        prepare=own_loss,
    ),
    "custom_discriminator": Case(
        ["train"],
        {**GIVEN, "train": {**SHORT, "custom_discriminator": {"file": str(DISCRIMINATOR), "options": {"width": 4}}}},
    ),
    "reference": Case(
        ["train", "synthesize"],
        {
            **GIVEN,
            "dataset": {"map_motion": True},
            "train": {
                **SHORT,
                "steps": 1,
                "generator": {"reference": True, "downsamplings": 1},
                "refiner": {"coarse_side": 16, "crop": 16, "width": 4, "single_frame_steps": 0, "steps": 2},
            },
        },
    ),
    "unwarped_reference": Case(
        ["train", "synthesize"],
        {
            **GIVEN,
            "dataset": {"map_motion": True},
            "train": {**SHORT, "steps": 1, "generator": {"reference": True, "file": "unwarped.py"}},
        },
        prepare=lambda: Path("unwarped.py").write_text(WITH_REFERENCE),
    ),
    "spade": custom_generator("recurrent_spade.py", levels=1),
    "flow_matching": custom_generator("flow_matching.py", levels=1, steps=1),
    "segformer": Case(
        ["segmentation_model", "segmentation"],
        {**FOOTAGE, "segmentation_model": {"pretrained_weights": "./segformer"}},
        prepare=segformer,
    ),
    "dinov2": Case(
        ["segmentation_model", "segmentation"],
        {
            **TWO_FRAMES,
            "source": {**TWO_FRAMES["source"], "test_frames": 3},
            "segmentation_model": {"architecture": "dinov2"},
        },
    ),
    "fine": Case(
        ["segmentation_model", "segmentation"],
        {**TWO_FRAMES, **OVERLAYS["ground_truth"], "segmentation": {"votes": 1}},
    ),
    "unlabelled": Case(
        ["segmentation_model"],
        {**FOOTAGE, "segmentation_model": {"architecture": "dinov2", "parts": 2}},
        prepare=street_video,
    ),
    "edit": Case(
        ["train", "synthesize"],
        {
            "source": {"kind": "edit", "path": "street.mp4", "keys": "keys", "truth": None}
            | {"truth_keys": 1, "frames_per_second": 25, "scene_threshold": None},
            **{stage: {"backend": None} for stage in ("segmentation", "instances", "optical_flow")},
            "train": {**recipes.GOOD_EDIT.train, "earlier_phases": [], "steps": 2, "batch_size": 1},
        },
        ["synthesize --model edit --video street.mp4 --out edit.mp4"],
        prepare=street_key,
    ),
    "things": Case(
        ["synthesize"],
        {
            "source": {
                "kind": "edit",
                "path": "street.mp4",
                "keys": "marked.keys",
                "truth": None,
                "things": {"car": "blur"},
            }
            | {"truth_keys": 1, "frames_per_second": 25, "scene_threshold": None},
            **{stage: {"backend": None} for stage in ("segmentation", "instances", "optical_flow")},
            "train": recipes.QUICK_EDIT.train,
        },
        prepare=street_mask,
    ),
    "portrait": Case(
        ["train", "synthesize"],
        {
            "source": {
                "kind": "faceforensics",
                "path": "face.mp4",
                "folders": ["."],
                "test_share": 0,
                "test_frames": 3,
                "one_crop": True,
            }
            | {"face_every": 1, "face_lost": 0, "face_enlarge": 2.5}
            | dict.fromkeys(["frames_per_second", "scene_threshold", "splits", "face_follow"]),
            "clips": {"width": 128, "height": 128, "frames": 3},
            **{stage: {"backend": None} for stage in ("segmentation", "instances", "optical_flow")},
            "edges": {"backend": "face_landmarks"},
            "dataset": {"min_frames": 3},
            "train": {**PORTRAIT_TRAINING, "steps": 1},
        },
        ["synthesize --model portrait --video face.mp4 --out portrait.mp4"],
        prepare=lambda: video.write_mp4(
            Path("face.mp4"), video.Video(weights.path_of("demo-face")).read(range(280, 286)), "25/1", 18
        ),
    ),
    "person": Case(
        ["clips"],
        {
            **FOOTAGE,
            "source": {**FOOTAGE["source"], "path": "walk.mp4", "cut_out": True, "real_pixels": True},
            **{stage: {"backend": None} for stage in ("segmentation", "instances")},
            "pose": {"backend": "given"},
        },
        prepare=walk_video,
    ),
    "place": Case(
        ["train", "synthesize", "evaluate"],
        {**GIVEN, "clips": {"full_size": [128, 64]}, "train": {**SHORT, "steps": 1}, "evaluate": {"pairs": 1}},
    ),
    "depth": Case(
        ["extra_maps", "train", "synthesize"],
        {
            **GIVEN,
            "train": SHORT,
            "extra_maps": {"depth": {"backend": "transformers", "options": {"weights": "depth"}}},
        },
        prepare=lambda: save_tiny_model("depth"),
    ),
    "pairs": Case(
        ["train", "synthesize"],
        {
            **{stage: {"backend": None} for stage in ("segmentation", "instances")},
            "extra_maps": {"depth": {"backend": "given", "meaning": "picture"}},
            "train": {**SHORT, "steps": 1, "generator": {"width": 4, "residual": True, "grey": True}},
        },
        ["synthesize --model pairs --video depths --out pairs.mp4"],
        prepare=depth_frames,
    ),
    "refiner": Case(
        ["train", "synthesize"],
        {
            **{stage: {"backend": None} for stage in ("segmentation", "instances")},
            "edges": {"backend": "canny"},
            "train": {
                **SHORT,
                "steps": 1,
                "refiner": {"coarse_side": 16, "crop": 16, "single_frame_steps": 1, "steps": 2, "discriminators": True},
            },
        },
        ["synthesize --model refiner --video street.mp4 --out refined.mp4"],
        prepare=street_video,
    ),
    "refined-labels": Case(
        ["train", "synthesize"],
        {
            "segmentation_model": {"max_side": 16},
            "segmentation": {"max_side": 16, "weights_from": "refined-labels"},
            "train": {
                **SHORT,
                "steps": 1,
                "generator": {"width": 4, "foreground": True},
                "refiner": {"coarse_side": 16, "crop": 16, "single_frame_steps": 1, "steps": 2, "focus": 0.5},
            },
        },
    ),
    "moving-textures": Case(
        ["train", "synthesize"],
        {
            "train": {
                **SHORT,
                "steps": 1,
                "generator": {"width": 4, "computed_motion": True},
                "appearance": "colours",
                "refiner": {
                    "coarse_side": 16,
                    "crop": 16,
                    "single_frame_steps": 0,
                    "steps": 2,
                    "sequence_frames": 1,
                    "base_frames": "degraded",
                },
            },
        },
    ),
    "captions": Case(
        ["captions"],
        {**TWO_FRAMES, "captions": {"backend": "transformers", "options": {"weights": "llava", "max_tokens": 3}}},
        prepare=lambda: save_tiny_captioner("llava"),
    ),
    "scores": Case(
        [],
        commands=[
            "score long.mp4 long.mp4 --metrics ssim,lpips,fvd,edge_f1,dino_frechet",
            "score street.mp4 street.mp4 --only fid,kid",
        ],
        prepare=untrained_scores,
    ),
    "hed": Case(["edges"], {**TWO_FRAMES, "edges": {"backend": "hed"}}),
    "raft": Case(
        ["optical_flow"],
        {
            **TWO_FRAMES,
            "optical_flow": {
                "backend": "torchvision_raft",
                "options": {"model": "raft_small", "weights": "raft.pth", "updates": 1},
            },
        },
        prepare=untrained("raft.pth", models.optical_flow.raft_small),
    ),
    "masks": Case(
        ["instances"],
        {
            **TWO_FRAMES,
            **GIVEN,
            "instances": {
                "backend": "torchvision_maskrcnn",
                "options": {
                    "weights": "masks.pth",
                    "architecture": "maskrcnn_resnet50_fpn",
                    "shortest_side": 32,
                    "longest_side": 64,
                }
                | {"score": 0.05, "margin": 2, "rest": "none"},
            },
        },
        prepare=untrained("masks.pth", maskrcnn),
    ),
    "people": Case(
        ["pose"],
        {
            **FOOTAGE,
            "source": {**FOOTAGE["source"], "path": "walk.mp4"},
            **{stage: {"backend": None} for stage in ("segmentation", "instances")},
            "pose": {"backend": "detr_mediapipe"},
        },
        prepare=walk_video,
    ),
    "keypoints": Case(
        ["pose"],
        {
            **TWO_FRAMES,
            "pose": {
                "backend": "torchvision_keypoints",
                "options": {"weights": "keypoints.pth", "shortest_side": 32, "min_score": 0.6},
            },
        },
        prepare=untrained("keypoints.pth", models.detection.keypointrcnn_resnet50_fpn, weights_backbone=None),
    ),
}

NOT_COVERED = {
    "ptlflow": "slow with values; `gpu_path large` runs FlowNet2 without them",
    "detectron2_maskrcnn": "detectron2 is not among the installed packages",
    "densepose": "needs detectron2",
    "densepose_and_openpose": "needs detectron2 and OpenPose",
}
"""Stages and backends that take a device, but are in no case, with the reason."""


def write_params(cases: dict[str, Case] = CASES) -> None:
    """Writes params.yaml with a dataset for each case. Jobs run in this process."""
    values = yaml_file.read(paths.release("params.yaml"))
    smoke, values["datasets"] = values["datasets"]["smoke"], {}
    values["machine"] |= {"device": "cuda", "threads": 1, "workers": 1, "stall_seconds": None}
    for name, case in cases.items():
        values["datasets"][name] = {
            section: {**smoke.get(section, {}), **case.settings.get(section, {})} for section in smoke | case.settings
        }
        if "kind" in case.settings.get("source", {}):
            values["datasets"][name]["source"] = case.settings["source"]
        values["datasets"][name]["segmentation"]["weights_from"] = name
    paths.PARAMS.write_text(json.dumps(values, indent=2))


def in_order(stages: Iterable[str]) -> list[str]:
    """Returns these stages and all that they need."""
    needs, todo = {}, list(stages)
    while todo:
        if (name := todo.pop()) not in needs:
            needs[name] = STAGES[name].reads()
            todo += needs[name]
    if {"methods", "train"} <= needs.keys():  # the tables take that model
        needs["methods"] = [*needs["methods"], "train"]
    return list(TopologicalSorter(needs).static_order())


def run(dataset: str, *stages: str) -> None:
    for stage in stages:
        if stage == "clips":
            raw_scan.scan(dataset)
        failed = runner.run(stage, dataset).failed
        assert not failed, f"{stage}@{dataset}: {failed[0].trace or failed[0].problem}"
