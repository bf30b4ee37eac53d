"""Links, commands and examples in the documentation work."""

import re
import shlex
from functools import cache
from pathlib import Path

import cv2
import numpy as np
import pytest

import vid2vid
from docs import cli_table, settings_table, stages_table
from pipeline.cli.main import build_parser
from pipeline.engine.stages import STAGES
from pipeline.params import yaml_file
from tests.conftest import REPOSITORY
from tests.support.documents import DOCUMENTS, examples, save_model_of_edges_and_video

NOT_IN_THE_CODE = re.compile(
    r"(backends|losses|generators|discriminators)/\w+\.py|.*/farneback\.py"  # files of the reader
    r"|get_video_params|init_data_params|update_models|pg_restore"  # names in other programs
    r"|\w+_k|custom_(gan|fake|penalty|auc|share)"  # keys that the code puts together
)


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: path.name)
def test_links_between_files_are_not_broken(document):
    links = re.findall(r"\]\(([^)#]+)(?:#[^)]*)?\)", document.read_text())
    assert [link for link in links if "://" not in link and not (document.parent / link).exists()] == []


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: path.name)
def test_commands_and_their_arguments_are_known(document):
    """The parser ends the test if it does not know an option. Nothing runs."""
    targets = re.findall(r"^([\w-]+):", (REPOSITORY / "Makefile").read_text(), re.MULTILINE)
    for line in "".join(examples(document, "sh")).replace("\\\n", "").splitlines():
        program, *arguments = shlex.split(line, comments=True) or [""]
        if program == "vid2vid":
            assert build_parser().parse_args(arguments).run
        elif program == "make":
            assert arguments[0] in targets


def test_the_help_lists_each_command_in_one_group():
    commands = next(action.choices for action in build_parser()._actions if action.choices)
    assert sorted(re.findall(r"^  (\w[\w-]*) ", build_parser().epilog, re.MULTILINE)) == sorted(commands)


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: path.name)
def test_links_lead_to_headings(document):
    for file, anchor in re.findall(r"\]\(([^):#]*)#([^)]*)\)", document.read_text()):
        headings = re.findall(r"^#+ (.*)", (document.parent / file if file else document).read_text(), re.MULTILINE)
        assert anchor in [re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings], file


@cache
def source_files() -> dict[str, str]:
    """Returns the text of each file of code or settings, by its path."""
    folders = ("pipeline", "flows", "models", "vid2vid", "vid2vid_apps", "benchmarks", "tests", "docs", "docker", ".ci")
    files = [*REPOSITORY.glob("*"), *(file for folder in folders for file in (REPOSITORY / folder).rglob("*"))]
    return {
        file.as_posix(): file.read_text(encoding="utf-8")
        for file in files
        if file.suffix in (".py", ".js", ".j2", ".yaml", ".toml", ".csv") or file.name in ("Makefile", "Dockerfile")
        if "releases" not in file.parts and file.name != Path(__file__).name
    }


@cache
def words_of_the_code() -> set[str]:
    return {word for text in source_files().values() for word in re.findall(r"\w+", text)}


def exists_in_the_code(name: str) -> bool:
    """Checks `file.py`, `Class`, `Class.member`, `snake_case` and `dotted.names`. Other text passes."""
    texts = source_files().values()
    if re.fullmatch(r"[a-z_/]+\.py", name):
        is_written = any(f'"{name}"' in text for text in texts)  # as by an export
        return is_written or any(path.endswith(f"/{name}") for path in source_files())
    if found := re.fullmatch(r"((?:[A-Z][a-z]+)+)\.([a-z_]{3,})", name):
        definition = rf"^class {found[1]}\b.*\n(?:(?: .*)?\n)*?    (?:def )?{found[2]}\b"
        return any(re.search(definition, text, re.MULTILINE) for text in texts)
    if re.fullmatch(r"([A-Z][a-z]+)+|[a-z]+([_.][a-z]+)+", name) and not name.endswith(".sbatch"):
        return set(name.split(".")) <= words_of_the_code()
    return True


