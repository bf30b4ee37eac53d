"""Runs the trained network of a look on a frame."""

from dataclasses import dataclass

import cv2
import numpy as np
import torch

from pipeline.io.images.pixels import Picture, change_strength, fitting_size, resized
from vid2vid_apps.edit.look.blending import Change, multiply_by_weight
from vid2vid_apps.edit.look.edit_network import EditNetwork

LEAST_CHANGE = 0.75
"""In levels of 255. Smaller changes are dropped, so that the footage around a local edit stays as it is.
Twice as much is kept whole."""


@dataclass(frozen=True)
class LookNetwork:
    network: EditNetwork
    side: int
    """The longer side of its training frames. Larger ones are shrunk."""

    @torch.inference_mode()
    def __call__(self, rgb: Picture) -> Change:
        """Returns what to add to the frame, at the size that the network sees."""
        small = torch.from_numpy(np.array(resized(rgb, fitting_size(rgb.shape[1::-1], self.side))))
        image = (small.movedim(-1, 0).float() / 127.5 - 1)[None].to(next(self.network.parameters()).device)
        edited = (image + self.network.change(image)).clamp(-1, 1)
        change = (127.5 * (edited - image))[0].movedim(0, -1).contiguous().cpu().numpy()
        # 0 up to LEAST_CHANGE, and 1 from twice that
        kept = np.clip(cv2.blur(change_strength(change), (5, 5)) / LEAST_CHANGE - 1, 0, 1)
        return multiply_by_weight(change, kept)
