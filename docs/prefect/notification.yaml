# Sends one notification when a run of a deployment fails, crashes or is superseded.
# Put in the ID of your notification block (`prefect block ls`), and run once:
# prefect automation create --from-file notification.yaml
name: Notify when a run of vid2vid fails
trigger:
  type: event
  posture: Reactive
  expect: [prefect.flow-run.Failed, prefect.flow-run.Crashed, prefect.flow-run.Superseded]
  match_related:
    - {prefect.resource.id: prefect.tag.vid2vid}
    - {prefect.resource.role: deployment}  # leaves out `vid2vid run` and `dvc repro`
  for_each: [prefect.resource.id]
  within: 60  # seconds; Prefect may evaluate an event twice
actions:
  - type: send-notification
    block_document_id: BLOCK_ID
    subject: "vid2vid: {{ flow.name }}/{{ deployment.name }}"
    body: "{{ flow_run.name }}: {{ flow_run.state.name }}. {{ flow_run.state.message }}"
