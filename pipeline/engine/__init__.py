"""Runs stages: plans their jobs, computes those that are not in the store, and links the results to the output.

stages.py          the DAG, in the fields of declaration.py; targets.py and unused_stages.py apply it to a data set
runner.py          runs one stage: begin here
plan.py            its jobs; job_kinds.py has what differs between stages
keys.py            the key of each job, which decides whether it is computed again
training_keys.py   the same for stages with checkpoints; resuming.py finds their last step
absent_footage.py  lets a machine without the footage go on from the clips
workers/           computes the jobs
publish.py         makes the output folder; stage_outputs.py reads such folders
records.py         saves what an output was made from
saved_models.py    the models NAME@STEP and NAME@latest; named_models.py opens a model by any name
model_records.py   saves what made a model; model_status.py tells whether it and its scores are current
run_log.py         writes the log of a run
dry_run/           `vid2vid run --dry`: what would be computed, and why
trial/             `vid2vid run --trial`: a rehearsal on a few clips
checks/            checks before and during a run
"""
