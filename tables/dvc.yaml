# The comparison with other methods. It has its own file, because a plain `dvc repro` should not run it. To run it:
# dvc repro tables/dvc.yaml:tables@NAME

vars: [../params.yaml]

stages:
  methods:
    foreach: ${datasets}
    do:
      wdir: ..
      cmd: python -m flows.stage methods --dataset ${key}
      deps:
        - data/${key}/clips/manifest.csv
        - data/${key}/dataset/manifest.csv
        - data/${key}/edges/manifest.csv
        - data/${key}/instances/manifest.csv
        - data/${key}/optical_flow/manifest.csv
        - data/${key}/pose/manifest.csv
        - data/${key}/segmentation/manifest.csv
        - models
        - pipeline/apps
        - pipeline/clips
        - pipeline/conditions
        - pipeline/extraction
        - pipeline/io
        - pipeline/params
        - pipeline/synthesis
        - pipeline/tables
        - pipeline/trained
        - pipeline/training
        - pipeline/vision
        - pipeline/weights
      params:
        - machine.device
        - synthesize
        - datasets.${key}.synthesize
        - tables
        - datasets.${key}.tables
        - train
        - datasets.${key}.train
      outs:
        - data/${key}/methods: {persist: true}

  tables:
    foreach: ${datasets}
    do:
      wdir: ..
      cmd: python -m flows.stage tables --dataset ${key}
      deps:
        - data/${key}/clips/manifest.csv
        - data/${key}/dataset/manifest.csv
        - data/${key}/edges/manifest.csv
        - data/${key}/instances/manifest.csv
        - data/${key}/methods/manifest.csv
        - data/${key}/optical_flow/manifest.csv
        - data/${key}/pose/manifest.csv
        - data/${key}/segmentation/manifest.csv
        - data/${item.segmentation.weights_from}/segmentation_model/manifest.csv
        - models
        - pipeline/clips
        - pipeline/conditions
        - pipeline/evaluation
        - pipeline/extraction
        - pipeline/io
        - pipeline/params
        - pipeline/report
        - pipeline/synthesis
        - pipeline/tables
        - pipeline/trained
        - pipeline/training
        - pipeline/vision
        - pipeline/weights
      params:
        - machine.device
        - machine.threads
        - evaluate
        - datasets.${key}.evaluate
        - report
        - datasets.${key}.report
        - tables
        - datasets.${key}.tables
      outs: ["reports/${key}.tables"]
