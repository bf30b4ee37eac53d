"""Tells what the dvc.yaml of an older project lacks."""

from pipeline import params, paths


def project_has_stage(stage: str) -> bool:
    """Returns whether dvc.yaml has the stage. An older project lacks newer ones until `vid2vid update`."""
    if stage not in (*params.OPTIONAL_SECTIONS, "scan") or not paths.DVC_YAML.is_file():
        return True
    return f" {stage}:".encode() in paths.DVC_YAML.read_bytes()


def project_tracks_manifests() -> bool:
    """Returns whether dvc.yaml is as engine/dvc_inputs.py describes. Before 0.17, all inputs were in `deps`."""
    return paths.DVC_YAML.is_file() and b"- manifests." in paths.DVC_YAML.read_bytes()
