"""Runs the stages with DVC and Prefect. What a stage does is in `pipeline`.

run.py, deployments.py   `vid2vid run` and the Prefect flows. Both use driver.py
stage.py                 one stage as a command, which `dvc repro` calls
dvc_records.py           records finished stages in dvc.lock
last_run.py              skips a run if no file has changed
server.py                `vid2vid server`; run_deployments.py creates its deployments
stage_flow.py            shows a stage in the Prefect UI, with artifacts.py and connection.py
"""
