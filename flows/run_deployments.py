"""Creates deployments on a Prefect server and runs them on this machine.

Each dataset of params.yaml, and each of the paper's entries, has preprocess/NAME, train/NAME and evaluate/NAME.
Datasets that are added later get theirs within seconds.
"""

import asyncio
import re
import socket
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, cast

import httpx
from prefect import Flow
from prefect.client.orchestration import get_client
from prefect.client.schemas.filters import (
    DeploymentFilter,
    FlowFilter,
    FlowFilterName,
    FlowRunFilter,
    TaskRunFilter,
)
from prefect.client.schemas.objects import StateType
from prefect.client.schemas.responses import DeploymentResponse
from prefect.client.schemas.sorting import DeploymentSort
from prefect.deployments.runner import DeploymentApplyError, RunnerDeployment
from prefect.events.actions import ChangeFlowRunState
from prefect.events.schemas.automations import AutomationCore, EventTrigger, Posture
from prefect.exceptions import ObjectNotFound
from prefect.runner import Runner
from prefect.states import Cancelled, Crashed
from prefect.utilities.annotations import freeze

from flows import connection, environment
from flows.deployments import evaluate, preprocess, train
from flows.logged_run import CACHED, DRY_RUN, LEFT_OUT, SUPERSEDED, TRIAL
from flows.reporter import STOPPED
from flows.runner import ProjectRunner
from flows.stage_locks import DVC_TMP
from pipeline import paths
from pipeline.errors import InputError, one_line
from pipeline.io import outputs
from pipeline.params.file import GPU_ENTRIES, Params, load
from pipeline.runtime import log

FLOWS: tuple[Flow[..., Any], ...] = (preprocess, train, evaluate)
OWN_FLOWS = FlowFilter(name=FlowFilterName(any_=[flow.name for flow in FLOWS]))
PAPER_ENTRIES = ("cityscapes", "apolloscape", "faceforensics", "dance")
POLL_SECONDS = 3.0
"""How often to ask the server for new runs, and to read params.yaml."""
KILLED_AFTER = timedelta(seconds=30)
STOPPED_RUNS = DVC_TMP / "vid2vid-stopped-runs"
HEARTBEAT = "prefect.flow-run.heartbeat"
OWNER = "Runs in `{}` on `{}`."
"""Ends the description of a deployment, with the project's folder and the host."""
UPDATED_FIELDS = {"name", "flow_name", "entrypoint", "version", "parameters", "tags", "description", "paused"}
"""What a restart writes to a stored deployment. All else, such as schedules and limits, belongs to the users."""
FINAL_STATES = ("Completed", CACHED, LEFT_OUT, SUPERSEDED, DRY_RUN, TRIAL, "Failed", "Cancelled", "Crashed")

CRASH_DETECTION = AutomationCore(
    name="Mark killed runs of vid2vid as crashed",
    description="A killed process cannot report its end: after 90 seconds without a heartbeat, its run has crashed.",
    trigger=EventTrigger(
        after={HEARTBEAT, "prefect.flow-run.Submitting"},  # a run may be killed before its first heartbeat
        expect={HEARTBEAT, STOPPED, *(f"prefect.flow-run.{state}" for state in FINAL_STATES)},
        match={"prefect.resource.id": "prefect.flow-run.*"},
        # other flows may send fewer heartbeats
        match_related={"prefect.resource.id": f"prefect.tag.{environment.TAG}"},
        for_each={"prefect.resource.id"},
        posture=Posture.Proactive,
        threshold=1,
        within=timedelta(seconds=90),
    ),
    actions=[
        ChangeFlowRunState(state=StateType.CRASHED, name="Crashed", message="No heartbeat: process killed", force=False)
    ],
)


@dataclass(frozen=True)
class DeploymentNaming:
    """How the deployments of this project are told from others, and which datasets have them."""

    prefix: str = ""
    is_shared: bool = False
    """Whether the server may have deployments of other projects."""
    only: str | None = None
    """The one dataset to serve. None: all."""


