"""Writes HDR videos."""

from pathlib import Path
from typing import Any

import av
import numpy as np

BRIGHTNESS = np.array([0.2627, 0.6780, 0.0593])


def write(
    path: Path, signal: np.ndarray, curve: int, *, codec: str = "ffv1", full_range: bool = False, degrees: int = 0
) -> None:
    """Writes a video with 10 bits and one frame."""
    luma = signal @ BRIGHTNESS
    planes = [luma, (signal[..., 2] - luma) / 1.8814, (signal[..., 0] - luma) / 1.4746]
    scale, offset = ((1023, 1023), (0, 512)) if full_range else ((876, 896), (64, 512))
    yuv = np.stack([planes[0] * scale[0] + offset[0], *(plane * scale[1] + offset[1] for plane in planes[1:])])
    frame = av.VideoFrame(signal.shape[1], signal.shape[0], "yuv444p10le")
    for plane, values in zip(frame.planes, yuv.round().clip(0, 1023).astype("<u2"), strict=True):
        plane.update(np.pad(values, ((0, 0), (0, plane.line_size // 2 - values.shape[1]))).tobytes())
    with av.open(str(path), "w") as container:
        stream: Any = container.add_stream(codec, rate=30)
        stream.codec_context.height, stream.codec_context.width, stream.codec_context.pix_fmt = (
            *signal.shape[:2],
            "yuv444p10le",
        )
        # With B-frames, libx265 gives the only frame of a video a decoding time from uninitialized memory.
        stream.codec_context.options = {"crf": "1", "bf": "0"} if codec != "ffv1" else {}
        stream.set_display_rotation(degrees)
        for one in (stream.codec_context, frame):
            one.colorspace, one.color_primaries, one.color_trc, one.color_range = 9, 9, curve, 2 if full_range else 1
        frame.pts = 0
        container.mux([*stream.encode(frame), *stream.encode(None)])
