# The stages of the pipeline, for every data set under `datasets` in params.yaml.
# Do not edit: `make dvc-yaml` writes this file from pipeline/engine/stages.py.
#
# `deps` also lists the code that a stage runs. After an edit that changes no result, such as a comment, the stage runs
# again but finds its results in the store.
#
# DVC deletes the outputs of a stage before it runs the stage. `persist: true` keeps trained networks if it then fails.

vars:
- ../params.yaml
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
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/segmentation/manifest.csv
      - models
      - pipeline/applications.py
      - pipeline/apps
      - pipeline/clips
      - pipeline/conditions
      - pipeline/costs.py
      - pipeline/errors.py
      - pipeline/extraction
      - pipeline/fingerprint.py
      - pipeline/frame_lists.py
      - pipeline/graphs.py
      - pipeline/hashing.py
      - pipeline/io
      - pipeline/log.py
      - pipeline/older_releases
      - pipeline/params
      - pipeline/paths.py
      - pipeline/prefetch.py
      - pipeline/progress.py
      - pipeline/runtime
      - pipeline/source_code.py
      - pipeline/synthesis
      - pipeline/tables
      - pipeline/trained
      - pipeline/training
      - pipeline/vision
      - pipeline/visualize.py
      - pipeline/weights
      params:
      - machine.device
      - train
      - synthesize
      - tables
      - train_image_generator
      - datasets.${key}.train
      - datasets.${key}.synthesize
      - datasets.${key}.tables
      - datasets.${key}.train_image_generator
      - data/${key}.hashes.yaml:
        - methods
      outs:
      - data/${key}/methods:
          persist: true
  tables:
    foreach: ${datasets}
    do:
      wdir: ..
      cmd: python -m flows.stage tables --dataset ${key}
      deps:
      - data/${item.segmentation.weights_from}/segmentation_model/manifest.csv
      - data/${key}/clips/manifest.csv
      - data/${key}/dataset/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/methods/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/segmentation/manifest.csv
      - models
      - pipeline/applications.py
      - pipeline/clips
      - pipeline/conditions
      - pipeline/costs.py
      - pipeline/errors.py
      - pipeline/evaluation
      - pipeline/extraction
      - pipeline/fingerprint.py
      - pipeline/frame_lists.py
      - pipeline/graphs.py
      - pipeline/hashing.py
      - pipeline/io
      - pipeline/log.py
      - pipeline/older_releases
      - pipeline/params
      - pipeline/paths.py
      - pipeline/prefetch.py
      - pipeline/progress.py
      - pipeline/report
      - pipeline/runtime
      - pipeline/source_code.py
      - pipeline/synthesis
      - pipeline/tables
      - pipeline/trained
      - pipeline/training
      - pipeline/vision
      - pipeline/visualize.py
      - pipeline/weights
      params:
      - machine.device
      - machine.threads
      - evaluate
      - tables
      - report
      - datasets.${key}.evaluate
      - datasets.${key}.tables
      - datasets.${key}.report
      - data/${key}.hashes.yaml:
        - tables
      outs:
      - reports/${key}.tables
