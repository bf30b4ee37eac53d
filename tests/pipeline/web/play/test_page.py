"""The page of `vid2vid play`, clicked through in a real browser."""

import json
import mimetypes
import os
import shutil
import signal
import subprocess
import sys
import time
import zlib
from pathlib import Path
from typing import TYPE_CHECKING

import cv2
import numpy as np
import pytest
from PIL import Image
from starlette.applications import Starlette
from starlette.responses import RedirectResponse
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from pipeline import params
from pipeline.__main__ import main
from pipeline.commands.synthesize import saved_maps
from pipeline.inference.examples import ExampleMaps
from pipeline.inference.onnx.export import write
from pipeline.inference.onnx.run_model import Model, stored
from pipeline.io import palettes, video
from pipeline.maps.conditions import objects
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.regions import components
from pipeline.preprocessing.camera import camera_for
from pipeline.training.augmentation import without_edges
from pipeline.web.play import page as web
from pipeline.web.play import play
from pipeline.web.play.server import application
from tests.conftest import REPOSITORY, skip_outside_ci
from tests.support.mapped_clips import CAR, HEIGHT, PALETTE, ROAD, SKY, WIDTH
from tests.support.onnx_models import Trained
from tests.support.play_page import READY, opened
from tests.support.processes import MAX_SECONDS

if TYPE_CHECKING:
    from playwright.sync_api import Page

pytestmark = pytest.mark.browser

CHANGED = "before => document.getElementById('film').toDataURL() !== before"
FILM = "() => document.getElementById('film').toDataURL()"


def exported(root: Path, has: set[str], scales: int = 1, **about: object) -> Path:
    """The page is the same for any number of scales, and a single one is exported faster."""
    trained = Trained(root, has, foreground=False, scales=scales)
    example = ExampleMaps(
        trained.maps, frames_per_second=15.0, objects=objects.choose([trained.maps] if "labels" in has else [], PALETTE)
    )
    write(trained.generator, example, root / "model", {"name": "mine", **about})
    return root / "model"


