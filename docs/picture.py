"""Makes the README's pictures.

`python -m docs.picture street` uses the included model, and `python -m docs.picture NAME [--video]` the test clips of a
finished dataset.
`python -m docs.picture demo-street`, `demo-edit` and `demo-portrait` use the results of these demos.
`python -m docs.picture maps` uses a dataset named maps, which has all five.
`python -m docs.picture denoising MODEL VIDEO` uses the model of `benchmarks.resolution`, and the juggler of SAM 2.
`python -m docs.picture reference-frame MODEL VIDEO` uses a model of `--task edges --reference`, and SAM 2's coffee.
`python -m docs.picture photograph MODEL VIDEO` uses a model of `--task person --reference`, and an unseen signer.
"""

import sys
from collections.abc import Sequence
from itertools import islice
from pathlib import Path

import cv2
import numpy as np
import torch
from PIL import Image, ImageDraw, ImageOps
from torchvision.utils import flow_to_image

import vid2vid
from benchmarks.resolution import add_noise
from pipeline import paths, sample_world
from pipeline.commands.pretrained import synthesize
from pipeline.engine.checkpoints.named_models import load
from pipeline.inference import examples
from pipeline.inference.map_model import MapModel
from pipeline.io import arrays, palettes
from pipeline.io.palettes import colours
from pipeline.io.split_table import read_index
from pipeline.io.video import Video
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.keypoints import pose_map
from pipeline.vision import visualize
from pipeline.vision.boxes import Box

FOLDER = Path(__file__).with_name("images")
GAP = 4
STREETS = (3, 5)
"""Seeds."""
VANISHING_POINT, CAR_POSITION = (110, 67), (-52, 27)
"""In pixels of the highway's maps: where its lanes meet, and from there to the bottom of the added car."""


def street() -> None:
    """Two streets that the included model has never seen: label maps above, what was made from them below."""
    columns = []
    for seed in STREETS:
        drawn = list(sample_world.render(seed=seed, city=2, num_frames=60, width=256, height=128))
        labels = [frame.label for frame in drawn]
        made = synthesize("pretrained/street", labels, [frame.instance for frame in drawn])
        columns.append([palettes.load("sample_street").paint(np.stack(labels)), made])
    animate("street", columns, num_frames=60, frames_per_second=15)


def highway() -> None:
    """The maps of the test clip with a car that pulls away in the next lane, and the film that is made of them."""
    model = load("demo-street")
    example = examples.from_dataset(model.name, model.kind)
    maps, car = example.maps, {name: values[0] for name, values in example.objects.items()}
    box, num_frames = Box.around_mask(car["instance"]), len(maps["label"])
    for t, nearness in enumerate(np.linspace(1.25, 0.9, num_frames)):
        size = np.round(box.size * nearness).astype(int)
        bottom_middle = np.array(VANISHING_POINT) + nearness * np.array(CAR_POSITION)
        place = Box(*np.round(bottom_middle - size * (0.5, 1)).astype(int), *size).slices
        added = {
            name: cv2.resize(values[box.slices], size, interpolation=cv2.INTER_NEAREST_EXACT)
            for name, values in car.items()
        }
        inside = added["instance"] > 0
        added |= {"instance": inside * 20_000, "edge": added["edge"][..., None]}
        for name, values in maps.items():
            values[t][place][inside] = added[name][inside]
    frames = []
    for label, rgb in zip(maps["label"], model.generate(maps, full_size=True), strict=True):
        drawn = cv2.resize(model.kind.draw({"label": label}), rgb.shape[1::-1], interpolation=cv2.INTER_NEAREST_EXACT)
        frames.append(grid([[drawn], [rgb]]))
    frames[0].save(
        FOLDER / "demo-street.webp", save_all=True, append_images=frames[1:], duration=60, loop=0, quality=70
    )


def edit() -> None:
    """Every second frame of the grey footage and of the result. A line wipes from one to the other, and back."""
    grey, result = Video(paths.DATA / "demo-edit.grey.mp4"), Video(Path("reports/demo-edit/result.mp4"))
    frames = []
    for t, (before, after) in list(enumerate(zip(grey, result, strict=True)))[::2]:
        x = round(grey.width * (0.3 + 0.22 * np.cos(2 * np.pi * t / len(grey))))
        wiped = np.concatenate([before[:, :x], np.full_like(before[:, :GAP], 255), after[:, x + GAP :]], axis=1)
        frames.append(Image.fromarray(wiped).resize((800, 450), Image.Resampling.LANCZOS))
    frames[0].save(FOLDER / "demo-edit.webp", save_all=True, append_images=frames[1:], duration=67, loop=0, quality=70)


def portrait() -> None:
    """Every second frame of the first test clip, generated and real, at their full size."""
    name = read_index(paths.stage("demo-portrait", "dataset"), "test").iloc[0]["clip"]
    made, real = (
        arrays.reading(paths.stage("demo-portrait", stage) / name / "frames.zip")["rgb"]
        for stage in ("synthesize", "clips")
    )
    frames = [grid([[made[t]], [real[t]]]) for t in range(0, len(made), 2)]
    frames[0].save(
        FOLDER / "demo-portrait.webp", save_all=True, append_images=frames[1:], duration=67, loop=0, quality=80
    )


