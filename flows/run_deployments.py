"""Creates deployments on a Prefect server and runs them on this machine.

Each dataset in `datasets` and `catalog` of params.yaml has preprocess/NAME, train/NAME and evaluate/NAME.
Datasets that are added later get theirs within seconds.
"""

import asyncio
import re
import socket
import sys
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Any, cast

import httpx
from prefect import Flow
from prefect.client.orchestration import get_client
from prefect.client.schemas.filters import DeploymentFilter, DeploymentFilterName, FlowFilter, FlowFilterName
from prefect.client.schemas.objects import StateType
from prefect.deployments.runner import DeploymentApplyError, RunnerDeployment
from prefect.events.actions import ChangeFlowRunState
from prefect.events.schemas.automations import AutomationCore, EventTrigger, Posture
from prefect.events.worker import EventsWorker
from prefect.exceptions import ObjectNotFound
from prefect.logging.handlers import APILogWorker
from prefect.runner import Runner
from prefect.utilities.annotations import freeze

from flows import environment
from flows.deployments import evaluate, preprocess, train
from flows.logged_run import DRY_RUN, SUPERSEDED, TRIAL
from flows.run_display import HEARTBEAT
from flows.runner import ProjectRunner
from pipeline import paths
from pipeline.errors import InputError, one_line
from pipeline.params.file import load
from pipeline.params.sources import raw_path
from pipeline.runtime import log

FLOWS: tuple[Flow[..., Any], ...] = (preprocess, train, evaluate)
POLL_SECONDS = 3.0
"""How often to ask the server for new runs, and to read params.yaml."""
FLUSH_SECONDS = 10.0
OWNER = "Runs in `{}` on `{}`."
"""Ends the description of a deployment, with the project's folder and the host."""
UPDATED_FIELDS = {"name", "flow_name", "entrypoint", "version", "parameters", "tags", "description"}
"""What a restart writes to a stored deployment. All else, such as schedules and limits, belongs to the users."""
FINAL_STATES = ("Completed", SUPERSEDED, DRY_RUN, TRIAL, "Failed", "Cancelled", "Crashed")

CRASH_DETECTION = AutomationCore(
    name="Mark killed runs of vid2vid as crashed",
    description="A killed process cannot report its end: after 90 seconds without a heartbeat, its run has crashed.",
    trigger=EventTrigger(
        after={HEARTBEAT, "prefect.flow-run.Submitting"},  # a run may be killed before its first heartbeat
        expect={HEARTBEAT, *(f"prefect.flow-run.{state}" for state in FINAL_STATES)},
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
    """The one dataset to serve. None: all, including the catalog."""


async def serve(names: DeploymentNaming, command: str) -> None:
    """Creates the deployments and runs them until Ctrl-C or SIGTERM.

    `command` is how the user calls Prefect for this server.
    """
    await _add_crash_detection()
    runner = ProjectRunner(POLL_SECONDS)
    deployed: list[str] = []  # names of datasets
    await deploy_new(runner, deployed, names)
    first, all_params = deployed[0], load(paths.PARAMS)
    needs_path = first not in all_params.datasets() and raw_path(all_params.entry(first).source)
    example = f"preprocess/{names.prefix}{first}{' --param path=FOLDER' if needs_path else ''}"
    print(f"Ready. In another terminal: {command} deployment run {example} --watch", flush=True)
    watching = asyncio.create_task(watch_params(runner, deployed, names))
    running = asyncio.create_task(runner.start())
    try:
        await asyncio.shield(running)
    except asyncio.CancelledError:  # Ctrl-C
        watching.cancel()
        await runner.stop_runs()  # while the server can still record their end
        raise


def flush_logs_and_events() -> None:
    """Sends pending logs and events. At exit, the server has stopped, so Prefect would retry for over a minute."""
    APILogWorker.drain_all(timeout=FLUSH_SECONDS)
    EventsWorker.drain_all(timeout=FLUSH_SECONDS)


async def _add_crash_detection() -> None:
    """Creates the automation, or adds the events that an older release lacked. Edits in the UI are kept."""
    async with get_client() as client:
        if not (found := await client.read_automations_by_name(CRASH_DETECTION.name)):
            await client.create_automation(CRASH_DETECTION)
            return
        stored, current = found[0].trigger, cast(EventTrigger, CRASH_DETECTION.trigger)
        if isinstance(stored, EventTrigger) and not (current.after <= stored.after and current.expect <= stored.expect):
            stored.after |= current.after
            stored.expect |= current.expect
            await client.update_automation(found[0].id, AutomationCore(**found[0].model_dump(exclude={"id"})))


async def deploy_new(runner: Runner, deployed: list[str], names: DeploymentNaming) -> None:
    """Creates deployments for the datasets that are not in `deployed` yet, and adds them there."""
    all_params = load(paths.PARAMS)
    datasets = [names.only] if names.only else dict.fromkeys([*all_params.datasets(), *all_params.catalog()])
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
    flows = FlowFilter(name=FlowFilterName(any_=[flow.name for flow in FLOWS]))
    async with get_client() as client:
        deployments = await client.read_deployments(
            flow_filter=flows, deployment_filter=DeploymentFilter(name=DeploymentFilterName(any_=names))
        )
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
    while True:
        await asyncio.sleep(POLL_SECONDS)
        problem = ""
        try:
            await deploy_new(runner, deployed, names)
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
    deployment.parameters = stored.parameters | deployment.parameters
    deployment.tags = list(dict.fromkeys([*deployment.tags, *stored.tags]))
    if description := re.sub(OWNER.format(".*", ".*"), "", stored.description or "").strip():
        deployment.description = f"{description}\n\n{_owner()}"
    deployment.model_fields_set.intersection_update(UPDATED_FIELDS)  # Prefect updates only the fields that are set