@pytest.fixture(scope="module")
def street(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return exported(tmp_path_factory.mktemp("street"), {"labels"}, scales=2, people=False)


def pause(page: Page) -> None:
    page.get_by_role("button", name="Pause").click()
    page.wait_for_timeout(500)  # the last map is shown together with its frame


def draw(page: Page, *places: tuple[float, float]) -> None:
    """Drags the mouse over the map. Places are shares of its width and height."""
    box = page.locator("#map").bounding_box()
    for number, (x, y) in enumerate(places):
        page.mouse.move(box["x"] + x * box["width"], box["y"] + y * box["height"], steps=4)
        if number == 0:
            page.mouse.down()
    page.mouse.up()


def saved(page: Page, button: str) -> Path:
    with page.expect_download() as download:
        page.get_by_role("button", name=button).click()
    return Path(download.value.path())


def labels(page: Page) -> np.ndarray:
    """Reads the map that the page saves, as `vid2vid synthesize` would."""
    rgb = np.asarray(Image.open(saved(page, "Save the map")).convert("RGB"))
    ids = np.full(rgb.shape[:2], 255)
    for one in PALETTE.classes:
        ids[(rgb == one.colour).all(axis=-1)] = one.id
    return ids


def test_only_a_page_without_a_server_says_that_it_needs_one(chromium, street, serve):
    page = chromium.new_page()
    page.route("**/model.json", lambda route: None)  # so that the page goes on loading
    page.goto(serve(application(street, None)))
    assert page.locator("#message").inner_text() == "Loading…"
    page.goto((web.STATIC[0] / "index.html").as_uri())
    assert "needs a web server" in page.locator("#message").inner_text()
    page.close()


def test_the_video_follows_what_somebody_draws(chromium, street, serve, tmp_path):
    page = opened(chromium, serve(application(street, None)))
    pause(page)
    before, film = labels(page), page.evaluate(FILM)
    page.get_by_role("radio", name=PALETTE.names()[CAR], exact=True).click()
    page.get_by_role("radio", name="Brush").click()
    draw(page, (0.1, 0.2), (0.5, 0.2))
    page.wait_for_function(CHANGED, arg=film)
    drawn = labels(page)
    assert (drawn[round(0.2 * HEIGHT), 6 : WIDTH // 2 - 1] == CAR).all() and (drawn != before).mean() < 0.3

    kept = shutil.copyfile(saved(page, "Save the map"), tmp_path / "map.png")
    page.get_by_role("button", name="Undo").click()
    np.testing.assert_array_equal(labels(page), before)
    page.locator("#map-file").set_input_files(kept)
    page.wait_for_timeout(300)
    np.testing.assert_array_equal(labels(page), drawn)
    assert page.errors == []
    page.close()


def test_a_click_adds_a_car_of_the_training(chromium, street, serve):
    page = opened(chromium, serve(application(street, None)))
    pause(page)
    page.get_by_role("radio", name=PALETTE.names()[ROAD], exact=True).click()
    assert page.get_by_role("radio", name="Add").is_disabled() and page.get_by_role("radio", name="Brush").is_checked()
    page.get_by_role("radio", name=PALETTE.names()[CAR], exact=True).click()
    before = labels(page)
    draw(page, (0.2, 0.25))
    added = np.argwhere((labels(page) == CAR) & (before != CAR))
    np.testing.assert_allclose(added.mean(axis=0), (0.25 * HEIGHT, 0.2 * WIDTH), atol=1.1)
    np.testing.assert_array_equal(added - added.min(axis=0), np.argwhere(np.ones((10, 12))))
    draw(page, (0.2, 0.25), (0.2 - 2 / WIDTH, 0.25))  # moves it, and adds no second one
    np.testing.assert_array_equal(np.argwhere((labels(page) == CAR) & (before != CAR)), added - np.array([0, 2]))
    # Whoever has chosen the brush wants to paint the next object, too.
    # Without a choice, a class has the tool that fits.
    tool = {name: page.get_by_role("radio", name=name) for name in ("Add", "Brush", "Move")}
    tool["Brush"].click()
    page.get_by_role("radio", name=PALETTE.names()[CAR], exact=True).click()
    assert tool["Brush"].is_checked()
    tool["Add"].click()
    tool["Move"].click()
    page.get_by_role("radio", name=PALETTE.names()[CAR], exact=True).click()
    assert tool["Add"].is_checked()
    page.close()


def test_objects_can_be_moved_and_areas_filled(chromium, street, serve):
    page = opened(chromium, serve(application(street, None)))
    pause(page)
    before = labels(page)
    y, x = np.argwhere(before == CAR).mean(axis=0)
    page.get_by_role("radio", name="Move").click()
    draw(page, ((x + 0.5) / WIDTH, (y + 0.5) / HEIGHT), ((x + 10.5) / WIDTH, (y + 5.5) / HEIGHT))
    after = labels(page)
    np.testing.assert_array_equal(np.argwhere(after == CAR), np.argwhere(before == CAR) + np.array([5, 10]))
    page.get_by_role("button", name="Play").click()
    page.wait_for_timeout(500)
    pause(page)
    # it does not come back with the next frames of the example
    np.testing.assert_array_equal(labels(page) == CAR, after == CAR)
    draw(page, (0.5, 0.02), (0.5, 0.5))
    assert "cannot be moved" in page.locator("#hint").inner_text() and (labels(page)[0] == SKY).all()
    page.get_by_role("radio", name="Fill").click()
    page.get_by_role("radio", name=PALETTE.names()[ROAD], exact=True).click()
    draw(page, (0.5, 0.02))
    filled = labels(page)
    assert filled[0, WIDTH // 2] == ROAD and (filled == SKY).mean() < 0.02 < (after == SKY).mean()
    page.close()


def test_a_car_takes_its_parts_along_although_they_have_no_instance(chromium, serve, tmp_path, monkeypatch):
    """As in the tutorial, whose instances are connected regions of one class."""
    palette = palettes.load("sample_street")
    ids = {one.name: one.id for one in palette.classes}
    label = np.full((128, 256), ids["road"], np.uint8)
    label[40:64, 32:64], label[44:50, 32:64] = ids["car"], ids["car glass"]  # the glass cuts the roof off
    label[54:57, 34:38], label[60:68, 40:46] = ids["car light"], ids["wheel"]
    label[42:70, 64:70] = ids["person"]
    instance = components(label, palette.things, 4).instance
    model = shutil.copytree(REPOSITORY / "pretrained/street-live", tmp_path / "mine")
    maps = {"label": label[None], "instance": instance[None]}
    ExampleMaps(maps, objects={name: values * (label == ids["person"]) for name, values in maps.items()}).save(model)

    def sent_maps(page: Page) -> tuple[np.ndarray, np.ndarray]:
        with page.expect_request("**/frame?*") as request:
            page.get_by_role("button", name="Restart the video").click()
        body = request.value.post_data_buffer
        return np.frombuffer(body[: label.size], np.uint8), np.frombuffer(body[label.size :], np.int32)

    def use_page(served: Starlette, *_: object) -> None:
        page, asked = opened(chromium, serve(served)), []
        page.get_by_role("radio", name="car", exact=True).click()
        assert page.get_by_role("radio", name="Add").is_disabled() and "Use Copy" in page.locator("#hint").inner_text()
        page.get_by_role("radio", name="Move").click()
        draw(page, (48.5 / 256, 58.5 / 128), (148.5 / 256, 58.5 / 128))
        page.get_by_role("radio", name="Copy").click()
        draw(page, (148.5 / 256, 46.5 / 128), (208.5 / 256, 46.5 / 128))  # by its glass
        drawn, instances = (values.reshape(label.shape) for values in sent_maps(page))
        for left in (132, 192):
            np.testing.assert_array_equal(drawn[:, left : left + 32], label[:, 32:64])
        assert not np.isin(drawn[:, :100], [ids[name] for name in ("car", "car glass", "car light", "wheel")]).any()
        assert not (drawn[:, 100:] == ids["person"]).any()
        np.testing.assert_array_equal(instances > 0, np.isin(drawn, palette.things))  # as in the training
        drawn_car = """async () => {
          const { Painting } = await import('./painting.js');
          const classes = [{ id: 0 }, { id: 1, thing: true }, { id: 2, foreground: true }];
          const frame = { ids: Uint8Array.of(1, 2, 0, 0, 0, 0, 0), instances: Int32Array.of(1, 0, 0, 0, 0, 0, 0) };
          const painting = new Painting(7, 1, classes, [frame]);
          painting.set(4, 1, 9);
          painting.set(5, 2, 0);
          return [...painting.objectPixels(4)];
        }"""
        assert page.evaluate(drawn_car) == [0, 0, 0, 0, 1, 1, 0]  # with the wheel that was drawn beside it
        page.on("dialog", lambda dialog: (asked.append(dialog.type), dialog.accept()))
        page.reload()
        assert asked == ["beforeunload"] and page.errors == []
        page.close()

    monkeypatch.setattr(play, "_convert", lambda *_: None)
    monkeypatch.setattr(play.local_page, "serve", use_page)
    main(["play", str(model), "--no-browser", "--port", "0"])


def test_maps_of_browsers_that_change_pixels_can_be_opened(chromium, street, serve, tmp_path):
    """As some do against fingerprinting."""
    page = opened(chromium, serve(application(street, None)))
    pause(page)
    before = labels(page)
    rgb = np.asarray(Image.open(saved(page, "Save the map")).convert("RGB")).astype(int)
    noise = np.random.default_rng(0).integers(-2, 3, rgb.shape)
    Image.fromarray((rgb + noise).clip(0, 255).astype(np.uint8)).save(tmp_path / "map.png")
    page.get_by_role("radio", name="Fill").click()
    draw(page, (0.5, 0.02))
    assert (labels(page) != before).any()
    page.locator("#map-file").set_input_files(tmp_path / "map.png")
    page.wait_for_timeout(300)
    np.testing.assert_array_equal(labels(page), before)
    page.close()


def test_unusable_maps_are_explained(chromium, street, serve, tmp_path):
    page = opened(chromium, serve(application(street, None)))
    for size, colour, sentence in (
        ((WIDTH, HEIGHT), (1, 2, 4), "has the colour #010204 at x=0, y=0, which no class has"),
        ((50, 50), (0, 0, 0), f"has 50×50 pixels, but the model needs {WIDTH}×{HEIGHT}"),
    ):
        Image.new("RGB", size, colour).save(tmp_path / "map.png")
        page.locator("#map-file").set_input_files(tmp_path / "map.png")
        page.wait_for_function("text => document.getElementById('message').textContent.includes(text)", arg=sentence)
    (tmp_path / "text.png").write_text("no image")
    page.locator("#map-file").set_input_files(tmp_path / "text.png")
    page.wait_for_function("() => document.getElementById('message').textContent.includes('text.png is not an image')")
    page.close()


@pytest.mark.parametrize("codec", ["avc1", "vp09"])
def test_the_clip_of_a_slow_machine_has_the_speed_of_the_footage(chromium, street, serve, codec):
    page = opened(chromium, serve(application(street, None)))
    page.evaluate(
        """codec => {
            const [fetch, isSupported] = [window.fetch, VideoEncoder.isConfigSupported];
            window.fetch = (...given) => new Promise(resolve => setTimeout(resolve, 200)).then(() => fetch(...given));
            VideoEncoder.isConfigSupported = one =>
                (codec === 'vp09' && !one.codec.startsWith(codec) ? {} : isSupported(one));
        }""",
        codec,
    )
    pause(page)
    page.get_by_role("button", name="Record a clip").click()
    page.wait_for_timeout(2000)
    with page.expect_download() as download:
        page.get_by_role("button", name="Save the clip").click()
    clip = video.Video(download.value.path())
    assert (download.value.suggested_filename, clip.frames_per_second) == ("mine-generated.mp4", 15)
    assert 3 < len(clip) < 15 and clip.width / clip.height == WIDTH / HEIGHT
    picture = np.asarray(Image.open(saved(page, "Save the image")).convert("RGB"))
    assert picture.shape[1] > 900 and np.abs([*clip][-1].mean(axis=(0, 1)) - picture.mean(axis=(0, 1))).max() < 5
    page.close()


@pytest.fixture(scope="module")
def outlines(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return exported(tmp_path_factory.mktemp("outlines"), {"canny"}, people=True, canny=[100, 200])


def moving_square(path: Path) -> Path:
    frames = np.zeros((30, 96, 144, 3), np.uint8)
    for t, frame in enumerate(frames):
        frame[30:66, 20 + 2 * t : 60 + 2 * t] = 255
    video.write_mp4(path, frames, "15/1", crf=10)
    return path


def test_a_video_file_drives_the_model_like_a_camera(chromium, outlines, serve, tmp_path):
    canny = params.Edges(backend="canny", options={}, carry=0, missing="cut", smooth=0.0)
    preprocessing = Preprocessing(width=WIDTH, height=HEIGHT, face_crop=None, stages={"edges": canny.model_dump()})
    page = opened(chromium, serve(application(outlines, camera_for(EdgeCondition(), preprocessing, {}))))
    film = page.evaluate(FILM)
    page.locator("#video-file").set_input_files(moving_square(tmp_path / "square.mp4"))
    page.wait_for_function(CHANGED, arg=film)
    page.wait_for_function("() => document.getElementById('camera').textContent === 'Stop the camera'")
    first = page.locator("#map").screenshot()
    page.wait_for_timeout(700)
    assert page.locator("#map").screenshot() != first
    assert page.errors == []
    page.close()


def test_a_page_that_cannot_use_a_camera_says_so(chromium, serve, tmp_path):
    face = np.zeros((1, 32, 32, FaceCondition().channels), np.uint8)
    (tmp_path / "edge.bin").write_bytes(zlib.compress(face.tobytes()))
    about = {
        "steps": [],
        "inputs": {"edge": {"type": "uint8", "count": 1, "shape": face.shape[1:]}},
        "width": 32,
        "height": 32,
    }
    (tmp_path / "model.json").write_text(json.dumps({**about, "name": "face", "people": True}))
    page = chromium.new_page()
    page.goto(serve(application(tmp_path, None)))
    page.wait_for_function("() => document.getElementById('hint').textContent.includes('only play the example')")
    page.close()


def test_edges_in_the_browser_are_those_of_opencv(chromium, outlines, serve):
    page = opened(chromium, serve(application(outlines, None)))
    rgb = cv2.GaussianBlur(np.random.default_rng(0).integers(0, 256, (60, 90, 3)).astype(np.uint8), (0, 0), 2)
    rgb = cv2.normalize(rgb, None, 0, 255, cv2.NORM_MINMAX)
    rgba = np.dstack([rgb, np.full(rgb.shape[:2], 255, np.uint8)])
    found = page.evaluate(
        """async data => {
          const { canny } = await import('./canny.js');
          return [...canny({ data, width: 90, height: 60 }, 100, 200)];
        }""",
        rgba.ravel().tolist(),
    )
    expected = cv2.Canny(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), 100, 200)
    assert expected.any() and (np.reshape(found, expected.shape) != expected).mean() < 0.002
    page.close()


def test_what_is_drawn_has_the_edges_of_the_training_and_what_is_moved_keeps_its_own(chromium, street, serve):
    label = np.full((HEIGHT, WIDTH), ROAD, np.uint8)
    label[2:8, 3:12] = CAR
    edge = 255 * (np.random.default_rng(0).random(label.shape) < np.where(label == CAR, 0.5, 0.02)).astype(np.uint8)
    page = opened(chromium, serve(application(street, None)))
    found = page.evaluate(
        """async ([ids, edge, classes, width, height, road, car]) => {
            const { Painting } = await import('./painting.js');
            const after = (ids, change) => {
                const example = [{ ids: Uint8Array.from(ids), instances: new Int32Array(ids.length) }];
                const painting = new Painting(width, height, classes, example, [Uint8Array.from(edge)]);
                change(painting);
                return [Array.from(painting.ids), Array.from(painting.edges())];
            };
            const start = 3 * width + 4;
            return [
                after(ids.map(() => road), painting => painting.line([20, 20], [30, 20], 4, car, 1)),
                after(ids, painting => painting.put(painting.lift(start, true), 20, 10)),
                after(ids, painting => painting.put(painting.lift(start, false), 20, 10)),
            ];
        }""",
        [label.ravel().tolist(), edge.ravel().tolist(), PALETTE.as_attributes()["classes"], WIDTH, HEIGHT, ROAD, CAR],
    )
    (drawn_label, drawn), (_, copied), (_, moved) = np.reshape(found, (3, 2, HEIGHT, WIDTH)).astype(np.uint8)
    np.testing.assert_array_equal(drawn, without_edges(edge[None, ..., None], drawn_label[None], [CAR])[0, ..., 0])
    old, new = np.s_[2:8, 3:12], np.s_[12:18, 23:32]
    np.testing.assert_array_equal(copied[new], edge[old])
    np.testing.assert_array_equal(moved[new], edge[old])
    np.testing.assert_array_equal(copied[old], edge[old])
    assert not moved[old].any()  # the road has grown there, and has no edges that somebody has drawn


def test_a_saved_map_keeps_its_edges_for_the_page_and_for_synthesize(chromium, serve, tmp_path):
    page = opened(chromium, serve(application(exported(tmp_path, {"labels", "canny"}, people=False), None)))
    pause(page)
    with page.expect_request("**/frame?*") as request:
        page.get_by_role("button", name="Restart the video").click()
    seen = np.frombuffer(request.value.post_data_buffer[-WIDTH * HEIGHT :], np.uint8).reshape(HEIGHT, WIDTH)
    for _ in range(2):
        file = saved(page, "Save the map")
        (edges,) = saved_maps.unpack([str(file)], PALETTE, tmp_path)["edges"]
        assert seen.any() and np.array_equal(Image.open(edges), seen)
        page.locator("#map-file").set_input_files(file)
        page.wait_for_timeout(300)
    page.close()


def test_a_drawn_area_has_the_texture_of_its_class(chromium, street, serve):
    label, lines = np.full((HEIGHT, WIDTH), SKY, np.uint8), np.zeros((HEIGHT, WIDTH), np.uint8)
    label[20:30, 30:40], lines[20:30, 30:40] = ROAD, np.random.default_rng(0).choice([0, 255], (10, 10))
    page = opened(chromium, serve(application(street, None)))
    found = page.evaluate(
        """async ([ids, lines, classes, width, height, road]) => {
            const { Painting } = await import('./painting.js');
            const example = { ids: Uint8Array.from(ids), instances: new Int32Array(ids.length) };
            const painting = new Painting(width, height, classes, [example], [lines]);
            for (let y = 0; y <= 10; y++) for (let x = 0; x <= 20; x++) painting.set(y * width + x, road, 0);
            return Array.from(painting.edges());
        }""",
        [label.ravel().tolist(), lines.ravel().tolist(), PALETTE.as_attributes()["classes"], WIDTH, HEIGHT, ROAD],
    )
    square = lines[20:30, 30:40][::-1]
    np.testing.assert_array_equal(np.reshape(found, label.shape)[:10, :20], np.hstack([square[:, ::-1], square]))
    page.close()


def test_a_drawn_object_has_the_details_of_a_known_one(chromium, street, serve):
    """They are stretched to its size."""
    label, lines = np.zeros((2, HEIGHT, WIDTH), np.uint8)
    label[4:9, 10:17] = CAR
    lines[4:9, 10:17] = np.random.default_rng(0).choice([0, 255], (5, 7))
    page = opened(chromium, serve(application(street, None)))
    found = page.evaluate(
        """async ([ids, lines, classes, width, height, road, car]) => {
            const { Painting } = await import('./painting.js');
            const empty = Uint8Array.from(ids, () => road), things = { label: [ids], instance: [ids], edge: [lines] };
            const bare = { ids: empty, instances: new Int32Array(ids.length) };
            const painting = new Painting(width, height, classes, [bare], [empty], things);
            for (let y = 12; y < 22; y++) for (let x = 20; x < 34; x++) painting.set(y * width + x, car, 1);
            return Array.from(painting.edges());
        }""",
        [label.ravel().tolist(), lines.ravel().tolist(), PALETTE.as_attributes()["classes"], WIDTH, HEIGHT, ROAD, CAR],
    )
    inside = np.reshape(found, (HEIGHT, WIDTH))[12:21, 20:33]  # the last row and column are its border
    np.testing.assert_array_equal(inside, np.kron(lines[4:9, 10:17], np.ones((2, 2)))[:9, :13])
    page.close()


@pytest.mark.parametrize(("heights", "expected"), [((8, 6, 4), (6, 8, 13)), ((8, 4, 8), (8, 8, 8))])
def test_an_added_object_is_larger_in_front_if_those_of_the_video_are(chromium, street, serve, heights, expected):
    """Cars of 8, 6 and 4 rows that end at rows 16, 12 and 8 would vanish at row 0."""
    label = np.zeros((3, HEIGHT, WIDTH), np.uint8)
    for frame, bottom, height in zip(label, (16, 12, 8), heights, strict=True):
        frame[bottom - height : bottom, 10:18] = CAR
    page = opened(chromium, serve(application(street, None)))
    found = page.evaluate(
        """async ([maps, classes, width, height, road, car]) => {
            const { Painting } = await import('./painting.js');
            const empty = { ids: Uint8Array.from(maps[0], () => road), instances: new Int32Array(width * height) };
            const painting = new Painting(width, height, classes, [empty], null, { label: maps, instance: maps });
            const lent = painting.lend(car);
            return [8.5, 11.5, 18.5].map(y => {
                painting.put(lent, 0, y - lent.middle[1]);
                return Array.from(painting.ids);
            });
        }""",
        [label.reshape(3, -1).tolist(), PALETTE.as_attributes()["classes"], WIDTH, HEIGHT, ROAD, CAR],
    )
    assert tuple((np.reshape(found, label.shape) == CAR).any(axis=2).sum(axis=1)) == expected
    page.close()


def test_an_added_object_stays_behind_a_nearer_one_when_it_is_picked_up(chromium, street, serve):
    label = np.zeros((3, HEIGHT, WIDTH), np.uint8)
    for frame, bottom in zip(label, (16, 12, 8), strict=True):
        frame[bottom // 2 : bottom, 10:18] = CAR
    page = opened(chromium, serve(application(street, None)))
    near, both, again = page.evaluate(
        """async ([maps, classes, width, height, road, car]) => {
            const { Painting } = await import('./painting.js');
            const empty = { ids: Uint8Array.from(maps[0], () => road), instances: new Int32Array(width * height) };
            const painting = new Painting(width, height, classes, [empty], null, { label: maps, instance: maps });
            const put = (one, down) => (painting.put(one, 0, down), Array.from(painting.instances));
            return [put(painting.lend(car), 0), put(painting.lend(car), 0),
                put(painting.lift(6 * width + 12, false), 0)];
        }""",
        [label.reshape(3, -1).tolist(), PALETTE.as_attributes()["classes"], WIDTH, HEIGHT, ROAD, CAR],
    )
    assert both.count(max(near)) == 8 * 8 and both.count(max(both)) == 2 * 8
    assert again == both
    page.close()


@pytest.mark.spawn
@pytest.mark.timeout(MAX_SECONDS)
def test_ctrl_c_during_the_conversion_prints_nothing_and_leaves_nothing(chromium, tmp_path):
    command, environment = (
        [sys.executable, "-m", "pipeline", "play", "--no-browser"],
        os.environ | {"V2V_WEIGHTS": str(tmp_path)},
    )
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, cwd=tmp_path, env=environment, start_new_session=True, **pipes) as process:
        try:
            page, deadline = opened(chromium, process.stdout.readline().split()[0]), time.monotonic() + 120
            while not any(tmp_path.glob("played/.unfinished*")):
                assert time.monotonic() < deadline
                time.sleep(0.1)
            page.close()
        finally:
            os.killpg(process.pid, signal.SIGINT)  # as a terminal does
        assert process.communicate(timeout=120)[1] == ""
    assert not any(tmp_path.glob("played/*"))


def test_an_exported_folder_runs_in_the_browser_alone(chromium, street, serve, tmp_path, monkeypatch):
    """WebAssembly makes the same pictures as Python."""
    folder = shutil.copytree(street, tmp_path / "folder")
    web.write(folder)
    if not (folder / "ort").is_dir():
        skip_outside_ci("ONNX Runtime Web cannot be downloaded")
    assert max(path.stat().st_size for path in folder.rglob("*")) < 25 * 2**20  # the limit of some hosts
    monkeypatch.setitem(mimetypes.types_map, ".mjs", "application/octet-stream")  # as many hosts send them
    files = Mount("/", StaticFiles(directory=folder, html=True))
    page = opened(chromium, serve(Starlette(routes=[Route("/old", RedirectResponse("/")), files])))
    page.wait_for_function("() => crossOriginIsolated")  # by headers.js
    page.goto(f"{page.url}old")
    page.wait_for_function(READY)
    found = page.evaluate(
        """async () => {
          const { Model } = await import('./model.js'), model = await Model.open(() => {}), frames = [];
          const maps = t => Object.fromEntries(Object.entries(model.arrays).map(([name, all]) => [name, all[t]]));
          for (let t = 0; t < 3; t++) frames.push([...(await model.frame(maps(t), 1, 0))]);
          return frames;
        }"""
    )
    model = Model(folder)
    maps = {name: stored(folder, name, about) for name, about in model.about["inputs"].items()}
    for t, pixels in enumerate(found):
        expected = model.frame(**{name: values[t] for name, values in maps.items()})
        assert np.abs(np.reshape(pixels, expected.shape) - expected.astype(int)).max() <= 1
    assert page.errors == []
    page.close()