@pytest.mark.parametrize(
    "document", [one for one in DOCUMENTS if one.name != "CHANGELOG.md"], ids=lambda path: path.name
)
def test_names_of_code_exist(document):
    names = re.findall(r"`([\w./]+)(?:\(.*?\))?`", document.read_text())
    assert [name for name in names if not exists_in_the_code(name) and not NOT_IN_THE_CODE.fullmatch(name)] == []


@pytest.mark.parametrize(
    "name", ["Frame.image", "Edit.layers", "portrait_network.py", "train.stpes_per_epoch", "Learner"]
)
def test_a_name_that_is_gone_is_found(name):
    assert not exists_in_the_code(name)


def test_pages_that_messages_and_comments_name_exist():
    """Also the heading, in "see HEADING in PAGE"."""
    named = {
        mention
        for text in (*source_files().values(), (REPOSITORY / "notebooks/quickstart.ipynb").read_text())
        for mention in re.findall(r'(?:see "?([A-Z][\w ]+)"? in )?(?<![\w/])((?:docs/[\w/-]+|CONTRIBUTING)\.md)', text)
    }
    assert {("Disk space", "docs/speed-and-cost.md"), ("Add a task", "CONTRIBUTING.md")} <= named
    assert [page for _, page in named if not (REPOSITORY / page).is_file()] == []
    assert [heading for heading, page in named if f"# {heading}" not in (REPOSITORY / page).read_text()] == []


def test_each_picture_is_shown():
    text = "".join(document.read_text() for document in DOCUMENTS)
    assert [image.name for image in (REPOSITORY / "docs/images").iterdir() if f"images/{image.name}" not in text] == []


def test_the_graph_in_the_readme_names_real_stages():
    (graph,) = examples("README.md", "text")
    assert {"clips", "train", "report"} <= set(re.findall(r"\w+", re.sub(r"\(.*?\)", "", graph))) <= set(STAGES)


@pytest.mark.parametrize("table", [settings_table, stages_table, cli_table], ids=lambda table: table.PAGE.name)
def test_generated_pages_are_current(table):
    is_current = table.PAGE.read_text(encoding="utf-8") == table.page()
    assert is_current, f"docs/reference/{table.PAGE.name} is out of date: run `make docs-pages`"


def test_the_page_of_commands_has_each_command():
    commands = next(action.choices for action in build_parser()._actions if action.choices)
    assert set(re.findall(r"### `vid2vid (.*)`", cli_table.page())) >= {*commands, "weights fetch", "study read"}


def test_python_examples(project):
    """With a smaller street."""
    save_model_of_edges_and_video("anna")
    names = {}
    streams = (code for code in examples("docs/guide/simulator.md", "python") if "run_model" not in code)
    for code in (*examples("docs/reference/python.md", "python"), *streams):
        exec(code.replace("num_frames=60, width=256, height=128", "num_frames=3, width=128, height=64"), names)

    result = vid2vid.read_video("out.mp4")
    assert (len(result), result.width, result.height, result.frames_per_second) == (4, 48, 32, 60)
    assert cv2.imread("latest.png").shape == (32, 48, 3)
    generated = np.stack(list(vid2vid.read_video("street.mov")))
    assert np.corrcoef(generated.flat, np.stack([frame.rgb for frame in names["street"]]).flat)[0, 1] > 0.7


def test_the_example_of_a_back_end_measures_a_known_motion():
    names = {}
    exec(examples("CONTRIBUTING.md", "python")[0], names)
    options = yaml_file.values(examples("CONTRIBUTING.md", "yaml")[1], Path())["optical_flow"]["options"]
    still = cv2.GaussianBlur(np.random.default_rng(0).integers(0, 256, (64, 96, 3)).astype(np.float32), (0, 0), 3)
    still = cv2.normalize(still, None, 0, 255, cv2.NORM_MINMAX).astype(np.uint8)
    optical_flow = names["build"](**options)(still[None], np.roll(still, 3, axis=1)[None])
    assert np.median(optical_flow[0, 16:-16, 16:-16], axis=(0, 1)) == pytest.approx([3, 0], abs=0.1)
