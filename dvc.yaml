# The stages of the pipeline, for every data set under `datasets` in params.yaml.
# Do not edit: `make dvc-yaml` writes this file from pipeline/engine/stages.py.
#
# `scan` notes raw files, edited code and versions. A stage that they do not affect finds its results in the store.
#
# DVC deletes the outputs of a stage before it runs the stage. `persist: true` keeps trained networks if it then fails.

stages:
  scan:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage scan --dataset ${key}
      always_changed: true
      outs:
      - data/${key}.files.csv:
          cache: false
          persist: true
  clips:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage clips --dataset ${key}
      deps:
      - data/${key}.files.csv
      params:
      - clips
      - datasets.${key}.clips
      - datasets.${key}.source
      - data/${key}.hashes.yaml:
        - clips
        - edited_code
        - versions.clips
      outs:
      - data/${key}/clips
      - data/${key}.clips.csv:
          cache: false
  segmentation_model:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage segmentation_model --dataset ${key}
      deps:
      - data/${key}.files.csv
      - data/${key}/clips/manifest.csv
      params:
      - segmentation_model
      - segmentation
      - datasets.${key}.segmentation_model
      - datasets.${key}.segmentation
      - data/${key}.hashes.yaml:
        - segmentation_model
        - edited_code
        - versions.segmentation_model
      outs:
      - data/${key}/segmentation_model:
          persist: true
  segmentation:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage segmentation --dataset ${key}
      deps:
      - data/${item.segmentation.weights_from}/segmentation_model/manifest.csv
      - data/${key}/clips/manifest.csv
      params:
      - segmentation
      - datasets.${key}.segmentation
      - data/${key}.hashes.yaml:
        - segmentation
        - edited_code
        - versions.segmentation
      outs:
      - data/${key}/segmentation
  segmentation_scores:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage segmentation_scores --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - data/${key}.hashes.yaml:
        - segmentation_scores
        - edited_code
        - versions.segmentation_scores
      outs:
      - data/${key}/segmentation_scores/manifest.csv
      - data/${key}/segmentation_scores/metrics.json:
          persist: true
  optical_flow:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage optical_flow --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - optical_flow
      - datasets.${key}.optical_flow
      - data/${key}.hashes.yaml:
        - optical_flow
        - edited_code
        - versions.optical_flow
      outs:
      - data/${key}/optical_flow
  instances:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage instances --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - instances
      - datasets.${key}.instances
      - data/${key}.hashes.yaml:
        - instances
        - edited_code
        - versions.instances
      outs:
      - data/${key}/instances
  pose:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage pose --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - pose
      - datasets.${key}.pose
      - data/${key}.hashes.yaml:
        - pose
        - edited_code
        - versions.pose
      outs:
      - data/${key}/pose
  edges:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage edges --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - edges
      - datasets.${key}.edges
      - data/${key}.hashes.yaml:
        - edges
        - edited_code
        - versions.edges
      outs:
      - data/${key}/edges
  extra_maps:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage extra_maps --dataset ${key}
      deps:
      - data/${key}.files.csv
      - data/${key}/clips/manifest.csv
      params:
      - datasets.${key}.source
      - datasets.${key}.clips
      - datasets.${key}.segmentation_model
      - datasets.${key}.segmentation
      - datasets.${key}.instances
      - datasets.${key}.optical_flow
      - datasets.${key}.pose
      - datasets.${key}.edges
      - datasets.${key}.quality_page
      - datasets.${key}.dataset
      - data/${key}.hashes.yaml:
        - extra_maps
        - edited_code
        - versions.extra_maps
      outs:
      - data/${key}/extra_maps
  captions:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage captions --dataset ${key}
      deps:
      - data/${key}.files.csv
      - data/${key}/clips/manifest.csv
      params:
      - datasets.${key}.source
      - datasets.${key}.clips
      - datasets.${key}.segmentation_model
      - datasets.${key}.segmentation
      - datasets.${key}.instances
      - datasets.${key}.optical_flow
      - datasets.${key}.pose
      - datasets.${key}.edges
      - datasets.${key}.quality_page
      - datasets.${key}.dataset
      - data/${key}.hashes.yaml:
        - captions
        - edited_code
        - versions.captions
      outs:
      - data/${key}/captions
  quality:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage quality --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - datasets.${key}.source
      - datasets.${key}.clips
      - datasets.${key}.segmentation_model
      - datasets.${key}.segmentation
      - datasets.${key}.instances
      - datasets.${key}.optical_flow
      - datasets.${key}.pose
      - datasets.${key}.edges
      - datasets.${key}.quality_page
      - datasets.${key}.dataset
      - data/${key}.hashes.yaml:
        - quality
        - extra_maps
        - captions
        - edited_code
        - versions.quality
      outs:
      - data/${key}/quality
  quality_page:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage quality_page --dataset ${key}
      deps:
      - data/${key}.files.csv
      - data/${key}/captions/manifest.csv
      - data/${key}/clips/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/quality/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - quality_page
      - dataset
      - datasets.${key}.source
      - datasets.${key}.clips
      - datasets.${key}.segmentation_model
      - datasets.${key}.segmentation
      - datasets.${key}.instances
      - datasets.${key}.optical_flow
      - datasets.${key}.pose
      - datasets.${key}.edges
      - datasets.${key}.quality_page
      - datasets.${key}.dataset
      - data/${key}.hashes.yaml:
        - quality_page
        - extra_maps
        - captions
        - edited_code
        - versions.quality_page
      outs:
      - data/${key}/quality_page
  dataset:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage dataset --dataset ${key}
      deps:
      - data/${key}/captions/manifest.csv
      - data/${key}/clips/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - dataset
      - datasets.${key}.dataset
      - data/${key}.hashes.yaml:
        - dataset
        - edited_code
        - versions.dataset
      outs:
      - data/${key}/dataset
  train:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage train --dataset ${key}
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
      - datasets.${key}.train
      - data/${key}.hashes.yaml:
        - train
        - edited_code
        - versions.train
      outs:
      - data/${key}/train/manifest.csv:
          persist: true
      - data/${key}/train/networks:
          persist: true
      - data/${key}/train/previews:
          persist: true
      plots:
      - data/${key}/train/losses.csv:
          x: step
          template: .dvc/plots/losses.json
          persist: true
  train_image_generator:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage train_image_generator --dataset ${key}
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
      - train_image_generator
      - datasets.${key}.train
      - datasets.${key}.train_image_generator
      - data/${key}.hashes.yaml:
        - train_image_generator
        - edited_code
        - versions.train_image_generator
      outs:
      - data/${key}/train_image_generator:
          persist: true
  synthesize:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage synthesize --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/segmentation/manifest.csv
      - data/${key}/train/manifest.csv
      - data/${key}/train_image_generator/manifest.csv
      params:
      - synthesize
      - datasets.${key}.synthesize
      - data/${key}.hashes.yaml:
        - synthesize
        - edited_code
        - versions.synthesize
      outs:
      - data/${key}/synthesize
  evaluate:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage evaluate --dataset ${key}
      deps:
      - data/${item.segmentation.weights_from}/segmentation_model/manifest.csv
      - data/${key}.files.csv
      - data/${key}/clips/manifest.csv
      - data/${key}/dataset/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/segmentation/manifest.csv
      - data/${key}/synthesize/manifest.csv
      - data/${key}/train/manifest.csv
      params:
      - evaluate
      - datasets.${key}.evaluate
      - datasets.${key}.source
      - data/${key}.hashes.yaml:
        - evaluate
        - edited_code
        - versions.evaluate
      outs:
      - data/${key}/evaluate/manifest.csv
      - data/${key}/evaluate/metrics.json:
          persist: true
  report:
    foreach: ${datasets}
    do:
      cmd: python -m flows.stage report --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      - data/${key}/dataset/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/evaluate/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/segmentation/manifest.csv
      - data/${key}/synthesize/manifest.csv
      - data/${key}/train/manifest.csv
      params:
      - report
      - train
      - datasets.${key}.report
      - datasets.${key}.train
      - data/${key}.hashes.yaml:
        - report
        - edited_code
        - versions.report
      outs:
      - data/${key}/report
      plots:
      - reports/${key}.preview.png
metrics:
- metrics
artifacts:
  sample-street:
    path: data/sample-street/train/networks
    type: model
  smoke:
    path: data/smoke/train/networks
    type: model
