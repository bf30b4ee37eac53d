# The settings of this project: first what you have chosen, then the defaults, which your datasets can change.
# `vid2vid new` adds a dataset, and `vid2vid run NAME` trains a model on it.

datasets:
  begun:
    source:
      kind: videos
      path: footage/streets
      reading: 4
      footage: ['{name}.*']
      frames_per_second: null
      scene_threshold: 3.0
      splits: null
      test_frames: 10
      test_videos: []
    clips: {width: 64, height: 32, frames: 10, spread: true, max_repeated: 0.8, max_left_out: 0.05, statistics: true}
    segmentation_model: {}
    segmentation: {backend: null, weights_from: begun}
    instances: {backend: null}
    optical_flow: {}
    pose: {}
    edges: {backend: canny}
    extra_maps: {}
    captions: {}
    quality_page: {}
    dataset: {}
    train:
      discriminators_see: maps_and_frames
      mobilenet_weights: mobilenetv2_100.ra_in1k
      generator: {flow_from_maps: true, width: 4, downsamplings: 2, blocks: 1}
      image_discriminator: {width: 2, scales: 1}
      video_discriminator: {width: 2, scales: 1, strides: [1]}
      weights: {image_gan: 0.5, temporal_warp: 10.0}
      save_every: 2
      earlier_phases:
        - {window_frames: 1, sequence_frames: 1, batch_size: 1, steps: 2, learning_rate: 0.003, discriminators: false}
        - {window_frames: 1, sequence_frames: 1, batch_size: 1, steps: 2, learning_rate: 0.0015, discriminators: false}
      steps: 4
      window_frames: 2
      sequence_frames: 4
      discriminators: false
      log_every: 1
      initial_channels: by_name
      checkpoints: {every: 250, keep: 0}
    train_image_generator: {}
    synthesize: {}
    evaluate: {}
    report: {}
    tables:
      from_train: true
      seeds:
        - 0
  typed:
    source:
      kind: videos
      path: footage/streets
      frames_per_second: null
      scene_threshold: 3.0
      splits: null
      test_frames: 0
      test_videos: [second.mp4]
    clips: {width: 64, height: 32, frames: 10}
    segmentation_model: {}
    segmentation: {backend: null, weights_from: typed}
    instances: {backend: null}
    optical_flow: {}
    pose: {}
    edges: {backend: canny}
    quality_page: {}
    dataset: {}
    train:
      generator: {width: 4, downsamplings: 2, blocks: 1}
      earlier_phases: []
      steps: 4
      discriminators: false
      log_every: 1
    train_image_generator: {}
    synthesize: {}
    evaluate: {}
    report: {}
    tables: {}

machine:
  device: cpu            # cpu | cuda
  threads: 1
  devices: 1             # GPUs; on a CPU, processes that train together
  workers: 1
  workers_per_gpu: 2
  stall_seconds: 1800    # a worker without progress for this long is ended
  task_runner: local     # local | dask

clips:
  width: 256
  height: 128
  crop: null             # [width, height] or [left, top, width, height]: crop the source frames before scaling
  frames: 30
  stride: null           # frames between the starts of two training clips; null = same as frames

segmentation_model:
  architecture: efficientnet_lite0   # null = the data set has no model of its own
  backbone_weights: null # pretrained weights of the same backbone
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
  missing: cut           # cut | refuse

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
  appearance: null       # {width: 16, downsamplings: 3} = learn different looks of the same maps
  image_discriminator: {width: 16, layers: 3, scales: 2}
  video_discriminator: {width: 16, layers: 3, scales: 2, strides: [1, 3]}   # strides: [] = none
  face_discriminator: null   # only for poses; see catalog.dance
  gan: lsgan             # lsgan | hinge
  weights:
    image_gan: 1.0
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
    temporal_warp: 30.0    # less flicker, but softer frames; 10 in the reference code
    mask: 0.0
  vgg_weights: null      # weights of VGG19 for the perceptual loss; null = use MobileNetV2
  vgg_imagenet_norm: false
  initial_weights: null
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
  save_every: 20
  log_every: 10
  preview_every: 50
  precision: float32     # float32 | bfloat16 | float16
  compile: false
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
  seeds: [1]
  long_frames: 600       # longer test clips have their own table

# Versions of the stages, by which DVC knows what is out of date. `vid2vid update` raises them.
versions:
  clips: 1
  segmentation_model: 1
  segmentation: 1
  segmentation_scores: 1
  optical_flow: 1
  instances: 1
  pose: 1
  edges: 1
  extra_maps: 1
  captions: 1
  quality: 5
  quality_page: 4
  dataset: 1
  train: 1
  train_image_generator: 1
  synthesize: 3
  evaluate: 3
  report: 3
  methods: 1
  tables: 3
