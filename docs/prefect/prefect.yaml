# Each night: preprocess on the work pool `footage`, then train and evaluate on the pool `gpus`.
# Copy this file to your project, replace `mine` by your dataset, and run: prefect deploy --all
# The deployments are not named after the dataset alone, because `vid2vid server` would replace them.

pull: []  # otherwise, all workers would use the folder in which `prefect deploy` ran

deployments:
  - name: nightly-mine
    entrypoint: flows.deployments.preprocess
    parameters: {dataset: mine, sync: true}
    tags: [vid2vid, "dataset:mine"]  # the automations select runs by the tag vid2vid
    work_pool:
      name: footage
      job_variables: {working_dir: .}  # start each worker in its own clone
    schedules:
      - {cron: "0 2 * * *", timezone: UTC}

  - name: nightly-mine
    entrypoint: flows.deployments.train
    parameters: {dataset: mine, sync: true}
    tags: [vid2vid, "dataset:mine"]
    work_pool:
      name: gpus
      job_variables: {working_dir: .}
    triggers:
      - name: Train mine after preprocessing
        expect: [prefect.flow-run.Completed]
        for_each: [prefect.resource.id]
        within: 60  # seconds; Prefect may evaluate an event twice
        match_related:
          - {prefect.resource.role: flow, prefect.resource.name: preprocess}
          - {prefect.resource.role: deployment, prefect.resource.name: nightly-mine}

  - name: nightly-mine
    entrypoint: flows.deployments.evaluate
    parameters: {dataset: mine, sync: true, allow_training: false}
    tags: [vid2vid, "dataset:mine"]
    work_pool:
      name: gpus
      job_variables: {working_dir: .}
    triggers:
      - name: Evaluate mine after training
        expect: [prefect.flow-run.Completed]
        for_each: [prefect.resource.id]
        within: 60  # seconds; Prefect may evaluate an event twice
        match_related:
          - {prefect.resource.role: flow, prefect.resource.name: train}
          - {prefect.resource.role: deployment, prefect.resource.name: nightly-mine}
