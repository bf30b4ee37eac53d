"""The page of `vid2vid label`, clicked through in a real browser."""

from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np
import pytest
from PIL import Image

from pipeline import params
from pipeline.io.palettes import Class
from pipeline.params.file import load
from pipeline.sample_world import RenderedFrame, render
from pipeline.web.label import pictures, server
from pipeline.web.label.footage import FootageFrames
from pipeline.web.label.pictures import Pictures
from tests.conftest import REPOSITORY

if TYPE_CHECKING:
    from pathlib import Path

    from playwright.sync_api import Browser, Page

ROAD, BUILDING, SKY = 0, 2, 10
"""Ids of the rendered street."""


@pytest.fixture(scope="module")
def street() -> list[RenderedFrame]:
    return [next(render(city=2, seed=seed, num_frames=1, width=208, height=104)) for seed in range(3)]


@pytest.fixture(scope="module")
def given(street: list[RenderedFrame]) -> Pictures:
    """Houses have the same label as the ground, and the sky has two."""
    label = np.stack([np.where(frame.label == SKY, 0, 1).astype(np.uint8) for frame in street])
    label[:, :, 104:][label[:, :, 104:] == 0] = 2
    classes = (Class(0, "part 1", (200, 60, 60)), Class(1, "part 2", (60, 60, 200)), Class(2, "part 3", (0, 200, 200)))
    return Pictures(np.stack([frame.rgb for frame in street]), label, classes)


def place(page: "Page", picture: int, x: float, y: float) -> tuple[float, float]:
    box = page.locator(".paper canvas").nth(picture).bounding_box()
    return box["x"] + x * box["width"], box["y"] + y * box["height"]


def name(page: "Page", x: float, y: float, text: str) -> None:
    """Clicks a part of the first picture, and types its name."""
    page.mouse.click(*place(page, 0, x, y))
    with page.expect_response("**/labels"):
        page.keyboard.type(text)
        page.keyboard.press("Enter")


def draw(page: "Page", picture: int, start: tuple[float, float], end: tuple[float, float]) -> None:
    page.mouse.move(*place(page, picture, *start))
    page.mouse.down()
    page.mouse.move(*place(page, picture, *end), steps=5)
    with page.expect_response("**/labels"):
        page.mouse.up()


@pytest.mark.browser
def test_a_part_is_named_corrected_and_saved(street, given, serve, chromium: "Browser", tmp_path: "Path") -> None:
    def save(corrected: Pictures) -> str:
        pictures.save(corrected, tmp_path / "mine.labels")
        return "Saved."

    page = chromium.new_page(viewport={"width": 1280, "height": 900})
    errors = []
    page.on("pageerror", lambda error: errors.append(str(error)))
    page.goto(serve(server.application("mine", given, "trains the model", save)))
    page.locator(".paper canvas").nth(2).wait_for()
    name(page, 0.4, 0.8, "road")
    name(page, 0.45, 0.2, "sky")
    name(page, 0.55, 0.2, "sky")  # joins both parts
    assert page.get_by_role("status").inner_text() == "part 3 and sky are one class now. Undo separates them."

    page.get_by_role("button", name="New class").click()
    page.keyboard.type("<b>house</b>")
    page.keyboard.press("Enter")
    draw(page, 0, (0.85, 0.05), (0.95, 0.4))
    draw(page, 0, (0.05, 0.25), (0.2, 0.35))
    draw(page, 1, (0.05, 0.05), (0.25, 0.3))
    draw(page, 2, (0.05, 0.05), (0.3, 0.3))
    draw(page, 1, (0.3, 0.9), (0.7, 0.9))  # on the road, by mistake
    with page.expect_response("**/labels"):
        page.get_by_role("button", name="Undo").click()
    page.get_by_role("button", name="Save").click()
    page.get_by_text("Saved.").wait_for()
    assert not errors

    saved = pictures.load(tmp_path / "mine.labels")
    ids = {one.name: one.id for one in saved.classes}
    assert ids.keys() == {"sky", "road", "<b>house</b>"}
    for frame, label in zip(street, saved.label, strict=True):
        assert (label[frame.label == SKY] == ids["sky"]).mean() > 0.9
        assert (label[frame.label == ROAD] == ids["road"]).mean() > 0.9
        assert (label[frame.label == BUILDING] == ids["<b>house</b>"]).mean() > 0.6  # also where nobody has drawn


@pytest.mark.browser
def test_any_frame_can_be_added_and_gets_the_classes_of_the_page(
    street, given, serve, chromium: "Browser", tmp_path: "Path"
) -> None:
    for t, frame in enumerate(street):
        Image.fromarray(frame.rgb).save(tmp_path / f"{t}.png")
    shared, saved = load(REPOSITORY / "params.yaml"), []
    source = shared.example("camvid").source.model_copy(
        update={"path": str(tmp_path), "frames": ".", "labels": None, "palette": None}
    )
    frames = FootageFrames(
        source.model_copy(update={"test_sequences": []}),
        shared.default_section(params.Clips).model_copy(update={"width": 208, "height": 104}),
    )
    two = replace(given, rgb=given.rgb[:2], label=given.label[:2])
    page = chromium.new_page(viewport={"width": 1280, "height": 900})
    page.goto(
        serve(server.application("mine", two, "trains", lambda corrected: saved.append(corrected) or "Saved.", frames))
    )
    page.locator(".paper canvas").nth(1).wait_for()
    for x in (0.45, 0.55):
        name(page, x, 0.2, "the sky above the houses")
    assert page.evaluate(
        "[...document.querySelectorAll('#classes input')].every(one => one.scrollWidth <= one.clientWidth)"
    )
    page.get_by_role("slider", name="Frame of the footage").fill("2")
    page.get_by_role("button", name="Add frame 2").click()
    page.locator(".paper canvas").nth(2).wait_for()
    draw(page, 2, (0.45, 0.1), (0.55, 0.1))
    page.get_by_role("button", name="Save").click()
    page.get_by_text("Saved.").wait_for()
    (sky,) = (one.id for one in saved[0].classes if "sky" in one.name)
    assert np.array_equal(saved[0].rgb, given.rgb)
    assert ((saved[0].label[2] == sky) == (street[2].label == SKY)).mean() > 0.9
