from pathlib import Path

import pytest
from starlette.testclient import TestClient

from flows import reports_server


@pytest.fixture(autouse=True)
def report(tmp_path, monkeypatch):
    (tmp_path / "project/reports/mine").mkdir(parents=True)
    (tmp_path / "project/.dvc").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    Path("reports/mine/index.html").write_text("scores")


def browser(password):
    return TestClient(reports_server.application(password))


@pytest.mark.parametrize("path", ["/", "/mine/", "/mine/index.html"])
def test_every_page_needs_the_password(path):
    client = browser("team:a:b")
    refused = client.get(path)
    assert refused.status_code == 401 and refused.headers["www-authenticate"].startswith("Basic")
    for wrong in ("Basic", "Basic !", "Basic ä".encode(), "Bearer dGVhbTphOmI=", "Basic dGVhbTph"):
        assert client.get(path, headers={"Authorization": wrong}).status_code == 401
    assert client.get(path, auth=("team", "a:b")).status_code == 200


def test_a_password_without_a_user_takes_any_user():
    assert [browser("dummy").get("/", auth=("anyone", given)).status_code for given in ("dummy", "")] == [200, 401]


def test_a_page_is_served_through_its_links():
    for stage in ("report", "clips"):
        Path("data/mine", stage).mkdir(parents=True)
        Path("data/mine", stage, "a.mp4").write_text(stage)
        Path(f"reports/mine/{stage}").symlink_to(f"../../data/mine/{stage}")
    answers = (browser("a:b").get(f"/mine/{stage}/a.mp4", auth=("a", "b")) for stage in ("report", "clips"))
    assert [answer.status_code for answer in answers] == [200, 404]


def test_links_lead_only_into_the_store_and_the_cache_of_dvc(tmp_path, monkeypatch):
    monkeypatch.setenv("V2V_STORE", str(tmp_path / "store"))
    Path(".dvc/config").write_text("[cache]\n    dir = ../../cache\n")
    for name in ("store", "cache", "cache-of-others", "project"):
        (tmp_path / name).mkdir(exist_ok=True)
        (tmp_path / name / "index.html").write_text(name)
        Path(f"reports/mine/{name}.html").symlink_to(tmp_path / name / "index.html")
        Path(f"reports/{name}").symlink_to(tmp_path / name)
    Path("reports").rename(tmp_path / "on another drive")
    Path("reports").symlink_to(tmp_path / "on another drive")
    client = browser("team:dummy")
    client.auth = ("team", "dummy")
    assert client.get("/mine/").text == "scores"
    for path in ("/mine/{}.html", "/{}/", "/{}/index.html"):
        assert [client.get(path.format(name)).text for name in ("store", "cache")] == ["store", "cache"]
        assert [client.get(path.format(name)).status_code for name in ("cache-of-others", "project")] == [404, 404]
