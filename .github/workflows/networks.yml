# Tests the published weights of the preprocessing networks against known answers.
name: Networks
on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  check-networks:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: make install TORCH=cpu
      - name: Fetch the weights
        run: >-
          .venv/bin/vid2vid weights fetch
          ptlflow-flownet2-things
          ptlflow-raft_small-things
          torchvision-raft_small-c_t_v2
          torchvision-raft_large-c_t_skht_v2
          torchvision-maskrcnn_resnet50_fpn-coco_v1
          torchvision-keypointrcnn_resnet50_fpn-coco_v1
      - run: make check-networks OPTIONS=--strict
