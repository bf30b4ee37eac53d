clips: {crop: null, frames: 30, height: 128, stride: null, width: 256}
dataset:
  exclude: []
  min_frames: 8
datasets:
  person:
    clips: {frames: 6, height: 64, stride: 100, width: 48}
    dataset: {min_frames: 5}
    edges: {}
    evaluate: {pairs: 1}
    instances: {backend: null}
    optical_flow:
      strides: [1]
    pose: {backend: given}
    quality_page: {}
    report: {}
    segmentation: {backend: null, weights_from: person}
    segmentation_model: {}
    source:
      accurate_colours: true
      cut_out: true
      frames_per_second: null
      ignore_flashes: true
      kind: videos
      path: footage/person.mp4
      real_pixels: true
      scene_threshold: 3.0
      splits: null
      test_frames: 5
      test_videos: []
    synthesize: {}
    tables:
      methods: [vid2vid, pix2pix_hd, covst]
    train:
      discriminators_see: features
      earlier_phases: []
      generator: {blocks: 1, downsamplings: 2, warping: false, width: 4}
      image_discriminator: {layers: 2, scales: 1, width: 4}
      log_every: 1
      optimizer: muon
      save_every: 100
      seed: 1
      sequence_frames: 3
      steps: 1
      video_discriminator:
        layers: 2
        scales: 1
        strides: [1]
        width: 4
      weights: {image_gan: 0.5, temporal_warp: 10.0}
      window_frames: 3
    train_image_generator: {}
  street:
    clips:
      frames: 6
      full_size: [128, 64]
      height: 32
      reference_every: 2
      width: 64
    dataset: {min_frames: 5}
    edges: {backend: canny}
    evaluate: {pairs: 1}
    instances: {min_pixels: 4}
    optical_flow:
      strides: [1]
    pose: {}
    quality_page: {}
    report: {}
    segmentation: {backend: given, weights_from: street}
    segmentation_model: {architecture: null}
    source:
      city: 2
      frames_per_second: 15
      height: 64
      kind: sample_street
      long_frames: 0
      seed: 2
      strides: []
      test_clips: 1
      test_frames: 5
      train_clips: 1
      train_frames: 6
      width: 128
    synthesize: {}
    tables: {}
    train:
      augmentation: {drop_edges: 0.3}
      discriminators_see: features
      earlier_phases: []
      generator: {blocks: 1, downsamplings: 2, flow_from_maps: true, width: 4}
      image_discriminator: {layers: 2, scales: 1, width: 4}
      log_every: 1
      save_every: 100
      seed: 1
      sequence_frames: 3
      steps: 1
      video_discriminator:
        layers: 2
        scales: 1
        strides: [1]
        width: 4
      weights: {image_gan: 0.5, temporal_warp: 10.0}
      window_frames: 3
    train_image_generator: {}
edges:
  backend: null
  carry: 2
  missing: cut
  options: {}
  smooth: 1.0
evaluate: {pairs: 5, stride: 1, video_network: null}
instances:
  backend: components
  batch_size: 4
  min_pixels: 20
  options: {}
machine: {device: cpu, devices: 1, task_runner: local, threads: 1, workers: 1}
optical_flow:
  backend: opencv_dis
  options: {preset: medium}
  scale: 1.0
  strides: [1, 3]
pose:
  backend: null
  batch_size: 4
  carry: 2
  missing: cut
  options: {}
  people: 1
quality_page:
  clips: 4
  limits: {label_flicker: 0.1, lost_faces: 0.2, lost_people: 0.2, object_breaks: 50.0,
    unsure_flow: 0.5}
  picture_width: 240
report: {clips: 6, crf: 20}
segmentation:
  backend: trained
  batch_size: 4
  options: {}
segmentation_model:
  architecture: efficientnet_lite0
  backbone_weights: null
  balance: 0.5
  batch_size: 2
  crop: null
  enlarge: 2.0
  label_every: 10
  learning_rate: 0.05
  precision: float32
  save_every: 20
  scale_range: [1.0, 1.5]
  seed: 0
  steps: 150
synthesize: {crf: 18, first_frame: itself}
tables:
  long_frames: 600
  methods: [vid2vid, pix2pix_hd, covst, no_warping]
  seeds: [1]
train:
  appearance: null
  augmentation:
    crop: null
    drop_parts: 0.0
    flip: 0.0
    scale_range: [1.0, 1.0]
    spacing: [1]
  batch_size: 1
  checkpointing: false
  checkpoints: {every: 1000, keep: 0}
  compile: false
  decay_from: 0.5
  discriminators: true
  double_every: null
  earlier_phases:
  - {batch_size: 2, discriminators: false, learning_rate: 0.002, sequence_frames: 1,
    steps: 1000, window_frames: 1}
  ema_decay: 0.0
  face_discriminator: null
  gan: lsgan
  generator: {architecture: unet, blend: foreground_last, blocks: 4, downsamplings: 3,
    each_alone: false, fine_blocks: 3, foreground: false, mask: soft, norm: instance,
    past_frames: 2, scales: 1, warping: true, width: 16}
  gradient_frames: 1
  image_discriminator: {layers: 3, scales: 2, width: 16}
  initial_weights: null
  learning_rate: 0.001
  log_every: 10
  precision: float32
  preview_every: 50
  save_every: 20
  seed: 0
  sequence_frames: 12
  start_from_nothing: 1.0
  steps: 250
  validation: {clips: 1, every: null, frames: 16, measure: reconstruction, take: last}
  vgg_imagenet_norm: false
  vgg_weights: null
  video_discriminator:
    layers: 3
    scales: 2
    strides: [1, 3]
    width: 16
  weights: {face_fake: 1.0, face_feature_matching: 20.0, face_gan: 2.0, face_real: 1.0,
    flow_warp: 5.0, image_fake: 0.5, image_feature_matching: 10.0, image_gan: 1.0,
    image_real: 0.5, mask: 0.0, optical_flow: 5.0, perceptual: 10.0, reconstruction: 20.0,
    temporal_warp: 30.0, video_fake: 0.5, video_feature_matching: 10.0, video_gan: 1.0,
    video_real: 0.5}
  window_frames: 4
train_image_generator:
  batch_size: 4
  enabled: false
  generator: {blocks: 4, downsamplings: 3, local_blocks: 0, width: 16}
  learning_rate: 0.001
  scales: 2
  steps: 400
versions: {clips: 1, dataset: 1, edges: 1, evaluate: 3, instances: 1, methods: 1,
  optical_flow: 1, pose: 1, quality: 1, quality_page: 1, report: 3, segmentation: 1,
  segmentation_model: 1, segmentation_scores: 1, synthesize: 2, tables: 3, train: 1,
  train_image_generator: 1}
