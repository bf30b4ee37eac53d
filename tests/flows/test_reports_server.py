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


def browser(password="", hosts=None, client="192.0.2.1"):
    application = reports_server.application(password=password, hosts=hosts, has_own_server=True)
    return TestClient(application, client=(client, 50000))


@pytest.mark.parametrize("path", ["/", "/mine/", "/mine/index.html", "/.project"])
def test_every_page_needs_the_password(path):
    client = browser("team:a:b")
    refused = client.get(path)
    assert refused.status_code == 401 and refused.headers["www-authenticate"].startswith("Basic")
    for wrong in ("Basic", "Basic !", "Basic ä".encode(), "Bearer dGVhbTphOmI=", "Basic dGVhbTph"):
        assert client.get(path, headers={"Authorization": wrong}).status_code == 401
    assert client.get(path, auth=("team", "a:b")).status_code == 200


def test_a_password_without_a_user_takes_any_user():
    assert [browser("dummy").get("/", auth=("anyone", given)).status_code for given in ("dummy", "")] == [200, 401]


def test_this_machine_learns_the_project_but_no_report_without_the_password():
    client = browser("team:dummy", client="127.0.0.1")
    assert client.get("/.project").text == str(Path.cwd()) and client.get("/mine/").status_code == 401


@pytest.mark.parametrize(
    ("host", "status"), [("LocalHost:1", 200), ("[::1]:1", 200), ("localhost.other.example", 400), ("[", 400)]
)
def test_only_known_hosts_are_answered(host, status):
    assert browser(hosts={"localhost", "::1"}).get("/mine/", headers={"Host": host}).status_code == status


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
    client = browser()
    assert client.get("/mine/").text == "scores"
    for path in ("/mine/{}.html", "/{}/", "/{}/index.html"):
        assert [client.get(path.format(name)).text for name in ("store", "cache")] == ["store", "cache"]
        assert [client.get(path.format(name)).status_code for name in ("cache-of-others", "project")] == [404, 404]
