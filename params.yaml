# First the main defaults, then an entry for each dataset, which changes some of them.
# All settings, with their meanings and allowed values: see docs/reference/all-settings.md.

machine:
  device: cpu            # cpu | cuda
  threads: 2
  devices: 1             # GPUs; on a CPU, processes that train together
  workers: 2
  workers_per_gpu: 2
  stall_seconds: 1800    # a worker without progress for this long is ended
  task_runner: local     # local | dask
  tuning: auto           # auto | off: whether a GPU tries CUDA graphs and compilation

clips:
  width: 256
  height: 128
  crop: null             # [width, height] or [left, top, width, height]: crop the source frames before scaling
  frames: 30
  stride: null           # frames between the starts of two training clips; null = same as frames
  max_repeated: 0.8      # clips with a larger share of repeated frames are left out; null = keep all

segmentation_model:
  architecture: fine_dinov2   # null = the dataset has no model of its own
  backbone_weights: efficientnet_lite0.ra_in1k   # DeepLabV3 needs others
  enlarge: 2.0
  label_every: 10
  crop: null             # [width, height] of random crops for training; null = whole frames
  scale_range: [1.0, 1.5]
  balance: 0.5           # rare classes count more; 0 = all pixels count the same
  steps: 150
  batch_size: 2
  learning_rate: 0.05
  save_every: 20
  precision: float32     # float32 | bfloat16
  seed: 0

segmentation:
  backend: trained       # the model of the stage segmentation_model
  options: {}
  batch_size: 4

instances:
  backend: components
  options: {}
  min_pixels: 20
  batch_size: 4

optical_flow:
  backend: opencv_dis
  options: {preset: medium}
  strides: [1, 3]
  scale: 1.0

pose:
  backend: null          # null = no poses
  options: {}
  people: 1
  batch_size: 4
  carry: 2
  missing: cut           # cut | refuse | keep

edges:
  backend: null          # null = no edges
  options: {}
  carry: 2
  missing: cut
  smooth: 1.0

quality_page:
  limits:                # the page lists clips above a limit, to copy to dataset.exclude
    unsure_flow: 0.5
    label_flicker: 0.1
    object_breaks: 50.0
    lost_faces: 0.2
    lost_people: 0.2
  clips: 4
  picture_width: 240

dataset:
  exclude: []
  min_frames: 8

