"""A run of the tiny project's deployment: its state on the server, and its processes."""

import json
import time
from dataclasses import dataclass
from typing import Any
from uuid import UUID

import psutil
from prefect.client.orchestration import get_client
from prefect.client.schemas.filters import ArtifactFilter, FlowRunFilter, LogFilter, TaskRunFilter
from prefect.client.schemas.objects import FlowRun, State, TaskRun
from prefect.deployments import run_deployment

from tests.flows.tiny_project import DATASET, Project
from tests.support.processes import wait_for


@dataclass(frozen=True)
class Run:
    id: UUID

    def state(self) -> State[Any]:
        with get_client(sync_client=True) as client:
            state = client.read_flow_run(self.id).state
        assert state is not None
        return state

    def name(self) -> str:
        with get_client(sync_client=True) as client:
            return client.read_flow_run(self.id).name

    def final_state(self) -> State[Any]:
        wait_for(lambda: self.state().is_final())
        return self.state()

    def stages(self) -> dict[str, FlowRun]:
        with get_client(sync_client=True) as client:
            runs = client.read_flow_runs(flow_run_filter=FlowRunFilter(parent_flow_run_id={"any_": [self.id]}))
        return {run.name: run for run in runs}

    def tasks(self) -> dict[str, TaskRun]:
        with get_client(sync_client=True) as client:
            tasks = client.read_task_runs(task_run_filter=TaskRunFilter(flow_run_id={"any_": [self.id]}))
        return {task.name: task for task in tasks}

    def graph(self) -> dict[str, set[str]]:
        """The nodes that the UI draws, each with the nodes that point to it. Each must be a different subflow."""
        with get_client(sync_client=True) as client:
            nodes = dict(client.request("GET", f"/flow_runs/{self.id}/graph-v2").json()["nodes"])
        names = {str(run.id): name for name, run in self.stages().items()}
        assert nodes.keys() == names.keys()
        return {names[key]: {names[parent["id"]] for parent in node["parents"]} for key, node in nodes.items()}

    def logs(self) -> list[tuple[int, str]]:
        with get_client(sync_client=True) as client:
            return [(one.level, one.message) for one in client.read_logs(LogFilter(flow_run_id={"any_": [self.id]}))]

    def table(self) -> list[dict[str, Any]]:
        """The table that the UI shows beside the run."""
        with get_client(sync_client=True) as client:
            artifacts = client.read_artifacts(
                artifact_filter=ArtifactFilter(flow_run_id={"any_": [self.id]}, type={"any_": ["table"]})
            )
        rows: list[dict[str, Any]] = json.loads(artifacts[0].data)
        return rows

    def processes(self) -> list[psutil.Process]:
        """The process of the flow, and all its descendants."""
        started = [process for process in psutil.process_iter(["environ"]) if self._started(process)]
        (flow,) = (process for process in started if process.parent() not in started)  # workers inherit the variable
        return [flow, *flow.children(recursive=True)]

    def _started(self, process: psutil.Process) -> bool:
        return (process.info["environ"] or {}).get("PREFECT__FLOW_RUN_ID") == str(self.id)


def start(flow: str = "preprocess", **parameters: object) -> Run:
    run = run_deployment(f"{flow}/{DATASET}", parameters=parameters, timeout=0)
    assert isinstance(run, FlowRun)
    return Run(run.id)


def write_slow_clip(project: Project) -> None:
    """Adds a clip that the next run works on until a file `go` exists, and a quick one."""
    project.raw(slow=f"slow {time.time()}", quick=f"quick {time.time()}")
    for file in ("slow", "go"):
        (project.root / file).unlink(missing_ok=True)


def wait_for_slow_clip(project: Project) -> None:
    """Waits until the slow clip has begun and the result of the quick one is in the store."""
    quick = (project.root / "raw/quick.txt").read_text()
    results = (project.root / ".store").glob
    wait_for((project.root / "slow").exists)
    wait_for(lambda: any(text.read_text() == quick for text in results("??/*/quick/text")))
