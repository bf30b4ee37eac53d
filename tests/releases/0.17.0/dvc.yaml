# The stages of the pipeline, for every data set under `datasets` in params.yaml.
# `vid2vid update` writes this file. Put stages of your own into another dvc.yaml, in a subfolder.

stages:
  scan:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage scan --dataset ${key}
      always_changed: true
      outs:
      - data/${key}.files.csv:
          cache: false
          persist: true
  clips:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage clips --dataset ${key}
      deps:
      - data/${key}.files.csv
      params:
      - clips
      - datasets.${key}.clips
      - datasets.${key}.source
      - versions.clips
      - data/${key}.hashes.yaml:
        - clips
        - edited_code
        - manifests.clips
      outs:
      - data/${key}/clips
      - data/${key}.clips.csv:
          cache: false
  segmentation_model:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage segmentation_model --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
      - machine.threads
      - segmentation_model
      - segmentation
      - datasets.${key}.segmentation_model
      - datasets.${key}.segmentation
      - versions.segmentation_model
      - data/${key}.hashes.yaml:
        - segmentation_model
        - edited_code
        - manifests.scan
        - manifests.segmentation_model
      outs:
      - data/${key}/segmentation_model:
          persist: true
  segmentation:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage segmentation --dataset ${key}
      deps:
      - data/${item.segmentation.weights_from}/segmentation_model/manifest.csv
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
      - segmentation
      - datasets.${key}.segmentation
      - versions.segmentation
      - data/${key}.hashes.yaml:
        - segmentation
        - edited_code
        - manifests.segmentation
      outs:
      - data/${key}/segmentation
  segmentation_scores:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage segmentation_scores --dataset ${key}
      deps:
      - data/${key}/segmentation/manifest.csv
      params:
      - versions.segmentation_scores
      - data/${key}.hashes.yaml:
        - segmentation_scores
        - edited_code
        - manifests.clips
        - manifests.segmentation_scores
      outs:
      - data/${key}/segmentation_scores/manifest.csv
      - data/${key}/segmentation_scores/metrics.json:
          persist: true
  optical_flow:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage optical_flow --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
      - optical_flow
      - datasets.${key}.optical_flow
      - versions.optical_flow
      - data/${key}.hashes.yaml:
        - optical_flow
        - edited_code
        - manifests.optical_flow
      outs:
      - data/${key}/optical_flow
  instances:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage instances --dataset ${key}
      deps:
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - machine.device
      - instances
      - datasets.${key}.instances
      - versions.instances
      - data/${key}.hashes.yaml:
        - instances
        - edited_code
        - manifests.clips
        - manifests.instances
      outs:
      - data/${key}/instances
  pose:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage pose --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
      - pose
      - datasets.${key}.pose
      - versions.pose
      - data/${key}.hashes.yaml:
        - pose
        - edited_code
        - manifests.pose
      outs:
      - data/${key}/pose
  edges:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage edges --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
      - edges
      - datasets.${key}.edges
      - versions.edges
      - data/${key}.hashes.yaml:
        - edges
        - edited_code
        - manifests.edges
      outs:
      - data/${key}/edges
  extra_maps:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage extra_maps --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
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
      - versions.extra_maps
      - data/${key}.hashes.yaml:
        - extra_maps
        - edited_code
        - manifests.scan
        - manifests.extra_maps
      outs:
      - data/${key}/extra_maps
  captions:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage captions --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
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
      - versions.captions
      - data/${key}.hashes.yaml:
        - captions
        - edited_code
        - manifests.scan
        - manifests.captions
      outs:
      - data/${key}/captions
  quality:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage quality --dataset ${key}
      deps:
      - data/${key}/edges/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/pose/manifest.csv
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
      - versions.quality
      - data/${key}.hashes.yaml:
        - quality
        - extra_maps
        - captions
        - edited_code
        - manifests.clips
        - manifests.optical_flow
        - manifests.segmentation
        - manifests.quality
      outs:
      - data/${key}/quality
  quality_page:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage quality_page --dataset ${key}
      deps:
      - data/${key}/captions/manifest.csv
      - data/${key}/quality/manifest.csv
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
      - versions.quality_page
      - data/${key}.hashes.yaml:
        - quality_page
        - extra_maps
        - captions
        - edited_code
        - manifests.scan
        - manifests.clips
        - manifests.optical_flow
        - manifests.segmentation
        - manifests.instances
        - manifests.pose
        - manifests.edges
        - manifests.extra_maps
        - manifests.quality_page
      outs:
      - reports/${key}.quality
  dataset:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage dataset --dataset ${key}
      deps:
      - data/${key}/captions/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/extra_maps/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/pose/manifest.csv
      params:
      - dataset
      - datasets.${key}.dataset
      - versions.dataset
      - data/${key}.hashes.yaml:
        - dataset
        - edited_code
        - manifests.clips
        - manifests.optical_flow
        - manifests.segmentation
        - manifests.dataset
      outs:
      - data/${key}/dataset
  train:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage train --dataset ${key}
      deps:
      - data/${key}/dataset/manifest.csv
      params:
      - machine.device
      - machine.threads
      - train
      - datasets.${key}.train
      - versions.train
      - data/${key}.hashes.yaml:
        - train
        - edited_code
        - manifests.clips
        - manifests.optical_flow
        - manifests.segmentation
        - manifests.instances
        - manifests.pose
        - manifests.edges
        - manifests.extra_maps
        - manifests.train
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
      cmd: vid2vid stage train_image_generator --dataset ${key}
      deps:
      - data/${key}/dataset/manifest.csv
      params:
      - machine.device
      - machine.threads
      - train
      - train_image_generator
      - datasets.${key}.train
      - datasets.${key}.train_image_generator
      - versions.train_image_generator
      - data/${key}.hashes.yaml:
        - train_image_generator
        - edited_code
        - manifests.clips
        - manifests.optical_flow
        - manifests.segmentation
        - manifests.instances
        - manifests.pose
        - manifests.edges
        - manifests.extra_maps
        - manifests.train_image_generator
      outs:
      - data/${key}/train_image_generator:
          persist: true
  synthesize:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage synthesize --dataset ${key}
      deps:
      - data/${key}/train/manifest.csv
      - data/${key}/train_image_generator/manifest.csv
      params:
      - machine.device
      - synthesize
      - datasets.${key}.synthesize
      - versions.synthesize
      - data/${key}.hashes.yaml:
        - synthesize
        - edited_code
        - manifests.clips
        - manifests.segmentation
        - manifests.instances
        - manifests.pose
        - manifests.edges
        - manifests.extra_maps
        - manifests.synthesize
      outs:
      - data/${key}/synthesize
  evaluate:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage evaluate --dataset ${key}
      deps:
      - data/${key}/synthesize/manifest.csv
      params:
      - machine.device
      - machine.threads
      - evaluate
      - datasets.${key}.evaluate
      - versions.evaluate
      - data/${key}.hashes.yaml:
        - evaluate
        - edited_code
        - manifests.clips
        - manifests.segmentation
        - manifests.optical_flow
        - manifests.dataset
        - manifests.evaluate
      - data/${item.segmentation.weights_from}.hashes.yaml:
        - manifests.segmentation_model
      outs:
      - data/${key}/evaluate/manifest.csv
      - data/${key}/evaluate/metrics.json:
          persist: true
  report:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage report --dataset ${key}
      deps:
      - data/${key}/evaluate/manifest.csv
      params:
      - report
      - train
      - datasets.${key}.report
      - datasets.${key}.train
      - versions.report
      - data/${key}.hashes.yaml:
        - report
        - edited_code
        - manifests.clips
        - manifests.dataset
        - manifests.train
        - manifests.synthesize
        - manifests.segmentation
        - manifests.instances
        - manifests.pose
        - manifests.edges
        - manifests.extra_maps
        - manifests.report
      outs:
      - reports/${key}
metrics:
- metrics
artifacts:
  begun:
    path: data/begun/train/networks
    type: model
plots:
- reports/begun/media/preview.last.png