async def serve(names: DeploymentNaming, command: str) -> None:
    """Creates the deployments and runs them until Ctrl-C or SIGTERM.

    `command` is how the user calls Prefect for this server.
    """
    runner, deployed = ProjectRunner(POLL_SECONDS), list[str]()
    await _add_crash_detection()
    await _cancel_stopped_runs()
    kept = [] if names.only else await _remove_unused(names)
    await deploy_new(runner, deployed, names, kept)
    running = asyncio.create_task(runner.start())
    while not (runner.started or running.done()):
        await asyncio.sleep(0.1)
    watching = asyncio.create_task(watch_params(runner, deployed, names))
    needs_path = deployed[0] in GPU_ENTRIES and deployed[0] not in load(paths.PARAMS).datasets()
    example = f"preprocess/{names.prefix}{deployed[0]}{' --param path=FOLDER' * needs_path}"
    print(f"Ready. In another terminal: {command} deployment run {example} --watch", flush=True)
    try:
        await asyncio.shield(running)
    except asyncio.CancelledError:  # Ctrl-C
        watching.cancel()
        if stopped := await runner.stop_runs():  # while the server can still record their end
            with outputs.replacing(STOPPED_RUNS) as file:
                file.write_text("\n".join(map(str, stopped)))
        raise


async def _add_crash_detection() -> None:
    async with get_client() as client:
        stored = await client.read_automations_by_name(CRASH_DETECTION.name)
        for automation in stored:
            await client.update_automation(
                automation.id, CRASH_DETECTION.model_copy(update={"enabled": automation.enabled})
            )
        if not stored:
            await client.create_automation(CRASH_DETECTION)


async def _cancel_stopped_runs() -> None:
    """Ends the runs that the last stop has cancelled, if an outage has kept them from reporting that."""
    if STOPPED_RUNS.is_file():
        stopped = FlowRunFilter.model_validate({"id": {"any_": STOPPED_RUNS.read_text().split()}})
        async with get_client() as client:
            for run in await client.read_flow_runs(flow_run_filter=stopped):
                if run.state_type in (StateType.PENDING, StateType.RUNNING, StateType.CRASHED):
                    await client.set_flow_run_state(run.id, Cancelled(message="The server has stopped"))
        STOPPED_RUNS.unlink()


async def _end_killed_tasks() -> None:
    """A killed process leaves its tasks Running. A run that has only missed heartbeats is Running again in seconds."""
    ended = {"tags": {"all_": [environment.TAG]}, "end_time": {"before_": datetime.now(UTC) - KILLED_AFTER}}
    crashed = FlowRunFilter.model_validate(ended | {"state": {"type": {"any_": ["CRASHED"]}}})
    running = TaskRunFilter.model_validate({"state": {"type": {"any_": ["RUNNING"]}}})
    async with get_client() as client:
        for task in await client.read_task_runs(flow_run_filter=crashed, task_run_filter=running):
            await client.set_task_run_state(task.id, Crashed(message="Its process was killed"))


async def _read_deployments() -> list[DeploymentResponse]:
    """Returns the deployments of our flows. One request returns at most 200."""
    found: list[DeploymentResponse] = []
    async with get_client() as client:
        read = partial(client.read_deployments, flow_filter=OWN_FLOWS, sort=DeploymentSort.CREATED_DESC)
        while page := await read(offset=len(found)):
            found += page
    return found


def _wanted(all_params: Params) -> list[str]:
    return [*all_params.datasets(), *(name for name in PAPER_ENTRIES if name in all_params.catalog())]


async def _remove_unused(names: DeploymentNaming) -> list[str]:
    """Deletes the deployments of other datasets. Returns those that stay: with a schedule, parameters or runs."""
    all_params, others, kept = load(paths.PARAMS), {}, set()
    async with get_client() as client:
        for one in await _read_deployments():
            dataset = str(one.parameters.get("dataset"))
            is_own = _owner() in (one.description or "") or (not names.is_shared and dataset in all_params.catalog())
            if is_own and one.name == names.prefix + dataset and dataset not in _wanted(all_params):
                others[one.id], of_it = dataset, DeploymentFilter.model_validate({"id": {"any_": [one.id]}})
                if one.schedules or len(one.parameters) > 1 or await client.count_flow_runs(deployment_filter=of_it):
                    kept.add(dataset)
        for unused in (key for key, dataset in others.items() if dataset not in kept):
            await client.delete_deployment(unused)
    return sorted(kept)