train:
  generator:
    width: 16            # channels, not pixels
    downsamplings: 3
    blocks: 4
    fine_blocks: 3
    scales: 1
    past_frames: 2
    architecture: unet   # unet | slim | paper
    norm: instance
    foreground: false    # true = a separate generator for cars and people, as in the paper
    warping: true        # false = do not warp the previous frame
    blend: foreground_last   # foreground_last | paper
    mask: soft           # soft | binary
    each_alone: false    # true = make each frame without past frames
    flow_from_maps: true
  appearance: null       # {width: 16, downsamplings: 3} = learn different looks of the same maps
  image_discriminator: {width: 16, layers: 3, scales: 2}
  video_discriminator: {width: 16, layers: 3, scales: 2, strides: [1, 3]}   # strides: [] = none
  face_discriminator: null   # only for poses; see catalog.dance
  discriminators_see: features   # features | maps_and_frames, as in the paper
  gan: lsgan             # lsgan | hinge
  weights:
    image_gan: 0.5
    image_feature_matching: 10.0
    image_real: 0.5
    image_fake: 0.5
    video_gan: 1.0
    video_feature_matching: 10.0
    video_real: 0.5
    video_fake: 0.5
    face_gan: 2.0          # these four are for the face_discriminator
    face_feature_matching: 20.0
    face_real: 1.0
    face_fake: 1.0
    perceptual: 10.0
    reconstruction: 20.0   # not in the paper
    optical_flow: 5.0      # these two are lambda_W in the paper, where it is 10
    flow_warp: 5.0
    temporal_warp: 10.0    # more gives less flicker, but softer frames
    mask: 0.0
  vgg_weights: null      # weights of VGG19 for the perceptual loss; null = use MobileNetV2
  vgg_imagenet_norm: false
  mobilenet_weights: mobilenetv2_100.ra_in1k
  initial_weights: null
  initial_channels: by_name
  earlier_phases:        # first train on single frames, then on sequences with the settings below
    - {steps: 1000, learning_rate: 0.002, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
  steps: 250
  learning_rate: 0.001
  decay_from: 0.5
  window_frames: 4
  sequence_frames: 12    # limited by the length of the clips
  double_every: null
  batch_size: 1
  discriminators: true
  gradient_frames: 1
  start_from_nothing: 1.0
  augmentation:
    flip: 0.0
    scale_range: [1.0, 1.0]
    crop: null
    spacing: [1]
    drop_parts: 0.0
  ema_decay: 0.0
  validation: {every: null, clips: 1, frames: 16, measure: reconstruction, take: last}
  checkpoints: {every: 1000, keep: 0}
  save_every: 100
  log_every: 10
  preview_every: 50
  precision: float32     # float32 | bfloat16 | float16
  compile: false         # auto = on a GPU, in long phases, if a check shows a gain
  checkpointing: false
  seed: 0

train_image_generator:
  enabled: false
  generator: {width: 16, downsamplings: 3, blocks: 4, local_blocks: 0}
  scales: 2
  steps: 400
  learning_rate: 0.001
  batch_size: 4

synthesize:
  first_frame: itself    # itself | image_generator | given
  crf: 18

evaluate:
  stride: 1
  pairs: 5               # pairs of frames in each clip that are compared
  video_network: null    # for video FID as in the paper: {name: i3d, weights: i3d-kinetics400, window_frames: 10, window_stride: 10}

report:
  clips: 6
  crf: 20

tables:                  # `make tables DATASET=NAME` trains each method once with each seed
  methods: [vid2vid, pix2pix_hd, covst, no_warping]   # all: pipeline/evaluation/baselines/methods.py
  seeds: [1]             # train.seed replaces the first
  long_frames: 600       # longer test clips have their own table

# A dataset with the line `<<: *unchanged` gets these empty sections, which keep the defaults.
# All are aliases of one value on purpose: `dvc exp run -S` then fails for a section that the dataset does not list.
# With a separate `{}` for each, DVC would silently ignore the override.
unchanged: &unchanged
  <<: &empty {}
  clips: *empty
  segmentation_model: *empty
  segmentation: *empty
  instances: *empty
  optical_flow: *empty
  pose: *empty
  edges: *empty
  quality_page: *empty
  dataset: *empty
  train: *empty
  train_image_generator: *empty
  synthesize: *empty
  evaluate: *empty
  report: *empty
  tables: *empty

# The datasets that `dvc repro` builds. `vid2vid catalog` lists examples to copy, which are in pipeline/params/catalog.yaml.
# To add one: vid2vid new VIDEO --task edges --name NAME
datasets:
  sample-street:
    source:
      kind: sample_street
      city: 3              # the included model was trained on city 2
      seed: 1
      width: 256
      height: 128
      train_clips: 10
      train_frames: 12
      test_clips: 1
      test_frames: 24
      long_frames: 60
      strides: [1]
      frames_per_second: 15
    clips: {frames: 12}
    segmentation_model:    # learns from the labels of every tenth training frame
      architecture: fine
    segmentation: {weights_from: sample-street, votes: 4}
    instances: {}
    optical_flow: {strides: [1]}
    pose: {}
    edges: {}
    quality_page: {}
    dataset: {}
    train:
      initial_weights: pretrained/street/generator.safetensors
      earlier_phases:
        - {steps: 20, learning_rate: 0.002, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
        - {steps: 44, learning_rate: 0.001, window_frames: 1, sequence_frames: 1, batch_size: 2}
      steps: 36
      window_frames: 2
      sequence_frames: 8
      video_discriminator: {strides: [1]}
      # With less weight on the colours, the bundled model's cloud turns into a purple stripe in this city's clear sky.
      weights: {reconstruction: 100.0, perceptual: 4.0, temporal_warp: 30.0}
    train_image_generator: {}
    synthesize: {}
    evaluate: {}
    report: {}
    tables: {}

  # For tests: every stage takes seconds, and the images are useless.
  smoke:
    source:
      kind: sample_street
      city: 2
      seed: 2
      width: 64
      height: 32
      train_clips: 2
      train_frames: 8
      test_clips: 1
      test_frames: 8
      long_frames: 0
      strides: [1, 3]
      frames_per_second: 15
    clips: {width: 64, height: 32, frames: 8}
    segmentation_model: {architecture: efficientnet_lite0, label_every: 4, steps: 4, batch_size: 2}
    segmentation: {weights_from: smoke}
    instances: {min_pixels: 4}
    optical_flow: {}
    pose: {}
    edges: {}
    quality_page: {}
    dataset: {}
    train:
      generator: {width: 4, downsamplings: 2, blocks: 2, flow_from_maps: false}
      earlier_phases:
        - {steps: 2, window_frames: 1, sequence_frames: 1, discriminators: false}
      discriminators_see: maps_and_frames
      image_discriminator: {width: 4}
      video_discriminator: {width: 4, strides: [1]}   # stride 3 needs longer clips
      steps: 4
      save_every: 2
      log_every: 2
      preview_every: 2
    train_image_generator: {}
    synthesize: {}
    evaluate: {}
    report: {}
    tables: {methods: [vid2vid, covst, prednet, predicted_maps]}
