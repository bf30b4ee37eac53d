# The stages of the pipeline, for every data set under `datasets` in params.yaml.
# `vid2vid update` writes this file. Put stages of your own into another dvc.yaml, in a subfolder.

vars:
- ../params.yaml
stages:
  methods:
    foreach: ${datasets}
    do:
      wdir: ..
      cmd: vid2vid stage methods --dataset ${key}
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
      - train
      - synthesize
      - tables
      - train_image_generator
      - datasets.${key}.train
      - datasets.${key}.synthesize
      - datasets.${key}.tables
      - datasets.${key}.train_image_generator
      - versions.methods
      - data/${key}.hashes.yaml:
        - methods
        - edited_code
      outs:
      - data/${key}/methods:
          persist: true
  tables:
    foreach: ${datasets}
    do:
      wdir: ..
      cmd: vid2vid stage tables --dataset ${key}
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
      params:
      - machine.device
      - machine.threads
      - evaluate
      - tables
      - report
      - datasets.${key}.evaluate
      - datasets.${key}.tables
      - datasets.${key}.report
      - versions.tables
      - data/${key}.hashes.yaml:
        - tables
        - edited_code
      outs:
      - reports/${key}.tables
