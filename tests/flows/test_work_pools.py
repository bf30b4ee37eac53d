"""The files in docs/prefect, applied with Prefect's command line."""

import json
import shutil
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest
from prefect import State
from prefect.blocks.notifications import CustomWebhookNotificationBlock
from prefect.client.orchestration import get_client
from prefect.client.schemas.actions import WorkPoolCreate
from prefect.client.schemas.filters import DeploymentFilter
from prefect.events.schemas.automations import AutomationCore
from prefect.states import Completed, Crashed, Running
from ruamel.yaml import YAML

from flows.run_deployments import CRASH_DETECTION
from tests.conftest import REPOSITORY
from tests.flows.deployment_run import Run, write_slow_clip
from tests.flows.tiny_project import DATASET, STAGES, Project
from tests.support.processes import wait_for
from tests.support.teams import sh

pytestmark = pytest.mark.slow

EXAMPLES = REPOSITORY / "docs/prefect"


@pytest.fixture
def webhook(server):
    """Yields the ID of a notification block, and the messages that it has sent."""
    messages = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self):
            messages.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["text"])
            self.send_response(200)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Receiver) as receiver:
        Thread(target=receiver.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{receiver.server_port}"
        block = CustomWebhookNotificationBlock(name="failures", url=url, json_data={"text": "{{body}}"})
        yield block.save("failures"), messages
        receiver.shutdown()


@pytest.fixture
def client(server):
    """Removes the test's automations and deployments from the shared server."""
    with get_client(sync_client=True) as client:
        yield client
        for automation in client.read_automations():
            if automation.name != CRASH_DETECTION.name:
                client.delete_automation(automation.id)
        for deployment in client.read_deployments():
            if deployment.name == "nightly-mine":
                client.delete_deployment(deployment.id)


def prefect(project: Project, command: str) -> None:
    done = project.run("prefect", *command.split())
    assert done.returncode == 0, done.stdout + done.stderr


def test_crash_detection_is_that_of_vid2vid_server():
    example = AutomationCore(**YAML(typ="safe").load(EXAMPLES / "crash-detection.yaml"))
    assert example.model_dump() == CRASH_DETECTION.model_dump()


@pytest.mark.server
def test_deployments_trigger_each_other_and_a_failure_notifies_once(server, project, webhook, client, tmp_path):
    block, messages = webhook
    project.variables = server.project.variables
    clone = Project(shutil.copytree(project.root, tmp_path / "clone"), project.variables)
    shutil.copytree(EXAMPLES, project.root, dirs_exist_ok=True)
    notification = project.root / "notification.yaml"
    notification.write_text(notification.read_text().replace("BLOCK_ID", str(block)))
    prefect(project, "work-pool create footage --type process")
    prefect(project, "work-pool create gpus --type process")
    prefect(project, "deploy --all")
    prefect(project, "automation create --from-file notification.yaml")
    preprocess, train, evaluate = (
        client.read_deployment_by_name(f"{flow}/nightly-mine") for flow in ("preprocess", "train", "evaluate")
    )
    assert preprocess.parameters == {"dataset": "mine", "sync": True}
    assert preprocess.schedules[0].schedule.cron == "0 2 * * *"
    client.delete_deployment_schedule(preprocess.id, preprocess.schedules[0].id)  # at 02:00, the worker would run it

    def runs(deployment) -> list:
        return client.read_flow_runs(deployment_filter=DeploymentFilter(id={"any_": [deployment.id]}))

    def end(run, state: State) -> None:
        client.set_flow_run_state(run.id, Running(), force=True)
        client.set_flow_run_state(run.id, state)

    clone.raw(one="bad")
    client.create_flow_run_from_deployment(preprocess.id, parameters={"dataset": DATASET, "sync": False})
    prefect(clone, "worker start --pool footage --run-once")
    assert clone.logs() and not project.logs()
    wait_for(lambda: messages, 60)

    end(client.create_flow_run_from_deployment(preprocess.id), Completed())
    wait_for(lambda: runs(train), 60)
    end(runs(train)[0], Completed())
    wait_for(lambda: runs(evaluate), 60)
    end(runs(evaluate)[0], Crashed(message="killed"))
    wait_for(lambda: "killed" in messages[-1], 60)

    [training], [evaluation] = runs(train), runs(evaluate)
    assert training.work_pool_name == evaluation.work_pool_name == "gpus"
    assert training.parameters == preprocess.parameters
    assert evaluation.parameters == preprocess.parameters | {"allow_training": False}
    assert messages[0].startswith(f"preprocess {DATASET}: Failed. segmentation@{DATASET}")
    assert messages[1:] == [f"{evaluation.name}: Crashed. killed"]

    end(client.create_flow_run_from_deployment(preprocess.id), Completed(name="Superseded"))
    wait_for(lambda: "Superseded" in messages[-1], 60)


@pytest.mark.server
@pytest.mark.spawn
def test_a_synced_run_outlives_its_worker_and_is_superseded(server, project, client, tmp_path):
    project.variables = server.project.variables
    write_slow_clip(project)
    (project.root / ".dvc/config").write_text("[core]\nremote = lab\n['remote \"lab\"']\nurl = ../../remote\n")
    identity = "git config user.name a && git config user.email a@example.org"
    sh(tmp_path, "mkdir remote", "git init -q --bare -b main origin")
    sh(project.root, "git init -q -b main", identity, "git add raw *.yaml .dvc/config", "git commit -qm start")
    sh(project.root, "git remote add origin ../origin", "git push -qu origin main")
    client.create_work_pool(WorkPoolCreate(name="killed", type="process"))
    deployment = client.create_deployment(
        client.create_flow_from_name("preprocess"),
        "nightly-mine",
        entrypoint="flows.deployments.preprocess",
        parameters={"dataset": DATASET, "sync": True},
        work_pool_name="killed",
        job_variables={"working_dir": "."},
    )
    run = Run(client.create_flow_run_from_deployment(deployment).id)
    with project.start("prefect", "worker", "start", "--pool", "killed") as worker:
        try:
            wait_for(lambda: (project.root / "slow").exists() or run.state().is_final())
        finally:
            worker.kill()
    new_footage = "echo 3 > raw/new.txt", "git add raw", "git commit -qm footage", "git push -q"
    sh(tmp_path, "git clone -q origin colleague", "cd colleague", identity, *new_footage)
    (project.root / "go").touch()

    assert run.final_state().name == "Superseded", run.logs()
    assert "Superseded after" in project.logs()[-1] and "results/" in sh(tmp_path / "origin", "git branch")
    pull, clips, labels, optical_flow, dataset, page, push = (f"{name}@{DATASET}" for name in ("pull", *STAGES, "push"))
    run.wait_for_states({push: "Completed"})
    assert run.graph() == {
        pull: set(),
        clips: {pull},
        labels: {clips},
        optical_flow: {clips},
        page: {clips},
        dataset: {labels, optical_flow},
        push: {dataset, page},
    }
