# Run once, unless `prefect automation ls` already lists this name (`vid2vid server` creates it, too):
# prefect automation create --from-file crash-detection.yaml
name: Mark killed runs of vid2vid as crashed
description: "A killed process cannot report its end: after 90 seconds without a heartbeat, its run has crashed."
trigger:
  type: event
  posture: Proactive
  after: [prefect.flow-run.Submitting, prefect.flow-run.heartbeat]
  expect:
    - prefect.flow-run.heartbeat
    - vid2vid.stopped  # a paused or deleted run has ended its process
    - prefect.flow-run.Completed
    - prefect.flow-run.Cached
    - prefect.flow-run.ClipsLeftOut
    - prefect.flow-run.Superseded
    - prefect.flow-run.DryRun
    - prefect.flow-run.Trial
    - prefect.flow-run.Failed
    - prefect.flow-run.Cancelled
    - prefect.flow-run.Crashed
  match: {prefect.resource.id: prefect.flow-run.*}
  match_related: {prefect.resource.id: prefect.tag.vid2vid}
  for_each: [prefect.resource.id]
  within: 90
actions:
  - {type: change-flow-run-state, state: CRASHED, name: Crashed, message: "No heartbeat: process killed", force: false}
