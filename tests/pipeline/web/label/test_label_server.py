"""The server of `vid2vid label`, without a browser."""

import numpy as np
import pytest
from starlette.testclient import TestClient

from pipeline import paths
from pipeline.io.palettes import Class
from pipeline.web.label import server
from pipeline.web.label.pictures import Pictures


@pytest.fixture
def client(project, monkeypatch):
    monkeypatch.setattr(server, "LabelPropagator", lambda _: None)  # takes seconds, and saving does not use it
    rgb = np.zeros((1, 32, 32, 3), np.uint8)
    pictures = Pictures(rgb, *np.moveaxis(rgb, -1, 0), (Class(0, "road", (1, 2, 3)),))
    return TestClient(server.application("mine", pictures, "trains", str, None), base_url="http://localhost:4210")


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
def test_pages_of_other_sites_cannot_save_labels(client, headers, status):
    answer = client.post(
        "/save", content=client.get("/load").content, headers={"content-type": "text/plain", **headers}
    )
    assert (answer.status_code, paths.own_labels("mine").exists()) == (status, status == 200)


def test_a_page_of_another_dataset_cannot_save_labels(client):
    answer = client.post("/save", content=client.get("/load").content.replace(b"mine.labels", b"other.labels"))
    assert "this address now shows data/mine.labels" in answer.text and not paths.own_labels("mine").exists()


@pytest.mark.parametrize("address", ["/save", "/labels"])
def test_a_malformed_request_gets_a_sentence(client, address):
    for content in (b"[]", client.get("/load").content[:-1]):
        answer = client.post(address, content=content)
        assert answer.status_code == 400 and "the request is malformed" in answer.text