async def deploy_new(runner: Runner, deployed: list[str], names: DeploymentNaming, kept: Sequence[str] = ()) -> None:
    """Creates deployments for the datasets that are not in `deployed` yet, and adds them there."""
    datasets = [names.only] if names.only else dict.fromkeys([*_wanted(load(paths.PARAMS)), *kept])
    new = [dataset for dataset in datasets if dataset not in deployed]
    if new and names.is_shared:
        await _require_own([names.prefix + dataset for dataset in new])
    for dataset in new:
        for flow in FLOWS:
            deployment = await asyncio.to_thread(_deployment, flow, dataset, names.prefix + dataset)
            await _keep_edits(deployment)
            await runner.aadd_deployment(deployment)
        deployed.append(dataset)


async def _require_own(names: list[str]) -> None:
    """Raises InputError if another project has a deployment with one of these names.

    Either project would get its runs. The error has the first such name: the user's datasets precede the catalog.
    """
    deployments = [deployment for deployment in await _read_deployments() if deployment.name in names]
    for deployment in sorted(deployments, key=lambda deployment: names.index(deployment.name)):
        if _owner() not in (deployment.description or ""):
            raise InputError(
                f"another project has deployments named {deployment.name} on this server: "
                "add an option such as --prefix my-"
            )


def _owner() -> str:
    return OWNER.format(Path.cwd(), socket.gethostname())


async def watch_params(runner: Runner, deployed: list[str], names: DeploymentNaming) -> None:
    """Creates deployments for datasets that are added to params.yaml. Prints a problem only once while it lasts."""
    last_problem = ""
    for number in count():
        await asyncio.sleep(POLL_SECONDS)
        problem = ""
        try:
            await deploy_new(runner, deployed, names)
            if number % 10 == 9 and not connection.check():
                await _end_killed_tasks()
        except (InputError, httpx.HTTPError, DeploymentApplyError) as error:
            problem = one_line(error)
        if problem and problem != last_problem:
            print(problem, file=sys.stderr, flush=True)
        last_problem = problem


def _deployment(flow: Flow[..., Any], dataset: str, name: str) -> RunnerDeployment:
    """Returns the deployment of a flow for one dataset.

    `freeze` fixes the parameter `dataset`: the form in the UI shows it, and the server refuses any other value.
    It has no `concurrency_limit`, because Prefect ends a run that cannot renew its slot while the server is down.
    """
    tags, parameters = [environment.TAG, f"dataset:{dataset}"], {"dataset": freeze(dataset)}
    description = f"{flow.description}\n\n{_owner()}"
    return cast(RunnerDeployment, flow.to_deployment(name, parameters=parameters, tags=tags, description=description))


async def _keep_edits(deployment: RunnerDeployment) -> None:
    """Takes over what people have set in the stored deployment of the same name, if there is one."""
    async with get_client() as client:
        try:
            stored = await client.read_deployment_by_name(deployment.full_name)
        except ObjectNotFound:
            return
    if stored.global_concurrency_limit:
        log.warn(
            f"warning: {deployment.full_name} has a concurrency limit, so Prefect may end its runs while the server is "
            "down. Runs of one dataset take turns without it: remove it in the UI"
        )
    deployment.paused = stored.paused
    deployment.parameters = stored.parameters | deployment.parameters
    deployment.tags = list(dict.fromkeys([*deployment.tags, *stored.tags]))
    if description := re.sub(OWNER.format(".*", ".*"), "", stored.description or "").strip():
        deployment.description = f"{description}\n\n{_owner()}"
    deployment.model_fields_set.intersection_update(UPDATED_FIELDS)  # Prefect updates only the fields that are set
