"""The server of `vid2vid label`, without a browser."""

import json

import numpy as np
import pytest
from starlette.testclient import TestClient

from pipeline.io.palettes import Class
from pipeline.web.label import server
from pipeline.web.label.pictures import Pictures


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({}, 200),
        ({"origin": "http://localhost:4210"}, 200),
        ({"origin": "https://other.example"}, 403),
        ({"origin": "http://localhost:8000"}, 403),
        ({"origin": "null"}, 403),
        ({"origin": "http://other.example:4210", "host": "other.example:4210"}, 400),
    ],
)
def test_pages_of_other_sites_cannot_save_labels(monkeypatch, headers, status):
    monkeypatch.setattr(server, "LabelPropagator", lambda _: None)  # takes seconds, and saving does not use it
    saved = []
    pictures = Pictures(
        np.zeros((1, 32, 32, 3), np.uint8), np.zeros((1, 32, 32), np.uint8), (Class(0, "road", (1, 2, 3)),)
    )
    client = TestClient(server.application("mine", pictures, "trains", saved.append), base_url="http://localhost:4210")
    body = json.dumps({"ids": pictures.label.tolist(), "classes": [{"id": 0, "name": "sky", "colour": [1, 2, 3]}]})
    answer = client.post("/save", content=body, headers={"content-type": "text/plain", **headers})
    assert (answer.status_code, len(saved)) == (status, int(status == 200))


@pytest.mark.parametrize("address", ["/save", "/labels"])
def test_a_malformed_request_gets_a_sentence(monkeypatch, address):
    monkeypatch.setattr(server, "LabelPropagator", lambda _: None)
    pictures = Pictures(
        np.zeros((1, 32, 32, 3), np.uint8), np.zeros((1, 32, 32), np.uint8), (Class(0, "road", (1, 2, 3)),)
    )
    answer = TestClient(server.application("mine", pictures, "trains", str), base_url="http://localhost").post(
        address, content="[]"
    )
    assert answer.status_code == 400 and "the request is malformed" in answer.text
