"""Captions by an image-text-to-text model of the library transformers, such as SmolVLM2 or Qwen-VL."""

import re
from pathlib import Path
from typing import Any

import numpy as np
import torch
from jaxtyping import UInt8
from PIL import Image

from pipeline.preprocessing.backends.captions import Describe
from pipeline.preprocessing.segmenter.pretrained_network import from_folder
from pipeline.weights import load_once, path_of

PROMPT = (
    "These are frames of one video. "
    "Describe the video in one or two sentences: the main subject, what it does, and the place."
)
WITHOUT_PROMPT = ("blip", "blip-2", "git")
"""These model types would continue a prompt instead of answering it."""
THINKING = re.compile(r".*</think>|<think>.*", re.DOTALL)


def build(device: str, weights: str, prompt: str | None = None, max_tokens: int = 60) -> Describe:
    """Loads a vision-language model that describes clips.

    `weights`: OWNER/MODEL@COMMIT on the Hugging Face hub, or a folder that `save_pretrained` has written.
    `prompt`: by default PROMPT, or none for BLIP, BLIP-2 and GIT.
    """
    network, processor = load_once(_load, path_of(weights), device)
    if prompt is None and network.config.model_type not in WITHOUT_PROMPT:
        prompt = PROMPT

    def describe(rgb: UInt8[np.ndarray, "b h w 3"]) -> str:
        inputs = _prepare(processor, [*map(Image.fromarray, rgb)], prompt).to(device, network.dtype)
        tokens = network.generate(**inputs, max_new_tokens=max_tokens, do_sample=False)[0].tolist()
        answer = _answer_tokens(tokens, inputs, network.config)
        text = THINKING.sub("", processor.decode(answer, skip_special_tokens=True))
        return text if len(answer) < max_tokens else f"{text}..."  # tells the stage that it was cut off

    return describe


def _answer_tokens(tokens: list[int], inputs: Any, config: Any) -> list[int]:
    """Removes the prompt from the output. Without one, a model begins with any image tokens and one start token."""
    if "input_ids" not in inputs:
        return [token for token in tokens if token != getattr(config, "image_token_id", None)][1:]
    question = inputs["input_ids"][0].tolist()
    return tokens[len(question) :] if tokens[: len(question)] == question else tokens


def _load(folder: Path, device: str) -> tuple[Any, Any]:
    dtype = torch.float32 if device == "cpu" else "auto"  # large models only fit a GPU in their own half precision
    network, processor = from_folder(folder, "AutoModelForImageTextToText", "captions", "AutoProcessor", dtype)
    if hasattr(processor.image_processor, "do_image_splitting"):  # SmolVLM would cut each frame into 13 tiles
        processor.image_processor.do_image_splitting = False
    return network.to(device), processor


def _prepare(processor: Any, images: list[Image.Image], prompt: str | None) -> Any:
    """Returns the inputs of the network. A model that was not trained to chat takes only the middle frame."""
    if not processor.chat_template:
        return processor(images=images[len(images) // 2], text=prompt, return_tensors="pt")
    content = [*({"type": "image", "image": image} for image in images), {"type": "text", "text": prompt}]
    options = {"add_generation_prompt": True, "tokenize": True, "return_dict": True, "return_tensors": "pt"}
    if "enable_thinking" in processor.chat_template:
        options["enable_thinking"] = False
    return processor.apply_chat_template([{"role": "user", "content": content}], **options)
