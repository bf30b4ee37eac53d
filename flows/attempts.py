"""Prepares the page of a flow run for an attempt. Retry and Resume start further attempts of the same run."""

from datetime import datetime
from uuid import UUID

from prefect import get_client, task
from prefect.client.schemas.filters import ArtifactFilter, TaskRunFilter
from prefect.states import Completed, Crashed, Running


@task
def start() -> None:
    """Marks the start of a run."""


def show_start(flow_run: UUID) -> None:
    """Gives the run its first task, once.

    The UI counts the tasks only when it first draws the graph. Without one, it hides the graph until a reload.
    """
    with get_client(sync_client=True) as client:
        first = client.create_task_run(start, flow_run, dynamic_key="0", name=start.name, state=Running())
        if not first.end_time:
            client.set_task_run_state(first.id, Completed(), force=True)


def clear_earlier(flow_run: UUID, before: datetime) -> None:
    """Deletes the artifacts and unstarted tasks of earlier attempts, and ends tasks that a kill has left Running."""
    of_run = {"flow_run_id": {"any_": [flow_run]}}
    unfinished = of_run | {"state": {"type": {"any_": ["PENDING", "RUNNING"]}}}
    with get_client(sync_client=True) as client:
        for artifact in client.read_artifacts(artifact_filter=ArtifactFilter.model_validate(of_run)):
            client.delete_artifact(artifact.id)
        for earlier in client.read_task_runs(task_run_filter=TaskRunFilter.model_validate(unfinished)):
            if not earlier.state or earlier.state.timestamp >= before:
                continue
            if earlier.state.is_running():
                client.set_task_run_state(earlier.id, Crashed(message="Its process was killed"))
            else:
                client.request("DELETE", "/task_runs/{id}", path_params={"id": earlier.id})
