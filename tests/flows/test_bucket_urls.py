import pytest

from pipeline.__main__ import main


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("new s3://lab/raw --task edges --name m", "`dvc import-url s3://lab/raw raw`"),
        ("get-dataset s3://lab/raw m", "s3://lab/raw is not a git repository"),
    ],
)
def test_a_bucket_is_rejected_before_any_work(tmp_path, monkeypatch, command, message):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("flows.get_dataset.DVCFileSystem", lambda *_, **__: pytest.fail("it would connect"))
    with pytest.raises(SystemExit, match=message):
        main(command.split())
    assert not any(tmp_path.iterdir())
