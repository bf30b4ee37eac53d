# The stages of the pipeline, for every data set under `datasets` in params.yaml.
# `vid2vid update` writes this file. Put stages of your own into another dvc.yaml, in a subfolder.

stages:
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
      outs:
      - data/${key}/clips
      - data/${key}.clips.csv:
          cache: false
  segmentation_model:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage segmentation_model --dataset ${key}
      deps:
      - data/${key}.files.csv
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
      - machine.threads
      - segmentation_model
      - segmentation
      - datasets.${key}.segmentation_model
      - datasets.${key}.segmentation
      - versions.segmentation_model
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
      outs:
      - data/${key}/segmentation
  segmentation_scores:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage segmentation_scores --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - versions.segmentation_scores
      outs:
      - data/${key}/segmentation_scores/manifest.csv
      metrics:
      - data/${key}/segmentation_scores/metrics.json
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
      outs:
      - data/${key}/optical_flow
  instances:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage instances --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - machine.device
      - instances
      - datasets.${key}.instances
      - versions.instances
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
      outs:
      - data/${key}/edges
  extra_maps:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage extra_maps --dataset ${key}
      deps:
      - data/${key}.files.csv
      - data/${key}/clips/manifest.csv
      params:
      - machine.device
      - datasets.${key}
      - versions.extra_maps
      outs:
      - data/${key}/extra_maps
  quality:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage quality --dataset ${key}
      deps:
      - data/${key}/clips/manifest.csv
      - data/${key}/edges/manifest.csv
      - data/${key}/instances/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/pose/manifest.csv
      - data/${key}/segmentation/manifest.csv
      params:
      - versions.quality
      outs:
      - data/${key}/quality
  quality_page:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage quality_page --dataset ${key}
      deps:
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
      - datasets.${key}.quality_page
      - versions.quality_page
      outs:
      - reports/${key}.quality
  dataset:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage dataset --dataset ${key}
      deps:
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
      - versions.dataset
      outs:
      - data/${key}/dataset
  train:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage train --dataset ${key}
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
      - machine.device
      - machine.threads
      - train
      - datasets.${key}.train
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
          y: generator_total
          title: total loss of the generator
          persist: true
  train_image_generator:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage train_image_generator --dataset ${key}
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
      - machine.device
      - machine.threads
      - train
      - train_image_generator
      - datasets.${key}.train
      - datasets.${key}.train_image_generator
      - versions.train_image_generator
      outs:
      - data/${key}/train_image_generator:
          persist: true
  synthesize:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage synthesize --dataset ${key}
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
      - machine.device
      - synthesize
      - datasets.${key}.synthesize
      - versions.synthesize
      outs:
      - data/${key}/synthesize
  evaluate:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage evaluate --dataset ${key}
      deps:
      - data/${item.segmentation.weights_from}/segmentation_model/manifest.csv
      - data/${key}/clips/manifest.csv
      - data/${key}/dataset/manifest.csv
      - data/${key}/optical_flow/manifest.csv
      - data/${key}/segmentation/manifest.csv
      - data/${key}/synthesize/manifest.csv
      params:
      - machine.device
      - machine.threads
      - evaluate
      - datasets.${key}.evaluate
      - versions.evaluate
      outs:
      - data/${key}/evaluate/manifest.csv
      metrics:
      - data/${key}/evaluate/metrics.json
  report:
    foreach: ${datasets}
    do:
      cmd: vid2vid stage report --dataset ${key}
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
      - versions.report
      outs:
      - reports/${key}
