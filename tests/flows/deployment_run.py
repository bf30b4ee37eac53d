"""A run of the tiny project's deployment: its state on the server, and its processes."""

import time
from dataclasses import dataclass
from typing import Any
from uuid import UUID

import psutil
from prefect.client.orchestration import get_client
from prefect.client.schemas.filters import ArtifactFilter, LogFilter, TaskRunFilter
from prefect.client.schemas.objects import Artifact, FlowRun, State, TaskRun
from prefect.client.schemas.sorting import FlowRunSort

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

    def tasks(self) -> dict[str, TaskRun]:
        """The last task of each stage."""
        with get_client(sync_client=True) as client:
            tasks = client.read_task_runs(task_run_filter=TaskRunFilter(flow_run_id={"any_": [self.id]}))
        return {task.name: task for task in sorted(tasks, key=lambda task: task.created) if task.name != "start"}

    def states(self) -> dict[str, str | None]:
        return {name: task.state_name for name, task in self.tasks().items()}

    def wait_for_states(self, expected: dict[str, str]) -> None:
        """The server records tasks a moment after their flow."""
        wait_for(lambda: expected.items() <= self.states().items(), message=lambda: str(self.states()))

    def graph(self) -> dict[str, set[str]]:
        """The nodes that the UI draws, each with the nodes that point to it."""
        with get_client(sync_client=True) as client:
            nodes = dict(client.request("GET", f"/flow_runs/{self.id}/graph-v2").json()["nodes"])
        assert all(node["kind"] == "task-run" for node in nodes.values())
        nodes = {key: node for key, node in nodes.items() if node["label"] != "start"}
        return {node["label"]: {nodes[parent["id"]]["label"] for parent in node["parents"]} for node in nodes.values()}

    def logs(self, task: str = "") -> list[tuple[int, str]]:
        of_task = {"task_run_id": {"any_": [self.tasks()[task].id]}} if task else {}
        with get_client(sync_client=True) as client:
            logs = client.read_logs(LogFilter(flow_run_id={"any_": [self.id]}, **of_task))
        return [(one.level, one.message) for one in logs]

    def artifacts(self) -> list[Artifact]:
        with get_client(sync_client=True) as client:
            return client.read_artifacts(artifact_filter=ArtifactFilter(flow_run_id={"any_": [self.id]}))

    def processes(self) -> list[psutil.Process]:
        """The process of the flow, and all its descendants."""
        started = [process for process in psutil.process_iter(["environ"]) if self._started(process)]
        (flow,) = (process for process in started if process.parent() not in started)  # workers inherit the variable
        return [flow, *flow.children(recursive=True)]

    def _started(self, process: psutil.Process) -> bool:
        return (process.info["environ"] or {}).get("PREFECT__FLOW_RUN_ID") == str(self.id)


def start(flow: str = "preprocess", **parameters: object) -> Run:
    with get_client(sync_client=True) as client:
        deployment = client.read_deployment_by_name(f"{flow}/{DATASET}")
        return Run(client.create_flow_run_from_deployment(deployment.id, parameters=parameters).id)


def newest(number: int = 1) -> list[FlowRun]:
    """Returns the last flow runs that have run, the newest first.

    A start time does not show that: a run that crashes before it starts gets one, whenever the server notices.
    """
    with get_client(sync_client=True) as client:
        return [run for run in client.read_flow_runs(sort=FlowRunSort.START_TIME_DESC) if run.run_count][:number]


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
