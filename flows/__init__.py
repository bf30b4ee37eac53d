"""Runs the stages with DVC and Prefect. What a stage does is in `pipeline`.

run.py, deployments.py   `vid2vid run` and the Prefect flows. Both use driver.py
stage.py                 one stage as a command, which `dvc repro` calls
dvc_records.py           records finished stages in dvc.lock; stage_locks.py keeps other runs from their files
logged_run.py            gives a run its log in runs/
experiments.py           `vid2vid compare`
recomputing.py           `vid2vid run --recompute`
sync/                    `vid2vid run --sync`: git and DVC transfers before and after a run
last_run.py              skips a run if no file has changed
server.py                `vid2vid server`; run_deployments.py creates its deployments
prefect_cli.py           the process of its Prefect server
run_display.py           shows a flow run in the Prefect UI, with artifacts.py, training_view.py and connection.py
stage_flow.py            the same for a stage, with its clips
"""
