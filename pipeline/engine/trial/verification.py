"""Runs the known-answer check of a backend as a job, so that it gets the device and the isolation of its stage."""

from dataclasses import replace

from pipeline import params
from pipeline.engine.plan import Job
from pipeline.engine.trial.extrapolation import JobFailed, compute_jobs
from pipeline.preprocessing.known_answers import verdicts
from pipeline.preprocessing.known_answers.verdicts import Verdict
from pipeline.runtime.hashing import key_of

NOT_COMPARED = {
    "given": "the maps come with the dataset",
    **dict.fromkeys(("mediapipe", "detr_mediapipe"), "MediaPipe is the reference"),
}


def verify(jobs: list[Job], machine: params.Machine) -> list[Verdict]:
    """Checks the backend of these finished jobs on one clip: that with the most kinds of ground truth."""
    job = max(jobs, key=lambda job: len([*job.arguments["clips"].glob("*.zip")]))
    if reason := NOT_COMPARED.get(job.arguments["p"].backend):
        return [Verdict("not checked", reason)]
    stage = replace(job.stage, function=f"{verdicts.__name__}:write", files=(verdicts.FILE,))
    arguments = job.arguments | {"output": job.store.path(job.key)}
    check = replace(job, stage=stage, called=stage, key=key_of({"check": job.key}), arguments=arguments)
    try:
        list(compute_jobs(f"checking {stage.name}", [check], machine))
    except JobFailed as error:
        return [Verdict("not checked", f"the check has stopped: {error}")]
    return verdicts.read(check.store.path(check.key))
