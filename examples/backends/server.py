"""A caption backend that calls a server with OpenAI's chat interface, such as vLLM.

captions: {backend: backends/server.py, options: {model: NAME}}

Set OPENAI_BASE_URL to its address, such as http://localhost:8000/v1. The address and the key are not options, so they
stay out of git, and changing them recomputes nothing.
"""

import base64
import os
from collections.abc import Callable

import cv2
import httpx
import numpy as np


def as_image(rgb: np.ndarray) -> dict[str, object]:
    jpeg = base64.b64encode(cv2.imencode(".jpg", rgb[..., ::-1])[1].tobytes()).decode()
    return {"type": "image_url", "image_url": {"url": f"data:image/jpeg;base64,{jpeg}"}}


def build(model: str, prompt: str = "Describe this video in one sentence.") -> Callable[[np.ndarray], str]:
    def describe(rgb: np.ndarray) -> str:
        content = [*map(as_image, rgb), {"type": "text", "text": prompt}]
        response = httpx.post(
            os.environ["OPENAI_BASE_URL"] + "/chat/completions",
            headers={"Authorization": f"Bearer {os.environ.get('OPENAI_API_KEY', 'none')}"},
            json={"model": model, "messages": [{"role": "user", "content": content}]},
            timeout=300,
        )
        return str(response.raise_for_status().json()["choices"][0]["message"]["content"])

    return describe
