"""Generating a video with the included street model, compared with the video's own duration at 15 frames per second."""

import argparse

from benchmarks.measure import median_seconds, print_table
from pipeline import sample_world
from pipeline.commands.pretrained import synthesize


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.synthesis", description=__doc__)
    parser.add_argument("--frames", type=int, default=120)
    parser.add_argument("--device", choices=["cpu", "cuda"], default="cpu")
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    street = list(sample_world.render(city=2, seed=1, num_frames=arguments.frames, width=256, height=128))
    labels, instances = [frame.label for frame in street], [frame.instance for frame in street]
    video = {"video": lambda: synthesize("pretrained/street", labels, instances, arguments.device)}
    seconds = median_seconds(video, arguments.rounds)["video"]
    row = [f"{arguments.frames} frames of 256x128", f"{seconds:.1f} s", f"{arguments.frames / 15:.1f} s"]
    print_table(["generate", "time", "duration of the video"], [row])


if __name__ == "__main__":
    main()
