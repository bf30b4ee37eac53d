"""A small stand-in for the Hugging Face hub on this machine, and tiny segmentation models with random
weights for it.
"""

import hashlib
import json
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Event, Thread
from urllib.parse import urlsplit

import pytest
import torch

COMMIT, CONVERTED = "a" * 40, "c" * 40
NAMES = ["road", "tree, flora", "sky", "car"]


def save_segformer(folder: Path) -> Path:
    """Never finds the class `tree`."""
    from transformers import SegformerConfig, SegformerForSemanticSegmentation, SegformerImageProcessor  # takes seconds

    torch.manual_seed(0)
    ones = [1] * 4
    config = SegformerConfig(
        hidden_sizes=[8] * 4, num_attention_heads=ones, depths=ones, decoder_hidden_size=8, **_classes()
    )
    model = SegformerForSemanticSegmentation(config)
    torch.nn.init.normal_(model.decode_head.classifier.weight)
    model.decode_head.classifier.bias.data[1] = -1000
    return _save(folder, model, SegformerImageProcessor(size={"height": 64, "width": 64}))


def save_mask2former(folder: Path) -> Path:
    from transformers import (
        Mask2FormerConfig,
        Mask2FormerForUniversalSegmentation,
        Mask2FormerImageProcessor,
        SwinConfig,
    )

    torch.manual_seed(0)
    stages = [f"stage{n}" for n in range(1, 5)]
    backbone = SwinConfig(embed_dim=8, depths=[1] * 4, num_heads=[1] * 4, window_size=4, out_features=stages)
    sizes = dict.fromkeys(
        ("feature_size", "mask_feature_size", "hidden_dim", "encoder_feedforward_dim", "dim_feedforward"), 32
    )
    config = Mask2FormerConfig(
        backbone_config=backbone,
        encoder_layers=1,
        decoder_layers=2,
        num_attention_heads=2,
        num_queries=9,
        **sizes,
        **_classes(),
    )
    model = Mask2FormerForUniversalSegmentation(config)
    for weight in model.parameters():
        if weight.ndim > 1:
            torch.nn.init.normal_(weight, std=0.3)  # otherwise its masks are the same everywhere
    return _save(folder, model, Mask2FormerImageProcessor(size={"shortest_edge": 64, "longest_edge": 128}))


def save_dpt(folder: Path) -> Path:
    from transformers import DPTConfig, DPTForSemanticSegmentation, DPTImageProcessor

    torch.manual_seed(0)
    sizes = dict.fromkeys(("hidden_size", "intermediate_size", "fusion_hidden_size"), 8) | {
        "neck_hidden_sizes": [8] * 4
    }
    config = DPTConfig(
        image_size=64,
        num_hidden_layers=4,
        num_attention_heads=1,
        backbone_out_indices=[0, 1, 2, 3],
        **sizes,
        **_classes(),
    )
    return _save(folder, DPTForSemanticSegmentation(config), DPTImageProcessor(size={"height": 64, "width": 64}))


def _classes() -> dict:
    return {"id2label": dict(enumerate(NAMES)), "label2id": {name: n for n, name in enumerate(NAMES)}}


def _save(folder: Path, model, processor) -> Path:
    model.save_pretrained(folder)
    processor.save_pretrained(folder)
    return folder


@contextmanager
def serving(
    models: dict[str, Path],
    offered: dict[str, Path] | None = None,
    *,
    silent_at: str | None = None,
    reset_at: str | None = None,
) -> Iterator[tuple[str, list[str]]]:
    """Serves folders as models OWNER/NAME, and those in `offered` as pull requests.
    Yields the address, and a list of all requests.

    Requests that contain `silent_at` get no answer for 5 seconds.
    For those that contain `reset_at`, the connection is reset.
    """
    offered, requests, stopped = offered or {}, [], Event()

    class Hub(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            path = urlsplit(self.path).path
            requests.append(request := f"{self.command} {path}")
            if silent_at and silent_at in request and stopped.wait(5):
                return
            if reset_at and reset_at in request:
                self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                return self.connection.close()
            _, *parts = path.split("/")
            if parts[:2] == ["api", "models"] and (name := "/".join(parts[2:4])) in models:
                return self.answer(
                    json.dumps(
                        self.discussions(name) if parts[4:] == ["discussions"] else self.about(name, parts[5:])
                    ).encode()
                )
            name, commit, file = "/".join(parts[:2]), parts[3] if len(parts) > 3 else "", parts[-1]
            file = (offered if commit == CONVERTED else models).get(name, Path("/nowhere")) / file
            if parts[2:3] == ["resolve"] and file.is_file():
                return self.answer(file.read_bytes(), commit)
            self.send_response(404)
            self.send_header("X-Error-Code", "RepoNotFound")
            self.end_headers()

        do_HEAD = do_GET

        def about(self, name: str, revision: list[str]) -> dict:
            folder, commit = (offered[name], CONVERTED) if revision and revision != [COMMIT] else (models[name], COMMIT)
            files = [{"rfilename": file.name, "size": file.stat().st_size} for file in sorted(folder.iterdir())]
            config = json.loads((folder / "config.json").read_text()) if (folder / "config.json").is_file() else None
            return {"id": name, "sha": commit, "siblings": files, "cardData": {"license": "mit"}, "config": config}

        def discussions(self, name: str) -> dict:
            pull = {
                "num": 3,
                "title": "Adding safetensors",
                "repo": {"name": name, "type": "model"},
                "author": {"name": "SFconvertbot"},
            }
            pull |= {"isPullRequest": True, "status": "open", "createdAt": "2023-01-01T00:00:00.000Z"}
            found = [pull] if name in offered else []
            return {"discussions": found, "count": len(found), "start": 0}

        def answer(self, content: bytes, commit: str = "") -> None:
            self.send_response(200)
            self.send_header("Content-Length", str(len(content)))
            if commit:
                self.send_header("X-Repo-Commit", commit)
                self.send_header("ETag", f'"{hashlib.sha256(content).hexdigest()}"')
            self.end_headers()
            if self.command == "GET":
                self.wfile.write(content)

        def log_message(self, *_) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Hub) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", requests
        stopped.set()
        server.shutdown()


def use(address: str, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Lets huggingface_hub in this process ask this address, and store everything in the folder."""
    from huggingface_hub import constants

    monkeypatch.setattr(constants, "ENDPOINT", address)
    monkeypatch.setattr(constants, "HUGGINGFACE_CO_URL_TEMPLATE", address + "/{repo_id}/resolve/{revision}/{filename}")
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(folder / "hub"))
    monkeypatch.setenv("V2V_WEIGHTS", str(folder / "weights"))
