"""Writes released.csv, and so declares that the code gives the results of its versions: see runtime/fingerprint.py.

The stored projects in tests/releases/ check that for the stages and for some backends.
If the code of another backend has changed, but not its VERSION, this asks whether its results are the same.
The variable SAME answers without a terminal: SAME="edges_hed pose_openpose".
"""

import csv
import os
import sys

from pipeline.engine.stages import STAGES
from pipeline.errors import format_names
from pipeline.preprocessing import backends
from pipeline.runtime import fingerprint, source_code

CHECKED = {
    "edges_canny",
    "edges_face_landmarks",
    "extra_maps_given",
    "instances_components",
    "optical_flow_opencv_dis",
    "segmentation_given",
    "segmentation_trained",
}
"""The backends that a stored project runs."""


def table() -> str:
    """Returns what released.csv should contain. A module that is not in it counts as edited."""
    versions = {
        module: source_code.read_constant(module, "VERSION", 1) for module in backends.built_in_modules().values()
    }
    rows = (
        f"{module},{fingerprint.module_hash(module)},{versions.get(module, '')}\n"
        for module in source_code.all_modules()
    )
    return "module,hash,version\n" + "".join(rows)


def unconfirmed_backends() -> dict[str, list[str]]:
    """Returns the unchecked backends that still have their released version, with their changed modules."""
    with fingerprint.RELEASED.open(newline="", encoding="utf-8") as file:
        released = {row["module"]: int(row.get("version") or 1) for row in csv.DictReader(file)}
    doubts = {}
    for name, module in backends.built_in_modules().items():
        if name not in CHECKED and source_code.read_constant(module, "VERSION", 1) <= released.get(module, 0):
            stage_modules = fingerprint.reached_modules(STAGES[module.split(".")[-2]].module)
            if changed := fingerprint.edited_modules(set(fingerprint.reached_modules(module)) - set(stage_modules)):
                doubts[name] = sorted(changed)
    return doubts


def outdated() -> str:
    """Returns a sentence that names the modules whose rows in released.csv are out of date, or an empty string."""
    rows = set(table().splitlines()) ^ set(fingerprint.RELEASED.read_text(encoding="utf-8").splitlines())
    modules = sorted({row.partition(",")[0] for row in rows})
    advice = "run `make release-hashes` before you merge"
    return (
        f"pipeline/runtime/released.csv is out of date for {format_names(modules, most=3)}: {advice}" if modules else ""
    )


def main(option: str = "") -> None:
    """With `--check`, only fails if the file is out of date. With `--remind`, only says so."""
    if option not in ("", "--check", "--remind"):
        sys.exit(f"error: unknown option {option}: use --check, --remind or none")
    if not option:
        _write()
    elif (problem := outdated()) and option == "--check":
        sys.exit(f"error: {problem}")
    elif problem:
        print(f"reminder: {problem}")


def _write() -> None:
    doubts = {
        name: changed
        for name, changed in unconfirmed_backends().items()
        if name not in os.environ.get("SAME", "").split()
    }
    unanswered = []
    for name, changed in doubts.items():
        print(f"No stored project runs the backend {name}, and its code has changed: {', '.join(changed)}")
        if not (sys.stdin.isatty() and input("Are its results the same? [y/N] ").lower() in ("y", "yes")):
            unanswered.append(name)
    if unanswered:
        sys.exit(
            "error: raise VERSION in each backend whose results change, and name the others: "
            f'SAME="{" ".join(unanswered)}"'
        )
    fingerprint.RELEASED.write_text(table(), encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:2])