def test_clip(dataset: str, *, as_video: bool) -> None:
    """The first test clip: maps, generated frames, real frames.

    As four frames below each other, or as videos side by side.
    """
    name, start = read_index(paths.stage(dataset, "dataset"), "test").iloc[0][["clip", "start"]]
    made, real = (
        arrays.reading(paths.stage(dataset, stage) / name / "frames.zip")["rgb"] for stage in ("synthesize", "clips")
    )
    maps = Maps.of_clip(dataset, name)
    if as_video:
        pictures = [maps.picture(start + t) for t in range(len(made))]
        size = 416, round(416 * made[0].shape[0] / made[0].shape[1])
        videos = (pictures, made[:], real[start:])
        small = [[[cv2.resize(rgb, size, interpolation=cv2.INTER_AREA) for rgb in video]] for video in videos]
        animate(dataset, small, num_frames=len(made), frames_per_second=15, zoom=1, quality=75)
        return
    times = np.linspace(0, len(made) - 1, 4).round().astype(int).tolist()
    columns = [[maps.picture(start + t), made[t], real[start + t]] for t in times]
    grid(columns).convert("RGB").save(FOLDER / f"{dataset}.jpg", quality=90)


def five_maps() -> None:
    windows = vid2vid.open_dataset("maps", frames=1)
    one = {name: values[0].numpy() for name, values in windows[len(windows) // 2].items()}
    assert windows.palette
    objects = np.array([(0, 0, 0), *colours.distinct_colours(int(one["instance"].max()))], np.uint8)
    flow = flow_to_image(torch.from_numpy(one["optical_flow_1"]).float().permute(2, 0, 1))
    pictures = {
        "rgb": one["rgb"],
        "label": windows.palette.paint(one["label"]),
        "instance": objects[one["instance"]],
        "optical_flow_1": flow.permute(1, 2, 0).numpy(),
        "keypoints": pose_map.draw_keypoints(one["keypoints"], *one["rgb"].shape[:2]),
        "edge": one["edge"].repeat(3, axis=-1),
    }
    tiles = []
    for name, picture in pictures.items():
        tile = ImageOps.expand(Image.fromarray(picture), (0, 34, 0, 0), "#24292f")
        ImageDraw.Draw(tile).text((10, 4), name, "white", font_size=22)
        tiles.append(np.asarray(tile))
    grid([tiles[column::3] for column in range(3)]).save(FOLDER / "maps.webp", quality=80)


def denoising() -> None:
    """A crop of a video with added noise, beside the same crop of the model's output. It plays back and forth."""
    noisy = add_noise(list(islice(vid2vid.read_video(sys.argv[3]), 10)))
    videos = noisy, list(vid2vid.load(sys.argv[2]).translate(noisy))
    columns = [[[video[t][40:380, 540:960] for t in (*range(3, 10), *range(8, 3, -1))]] for video in videos]
    animate("denoising", columns, num_frames=12, frames_per_second=12, zoom=1, quality=85)


def with_first_frame(num_frames: int) -> list[list[np.ndarray]]:
    """Returns the maps of a video, its first frame as the reference, the generated video and the real one."""
    model, real = vid2vid.load(sys.argv[2]), list(islice(vid2vid.read_video(sys.argv[3]), num_frames))
    assert isinstance(model, MapModel)
    with arrays.temporary_folder() as folder:
        maps = model.find_maps(real, folder)
        drawn = [maps.picture(t) for t in range(len(real))]
    return [drawn, [real[0]] * len(real), list(model.with_reference(real[0]).translate(real)), real]


def reference_frame() -> None:
    """Above: the maps and the reference. Below: the generated video and the real one."""
    videos = with_first_frame(31)
    small = [[cv2.resize(frame, (416, 240), interpolation=cv2.INTER_AREA) for frame in video] for video in videos]
    animate("reference-frame", [small[::2], small[1::2]], num_frames=31, frames_per_second=15, zoom=1, quality=75)


def photograph() -> None:
    """The poses, the reference, the generated video and the real one, side by side."""
    videos = with_first_frame(60)
    small = [[cv2.resize(rgb[:, 110:510], (280, 336), interpolation=cv2.INTER_AREA) for rgb in one] for one in videos]
    animate("photograph", [[one] for one in small], num_frames=len(small[0]), frames_per_second=15, zoom=1, quality=75)


def animate(
    name: str,
    columns: Sequence[Sequence[Sequence[np.ndarray]]],
    *,
    num_frames: int,
    frames_per_second: int,
    zoom: int = 2,
    quality: int = 60,
) -> None:
    frames = [grid([[video[t] for video in column] for column in columns]) for t in range(num_frames)]
    larger = [frame.resize((zoom * frame.width, zoom * frame.height), Image.Resampling.BICUBIC) for frame in frames]
    larger[0].save(
        FOLDER / f"{name}.webp",
        save_all=True,
        append_images=larger[1:],
        duration=1000 // frames_per_second,
        loop=0,
        quality=quality,
    )


def grid(columns: list[list[np.ndarray]]) -> Image.Image:
    rows = [visualize.side_by_side(list(row), GAP) for row in zip(*columns, strict=True)]
    space = np.zeros((GAP, *rows[0].shape[1:]), np.uint8)
    return Image.fromarray(np.concatenate([part for row in rows for part in (space, row)][1:]))


if __name__ == "__main__":
    if special := {
        "maps": five_maps,
        "street": street,
        "denoising": denoising,
        "reference-frame": reference_frame,
        "photograph": photograph,
        "demo-street": highway,
        "demo-edit": edit,
        "demo-portrait": portrait,
    }.get(sys.argv[1]):
        special()
    else:
        test_clip(sys.argv[1], as_video="--video" in sys.argv)
