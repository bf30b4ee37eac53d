# The stages of the pipeline, for every data set under `datasets` in params.yaml.
# Do not edit: `make dvc-yaml` writes this file from pipeline/engine/stages.py.
#
# `scan` notes raw files, edited code and versions. A stage that they do not affect finds its results in the store.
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
      params:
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
        - edited_code
        - versions.methods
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
      - data/${key}.files.csv
      - data/${key}/clips/manifest.csv
      - data/${key}/dataset/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/methods/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - evaluate
      - tables
      - report
      - train
      - datasets.${key}.evaluate
      - datasets.${key}.tables
      - datasets.${key}.report
      - datasets.${key}.train
      - datasets.${key}.source
      - data/${key}.hashes.yaml:
        - tables
        - edited_code
        - versions.tables
      outs:
      - data/${key}/tables
