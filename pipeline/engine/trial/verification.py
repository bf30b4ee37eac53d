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
    p = job.arguments["p"]
    if reason := NOT_COMPARED.get(p.backend):
        return [Verdict("not checked", reason)]
    needs_backend_run = isinstance(p, params.Instances) and p.prefer_given  # the job may have copied the ground truth
    if needs_backend_run:
        forced = p.model_copy(update={"prefer_given": False})
        job = replace(job, key=key_of({"forced": job.key}), arguments=job.arguments | {"p": forced})
    stage = replace(job.stage, function=f"{verdicts.__name__}:write", files=(verdicts.FILE,))
    arguments = job.arguments | {"output": job.store.path(job.key)}
    check = replace(job, stage=stage, called=stage, key=key_of({"check": job.key}), arguments=arguments)
    try:
        for step in [job, check] if needs_backend_run else [check]:
            list(compute_jobs(f"checking {stage.name}", [step], machine))
    except JobFailed as error:
        return [Verdict("not checked", f"the check has stopped: {error}")]
    return verdicts.read(check.store.path(check.key))
