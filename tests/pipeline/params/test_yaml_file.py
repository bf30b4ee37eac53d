import re

import pytest

from pipeline.errors import InputError
from pipeline.params import yaml_file


def nested_aliases(last: str, times: int) -> str:
    """Each line has the one before it several times."""
    return "a0: &a0 {x: 1}\n" + "".join(
        f"a{n}: &a{n} {last % ', '.join([f'*a{n - 1}'] * times)}\n" for n in range(1, 100)
    )


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_encodings(tmp_path, encoding):
    path = tmp_path / "a.yaml"
    path.write_bytes("name: Zoë\r\n".encode(encoding))
    assert yaml_file.read(path) == {"name": "Zoë"}


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("a: " + "[" * 100_000, "a.yaml has settings in more than 50 levels: line 1"),
        (nested_aliases("[%s]", 1), "a.yaml has settings in more than 50 levels"),
        (nested_aliases("[%s]", 10), "a.yaml has more than 1,000,000 values, with those of aliases: line 7"),
        (nested_aliases("{<<: [%s]}", 10), "a.yaml has more than 1,000,000 values"),
        ("a: &a\n  b: *a", "line 2: *a contains itself"),
        ("a:\n\tb: 1", "a.yaml is not valid YAML: line 2: indent with spaces, not tabs"),
        ("a: 1\nb: 2\na: {c: 3}", 'a.yaml is not valid YAML: line 3: found duplicate key "a"'),
        (" " * (yaml_file.MAX_BYTES + 1), "a.yaml has more than 10,000,000 bytes"),
    ],
    ids=["deep", "deep by aliases", "aliases", "merges", "itself", "tab", "duplicate", "large"],
)
def test_files_that_cannot_be_used_are_refused_at_once(tmp_path, text, sentence):
    path = tmp_path / "a.yaml"
    path.write_text(text)
    with pytest.raises(InputError, match=re.escape(sentence)) as refused:
        yaml_file.read(path)
    assert "\n" not in str(refused.value)
