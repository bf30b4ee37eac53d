# First the defaults, which `make params-yaml` writes from pipeline/params/. Then an entry for each dataset, which changes some.
# All settings, with their meanings and allowed values: see docs/reference/all-settings.md.

machine:
  device: cpu   # cpu | cuda
  threads: 2
  devices: 1
  workers: 2
  task_runner: local   # local | dask
  workers_per_gpu: 2
  stall_seconds: 1800
  tuning: auto   # auto | off

clips:
  width: 256
  height: 128
  crop: null
  frames: 30
  stride: null
  spread: false
  full_size: null
  reference_every: 4
  large_test_frames: null
  keep_rest: false
  max_test_frames: null
  max_repeated: 0.8
  storage: lossless   # lossless | video
  fit_to_shots: false
  skip_short: false
  same_orientation: false
  max_left_out: 0.0
  filters:
    motion: {min: null, max: null}
    sharpness: {min: null, max: null}
    brightness: {min: null, max: null}
    upscaling: {min: null, max: null}

segmentation_model:
  architecture: fine_dinov2
  pretrained_weights: null
  backbone_weights: efficientnet_lite0.ra_in1k
  enlarge: 2.0
  max_side: null
  label_every: 10
  parts: 16
  crop: null
  scale_range: [1.0, 1.5]
  balance: 0.5
  steps: 150
  batch_size: 2
  learning_rate: 0.05
  optimizer: sgd   # sgd | adamw
  save_every: 20
  precision: float32   # float32 | bfloat16
  seed: 0

segmentation:
  backend: trained
  options: {}
  prefer_given: true
  batch_size: 4
  keep_given: true
  fill_unlabelled: true
  votes: 0
  max_side: null

instances:
  backend: components
  options: {}
  prefer_given: true
  min_pixels: 20
  batch_size: 4

optical_flow:
  backend: opencv_dis
  options: {preset: medium}
  strides: [1, 3]
  scale: 1.0
  store_scaled: false
  binary_confidence: false
  round_trip: true
  coarse_strides: []

pose:
  backend: null
  options: {}
  carry: 2
  missing: cut   # refuse | cut | keep
  people: 1
  skeleton: openpose   # openpose | dwpose
  batch_size: 4

edges:
  backend: null
  options: {}
  carry: 2
  missing: cut   # refuse | cut | keep
  smooth: 1.0
  face_only: false

quality_page:
  limits:
    unsure_flow: 0.5
    label_flicker: 0.1
    object_breaks: 50.0
    lost_faces: 0.2
    lost_people: 0.2
  clips: 4
  picture_width: 240
  previews: 100

dataset:
  exclude: []
  min_frames: 8
  map_motion: false

train:
  steps: 250
  learning_rate: 0.001
  decay_from: 0.5
  decay_stairs: null
  window_frames: 4
  sequence_frames: 12
  double_every: null
  batch_size: 1
  discriminators: true
  norm_groups: 1
  generator:
    width: 16
    downsamplings: 3
    blocks: 4
    fine_blocks: 3
    scales: 1
    past_frames: 2
    architecture: unet   # slim | unet | paper
    norm: instance   # instance | batch | paper
    foreground: false
    warping: true
    blend: foreground_last   # foreground_last | paper
    mask: soft   # soft | binary
    each_alone: false
    flow_from_maps: true
    computed_motion: false
    residual: false
    grey: false
    reference: false
    file: null
    options: {}
    code: []
    multiple: 1
  refiner: null
  appearance: null
  image_discriminator: {width: 16, layers: 3, scales: 2}
  video_discriminator: {width: 16, layers: 3, scales: 2, strides: [1, 3]}
  face_discriminator: null
  custom_discriminator: null
  discriminators_see: features   # maps_and_frames | features
  discriminator_learning_rate: null
  discriminators_ahead: null
  optimizer: adam   # adam | muon
  reset_optimizers: each_phase   # each_phase | new_scale
  initialization: zeros   # zeros | paper
  downscaling: pooling   # pooling | paper
  gan: lsgan   # lsgan | hinge
  weights:
    image_gan: 0.5
    image_feature_matching: 10.0
    image_real: 0.5
    image_fake: 0.5
    video_gan: 1.0
    video_feature_matching: 10.0
    video_real: 0.5
    video_fake: 0.5
    face_gan: 2.0
    face_feature_matching: 20.0
    face_real: 1.0
    face_fake: 1.0
    perceptual: 10.0
    reconstruction: 20.0
    optical_flow: 5.0
    flow_warp: 5.0
    temporal_warp: 10.0
    mask: 0.0
  losses: {}
  vgg_weights: null
  mobilenet_weights: mobilenetv2_100.ra_in1k
  vgg_imagenet_norm: false
  initial_weights: null
  initial_channels: by_name   # by_position | by_name
  new_clip_weight: 1
  earlier_phases:
    - {steps: 1000, learning_rate: 0.002, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
  step_share: 1.0
  learning_rate_scale: 1.0
  stop_at: null
  accumulate: 1
  gradient_frames: 1
  start_from_nothing: 1.0
  augmentation:
    flip: 0.0
    scale_range: [1.0, 1.0]
    crop: null
    spacing: [1]
    drop_parts: 0.0
    add_things: 0
    drop_edges: 0.0
    blinks: 0.0
    drop_reference: 0.0
    recolour: 0.0
  ema_decay: 0.0
  validation:
    every: null
    clips: 1
    frames: 16
    measure: reconstruction   # reconstruction | perceptual | temporal_warp
    take: last   # last | best
  checkpoints: {every: 1000, keep: 4}
  save_every: 100
  log_every: 10
  preview_every: 50
  precision: float32   # float32 | bfloat16 | float16
  compile: false
  accept_collapse: false
  checkpointing: false
  seed: 0
  quick: false

train_image_generator:
  enabled: false
  generator: {width: 16, downsamplings: 3, blocks: 4, local_blocks: 0}
  scales: 2
  steps: 400
  learning_rate: 0.001
  batch_size: 4
  decay_from: null
  decay_stairs: null
  earlier_phases: []

synthesize:
  first_frame: itself   # itself | image_generator | given
  crf: 18
  save_input: false
  footage_size: null

evaluate:
  stride: 1
  pairs: 5
  video_network: null
  metrics: []
  segmenter: null

report:
  clips: 6
  crf: 20

tables:
  methods: [vid2vid, pix2pix_hd, covst, no_warping]
  seeds: [1]
  long_frames: 600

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
    # The demo extracts its maps, as for real footage, although the renderer has exact ones.
    segmentation: {weights_from: sample-street, votes: 4, prefer_given: false, keep_given: false}
    instances: {prefer_given: false}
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
    segmentation: {weights_from: smoke, prefer_given: false, keep_given: false}
    instances: {min_pixels: 4, prefer_given: false}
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
