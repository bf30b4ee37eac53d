# The stages of the pipeline, for every data set under `datasets` in params.yaml.
# Do not edit: `make dvc-yaml` writes this file from pipeline/engine/stages.py.
#
# `scan` notes raw files, edited code and versions. A stage that they do not affect finds its results in the store.
#
# `deps` lists only direct inputs. The parameters `manifests.*` track the others.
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
      - data/${key}/dataset/manifest.csv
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
        - edited_code
        - versions.methods
        - manifests.clips
        - manifests.optical_flow
        - manifests.segmentation
        - manifests.instances
        - manifests.pose
        - manifests.edges
        - manifests.extra_maps
        - manifests.methods
      outs:
      - data/${key}/methods:
          persist: true
  tables:
    foreach: ${datasets}
    do:
      wdir: ..
      cmd: python -m flows.stage tables --dataset ${key}
      deps:
      - data/${key}/methods/manifest.csv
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
        - edited_code
        - versions.tables
        - manifests.clips
        - manifests.optical_flow
        - manifests.dataset
        - manifests.segmentation
        - manifests.instances
        - manifests.pose
        - manifests.edges
        - manifests.extra_maps
        - manifests.tables
      - data/${item.segmentation.weights_from}.hashes.yaml:
        - manifests.segmentation_model
      outs:
      - reports/${key}.tables
