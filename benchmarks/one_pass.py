"""The baseline of `benchmarks.preprocessing`: frames, edges and flow of a video in one pass, without any checks.

    python one_pass.py VIDEO FOLDER

It stores H.264 frames, packed Canny edges, and DIS flow at a quarter of the size, and prints the number of frames.
"""

import sys
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np
from numcodecs import Zstd

X264 = {"preset": "ultrafast", "crf": "13", "g": "8", "threads": "1"}


def main(video: str, folder: Path) -> None:
    cv2.setNumThreads(1)
    compress, dis = Zstd(level=1).encode, cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    folder.mkdir()
    with av.open(video) as raw, av.open(str(folder / "frames.mp4"), "w") as copy, (folder / "maps").open("wb") as maps:
        source = raw.streams.video[0]
        decoder = source.codec_context
        decoder.thread_count = 1
        encoder: Any = copy.add_stream("libx264", source.average_rate, X264, width=decoder.width, height=decoder.height)
        previous, count = None, 0
        for decoded in raw.decode(source):
            yuv: Any = decoded.to_ndarray(format="yuv420p")
            copy.mux(encoder.encode(av.VideoFrame.from_ndarray(yuv, format="yuv420p")))
            luma = yuv[: decoded.height]
            maps.write(compress(np.packbits(cv2.Canny(luma, 100, 200))))
            quarter = cv2.resize(luma, (decoded.width // 4, decoded.height // 4), interpolation=cv2.INTER_AREA)
            if previous is not None:
                flow = dis.calc(quarter, previous, None)
                maps.write(compress(np.rint(64 * flow).astype(np.int16)))  # in sixteenths of a full-size pixel
            previous, count = quarter, count + 1
        copy.mux(encoder.encode())
    print(count)


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
