# Examples of datasets. `vid2vid new FOLDER --like ENTRY --name NAME` copies one of them to `datasets` in params.yaml, which also has the
# defaults of everything that an example leaves out. A project can change those, so an example states what it relies on.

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

catalog:
  # The street of `make demo`, with the exact labels, instances and optical flow of the renderer.
  exact-street:
    <<: *unchanged
    source:
      kind: sample_street
      city: 3              # the included model was trained on city 2
      seed: 1
      width: 256
      height: 128
      train_clips: 10
      train_frames: 16
      test_clips: 1
      test_frames: 24
      long_frames: 60
      strides: [1, 3]
      frames_per_second: 15
    clips: {frames: 16}
    segmentation_model: {architecture: null}
    segmentation: {backend: given, weights_from: exact-street}
    instances: {backend: given}
    optical_flow: {backend: given, options: {}}
    train:
      initial_weights: pretrained/street/generator.safetensors
      earlier_phases:
        - {steps: 50, learning_rate: 0.002, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
        - {steps: 30, learning_rate: 0.001, window_frames: 1, sequence_frames: 1, batch_size: 2}
      steps: 40
      window_frames: 2
      sequence_frames: 8
      video_discriminator: {strides: [1]}
      discriminators_see: features

  # The same, trained from scratch: `make train-demo`.
  train-demo:
    <<: *unchanged
    source:
      kind: sample_street
      city: 3
      seed: 1
      width: 256
      height: 128
      train_clips: 40
      train_frames: 16
      test_clips: 1
      test_frames: 24
      long_frames: 60
      strides: [1, 3]
      frames_per_second: 15
    clips: {frames: 16}
    segmentation_model: {architecture: null}
    segmentation: {backend: given, weights_from: train-demo}
    instances: {backend: given}
    optical_flow: {backend: given, options: {}}

  # Small rendered streets for `make tables DATASET=tables`. The full model has all parts of the paper's model,
  # so that each can be left out.
  tables:
    <<: *unchanged
    source:
      kind: sample_street
      city: 4
      seed: 11
      width: 128
      height: 64
      train_clips: 40
      train_frames: 16
      test_clips: 20
      test_frames: 30
      long_frames: 600
      strides: [1, 3]
      frames_per_second: 15
    clips: {width: 128, height: 64, frames: 16}
    segmentation_model: {architecture: null}
    segmentation: {backend: given, weights_from: tables}
    instances: {backend: given}
    optical_flow: {backend: given, options: {}}
    train:
      generator: {foreground: true, flow_from_maps: true}
      earlier_phases:
        - {steps: 350, learning_rate: 0.002, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
        - {steps: 100, learning_rate: 0.001, window_frames: 1, sequence_frames: 1, batch_size: 2}
      steps: 150
      discriminators_see: features
      weights: {image_gan: 0.5, temporal_warp: 10.0}   # a higher temporal_warp blurs the frames after such a short training
      seed: 7
    tables:
      methods: [vid2vid, pix2pix_hd, covst, no_foreground, no_video_discriminator, no_warping, prednet, mcnet, predicted_maps]
      seeds: [7, 8]

  # Streets of four cities, and a model that can give one street the appearance of each: docs/guide/training.md.
  street-looks:
    <<: *unchanged
    source:
      kind: sample_street
      city: [1, 2, 3, 5]
      seed: 3
      width: 128
      height: 64
      train_clips: 48
      train_frames: 12
      test_clips: 4
      test_frames: 24
      long_frames: 0
      strides: [1, 3]
      frames_per_second: 15
    clips: {width: 128, height: 64, frames: 12}
    segmentation_model: {architecture: null}
    segmentation: {backend: given, weights_from: street-looks}
    instances: {backend: given}
    optical_flow: {backend: given, options: {}}
    train:
      generator: {flow_from_maps: false}
      appearance: {width: 16, downsamplings: 3}
      discriminators_see: maps_and_frames
      mobilenet_weights: mobilenet_v2-imagenet
      weights: {image_gan: 1.0, temporal_warp: 30.0}

  # The training of pretrained/street: `make pretrained`.
  street:
    <<: *unchanged
    source:
      kind: sample_street
      city: 2
      seed: 7
      width: 256
      height: 128
      train_clips: 96
      train_frames: 32
      test_clips: 4
      test_frames: 16
      long_frames: 60
      strides: [1, 3]
      frames_per_second: 15
    clips: {frames: 32}
    segmentation_model: {architecture: null}
    segmentation: {backend: given, weights_from: street}
    instances: {backend: given}
    optical_flow: {backend: given, options: {}}
    train:
      generator: {flow_from_maps: false}
      earlier_phases:
        - {steps: 8000, learning_rate: 0.002, decay_from: 0.3, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
        - {steps: 900, learning_rate: 0.001, discriminators: false}
      steps: 100
      learning_rate: 0.0005
      video_discriminator: {strides: [1]}
      discriminators_see: maps_and_frames
      mobilenet_weights: mobilenet_v2-imagenet
      weights: {image_gan: 0.5, image_feature_matching: 5.0, video_gan: 0.5, video_feature_matching: 5.0, temporal_warp: 30.0}
      seed: 1

  # The same with a smaller generator, which begins with what the larger one has learned.
  street-live:
    <<: *unchanged
    source:
      kind: sample_street
      city: 2
      seed: 7
      width: 256
      height: 128
      train_clips: 96
      train_frames: 32
      test_clips: 4
      test_frames: 16
      long_frames: 60
      strides: [1, 3]
      frames_per_second: 15
    clips: {frames: 32}
    segmentation_model: {architecture: null}
    segmentation: {backend: given, weights_from: street-live}
    instances: {backend: given}
    optical_flow: {backend: given, options: {}}
    train:
      generator: {architecture: slim, flow_from_maps: false}
      initial_weights: pretrained/street/generator.safetensors
      initial_channels: by_position
      earlier_phases:
        - {steps: 4000, learning_rate: 0.0015, decay_from: 0.3, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
        - {steps: 900, learning_rate: 0.001, discriminators: false}
      steps: 100
      learning_rate: 0.0005
      video_discriminator: {strides: [1]}
      discriminators_see: maps_and_frames
      mobilenet_weights: mobilenet_v2-imagenet
      weights: {image_gan: 0.5, image_feature_matching: 5.0, video_gan: 0.5, video_feature_matching: 5.0, temporal_warp: 30.0}
      seed: 1

  # The training of pretrained/street-2k: a refiner brings the frames of pretrained/street to the paper's resolution.
  street-2k:
    <<: *unchanged
    source:
      kind: sample_street
      city: 2
      seed: 8              # other streets than those of pretrained/street
      width: 2048
      height: 1024
      train_clips: 32
      train_frames: 5
      test_clips: 2
      test_frames: 5
      long_frames: 0
      strides: []
      frames_per_second: 15
    clips: {width: 2048, height: 1024, frames: 5}
    segmentation_model: {architecture: null}
    segmentation: {backend: given, weights_from: street-2k}
    instances: {backend: given}
    optical_flow: {strides: [1], scale: 0.25, round_trip: false, binary_confidence: true}
    dataset: {min_frames: 5}
    train:
      generator: {flow_from_maps: false}
      initial_weights: pretrained/street/generator.safetensors
      initial_channels: by_position
      mobilenet_weights: mobilenetv2_100.ra_in1k
      earlier_phases: []
      steps: 1             # the generator stays almost as it is
      learning_rate: 0.000001
      window_frames: 2
      sequence_frames: 2
      discriminators: false
      video_discriminator: {strides: []}
      discriminators_see: maps_and_frames
      weights: {image_gan: 1.0, temporal_warp: 30.0}
      refiner:
        coarse_side: 128
        downsamplings: 3
        crop: 128
        crops: 3
        focus: 0.7
        single_frame_steps: 2400
        steps: 1600
        sequence_frames: 4
        discriminators: true
        weights: {image_gan: 0.2, temporal_warp: 2.0}

  # 101 frames of CamVid, sequence 0016E5 at 15 Hz: images/*.png and labels/*.png (ids 0 to 10, 11 = none).
  # Frames 0 to 79 are for training, 80 to 100 for testing. The model sees labels and edges, because
  # labels alone give blurred frames.
  camvid:
    <<: *unchanged
    source:
      kind: frames
      path: ""
      frames: images
      labels: labels
      labels_cover: all
      palette: camvid
      splits: null
      test_sequences: []
      test_frames: 21
      take_every: 1
      frames_per_second: 15.0
      scene_threshold: null
    clips: {width: 240, height: 176, frames: 80}
    segmentation_model: {architecture: dinov2, label_every: 10}
    segmentation: {backend: given, weights_from: camvid}
    edges: {backend: canny}
    train:
      earlier_phases:
        - {steps: 480, learning_rate: 0.003, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
        - {steps: 180, learning_rate: 0.0015, window_frames: 1, sequence_frames: 1, batch_size: 2}
      steps: 80
      discriminators_see: features
      generator: {flow_from_maps: true}
      weights: {temporal_warp: 10.0}   # 30 blurs the frames after such a short training
      augmentation: {flip: 0.5, scale_range: [1.0, 1.2]}   # 80 frames are soon learned by heart
      ema_decay: 0.98
    tables: {methods: [vid2vid, pix2pix_hd, covst]}

  # Images in frames/SEQUENCE/*.png, and label images in labels/SEQUENCE/*.png for all or some of them.
  frames:
    <<: *unchanged
    source:
      kind: frames
      path: ""
      frames: frames
      labels: labels
      labels_cover: some
      palette: cityscapes_train
      splits: null
      test_sequences: []
      test_frames: 60
      take_every: 1
      frames_per_second: 15.0
      scene_threshold: 3.0
    segmentation_model: {architecture: dinov2, label_every: 1}
    segmentation: {weights_from: frames}

  # Videos that are labelled by the segmentation model of another dataset:
  # new FOLDER --like videos --weights-from DATASET --name NAME
  videos:
    <<: *unchanged
    source:
      kind: videos
      path: ""
      frames_per_second: null
      scene_threshold: 3.0
      splits: null
      test_videos: []
      test_frames: 60
    segmentation: {weights_from: videos}

  # Any videos. The model learns from Canny edges, so no labels and no downloads are needed.
  edges:
    <<: *unchanged
    source:
      kind: videos
      path: ""
      frames_per_second: null
      scene_threshold: 3.0
      splits: null
      test_videos: []
      test_frames: 60
    segmentation: {backend: null, weights_from: edges}
    instances: {backend: null}
    edges: {backend: canny}

  # Videos of talking people: see docs/guide/paper.md. The training is NVIDIA's scripts/face/train_512.sh,
  # for the 720 training videos of FaceForensics++.
  faceforensics:
    <<: *unchanged
    source:
      kind: faceforensics
      path: ""
      frames_per_second: null
      scene_threshold: null   # null = the scene never changes
      cut_bars: false
      skip_fades: false
      folders: [original_sequences/youtube/c23/videos]
      splits: null
      test_share: 0.1
      test_frames: 0
      face_every: 5
      face_lost: 1
      face_enlarge: 2.5
      face_follow: null       # null = the crop does not move
    clips: {width: 512, height: 512, frames: 128}
    segmentation: {backend: null, weights_from: faceforensics}
    instances: {backend: null}
    optical_flow:
      backend: ptlflow
      options: {model: flownet2, weights: ptlflow-flownet2-things}
      strides: [1, 3]
      coarse_strides: [3]
      round_trip: false
      binary_confidence: true
    edges: {backend: face_sketch, options: {iris_weights: null}}
    dataset: {min_frames: 14}
    train:
      generator: {width: 128, downsamplings: 3, blocks: 9, architecture: paper, norm: paper, flow_from_maps: false}
      discriminators_see: maps_and_frames
      image_discriminator: {width: 64, scales: 3}
      video_discriminator: {width: 64, scales: 3, strides: [1, 3]}
      weights: {image_gan: 1.0, reconstruction: 0.0, optical_flow: 10.0, flow_warp: 10.0, temporal_warp: 10.0}
      vgg_weights: torchvision-vgg19-imagenet1k_v1
      initialization: paper
      reset_optimizers: new_scale
      start_from_nothing: 0.0
      augmentation: {flip: 0.5}
      step_share: 1.0      # for a short run, divide it by 100
      learning_rate_scale: 1.0
      earlier_phases:      # with the epochs of the script; an epoch has 720 sequences
        - {steps: 7200, sequence_frames: 12, decay_from: 1.0}   # 1-5
        - {steps: 14400, sequence_frames: 24, decay_from: 1.0}   # 6-10
        - {steps: 28800, sequence_frames: 48, decay_from: 1.0}   # 11-15
        - {steps: 57600, sequence_frames: 96, decay_from: 1.0}   # 16-20
      steps: 302400        # 21-40
      sequence_frames: 126
      window_frames: 6
      norm_groups: 2
      learning_rate: 0.0002
      decay_from: 0.0
      decay_stairs: 20
      checkpointing: auto
      precision: bfloat16   # float16 on GPUs older than Ampere
      save_every: 500
      log_every: 100
      preview_every: 1000
    train_image_generator:   # pix2pixHD: 200 epochs
      enabled: true
      generator: {width: 64, downsamplings: 3, blocks: 9, local_blocks: 0}
      scales: 2
      steps: 144000
      learning_rate: 0.0002
      decay_from: 0.5
      decay_stairs: 100
      batch_size: 1
    synthesize: {first_frame: image_generator}

  # Videos of one dancer: see docs/guide/paper.md. Videos in the folder test/ are for testing. The training is
  # NVIDIA's scripts/pose/train_256p.sh and train_512p.sh, for 6,300 frames.
  dance:
    <<: *unchanged
    source:
      kind: videos
      path: ""
      frames_per_second: null
      scene_threshold: 3.0
      cut_bars: false
      skip_fades: false
      splits: null
      test_videos: [test]
      test_frames: 0
    clips: {width: 512, height: 720, crop: [512, 720], frames: 128}
    segmentation: {backend: null, weights_from: dance}
    instances: {backend: null}
    optical_flow:
      backend: ptlflow
      options: {model: flownet2, weights: ptlflow-flownet2-things}
      strides: [1, 2, 3, 4, 6, 9, 12]
      coarse_strides: [6, 9, 12]
      round_trip: false
      binary_confidence: true
    pose:
      backend: densepose_and_openpose
      options: {weights: densepose-rcnn_R_50_FPN_s1x, folder_weights: openpose/models}
    dataset: {min_frames: 14}
    train:
      generator: {width: 128, downsamplings: 3, blocks: 9, scales: 2, architecture: paper, norm: paper, flow_from_maps: false}
      discriminators_see: maps_and_frames
      image_discriminator: {width: 64, scales: 3}
      video_discriminator: {width: 64, scales: 3, strides: [1, 3]}
      face_discriminator: {width: 64, layers: 3, scales: 1, side: 0.25, sees_raw: false, from_scales: 2}
      weights:
        image_gan: 1.0
        reconstruction: 0.0
        optical_flow: 10.0
        flow_warp: 10.0
        temporal_warp: 10.0
        mask: 1.0
        face_feature_matching: 6.666667   # NVIDIA divides 20 by the scales of the image discriminator
        face_real: 0.5
        face_fake: 0.5
      vgg_weights: torchvision-vgg19-imagenet1k_v1
      initialization: paper
      reset_optimizers: new_scale
      downscaling: paper
      start_from_nothing: 1.0
      augmentation: {scale_range: [1.0, 1.5], spacing: [1, 2, 3, 4], drop_parts: 0.05}
      step_share: 1.0      # for a short run, divide it by 100
      learning_rate_scale: 1.0
      earlier_phases:      # with the epochs of each script; an epoch has 787 batches of sequences
        - {scales: 1, steps: 15740, sequence_frames: 12, window_frames: 3, learning_rate: 0.0002, decay_from: 1.0}   # 1-5
        - {scales: 1, steps: 31480, sequence_frames: 24, window_frames: 3, learning_rate: 0.0002}   # 6-10
        - {scales: 2, only_finest: true, steps: 28332, sequence_frames: 12, learning_rate: 0.0001, decay_from: 1.0}   # 1-3
        - {scales: 2, steps: 18888, sequence_frames: 12, learning_rate: 0.0001, decay_from: 1.0}   # 4-5
      steps: 94440         # 6-10
      sequence_frames: 24
      window_frames: 1
      batch_size: 8
      learning_rate: 0.0001
      decay_from: 0.0
      decay_stairs: 5
      checkpointing: auto
      precision: bfloat16   # float16 on GPUs older than Ampere
      save_every: 500
      log_every: 100
      preview_every: 1000

  # Folders in the layout of NVIDIA's vid2vid code: train_A, train_B, train_inst, test_A, ...
  paired:
    <<: *unchanged
    source:
      kind: paired
      path: ""
      palette: cityscapes
      test_frames: 0
      frames_per_second: 17.0
    clips: {width: 1024, height: 512, frames: 30}
    segmentation_model: {architecture: dinov2, label_every: 1}
    segmentation: {backend: given, weights_from: paired}
    instances: {backend: given}
    optical_flow: {strides: [1, 3, 9]}

  # The same for faces: train_img, train_keypoints, test_img, test_keypoints.
  paired_faces:
    <<: *unchanged
    source:
      kind: paired
      path: ""
      palette: null
      test_frames: 0
      frames_per_second: 25.0
    clips: {width: 512, height: 512, frames: 30}
    segmentation: {backend: null, weights_from: paired_faces}
    instances: {backend: null}
    edges: {backend: face_sketch_given}

  # The same for people: train_img with train_openpose, train_densepose or both; test_img, ...
  paired_poses:
    <<: *unchanged
    source:
      kind: paired
      path: ""
      palette: null
      test_frames: 0
      frames_per_second: 25.0
    clips: {width: 512, height: 720, frames: 30}
    segmentation: {backend: null, weights_from: paired_poses}
    instances: {backend: null}
    pose: {backend: given}

  # 2,975 clips of 30 frames for training; 500 clips and three long videos for testing.
  # The training is NVIDIA's scripts/street/train_512.sh, train_1024.sh and train_2048.sh: see docs/guide/paper.md.
  cityscapes:
    <<: *unchanged
    source:
      kind: cityscapes
      path: ""
    clips: {width: 2048, height: 1024, frames: 30, max_repeated: null}   # also where the car waits
    segmentation_model:    # settings of the DeepLabV3 paper, but with smaller batches
      architecture: deeplabv3_resnet101
      backbone_weights: torchvision-resnet101-imagenet1k_v1
      enlarge: 1.0
      label_every: 1       # one frame of a snippet has a label
      crop: [769, 769]
      scale_range: [0.5, 2.0]
      balance: 0.0
      steps: 90000
      batch_size: 4
      learning_rate: 0.007
      save_every: 200
    segmentation: {weights_from: cityscapes, batch_size: 1, prefer_given: false, keep_given: false}   # the paper predicts all maps
    instances:             # to install detectron2, see docs/reference/backends.md
      backend: detectron2_maskrcnn
      options:
        config: Cityscapes/mask_rcnn_R_50_FPN.yaml
        weights: detectron2-mask_rcnn_R_50_FPN-cityscapes
        score: 0.5
        margin: 8
        rest: components
      prefer_given: false
      min_pixels: 400
      batch_size: 1
    optical_flow:
      backend: ptlflow
      options: {model: flownet2, weights: ptlflow-flownet2-things}
      strides: [1, 3]
      coarse_strides: [3]
      round_trip: false
      binary_confidence: true
    train:
      generator: {width: 128, downsamplings: 3, blocks: 9, fine_blocks: 3, scales: 3, architecture: paper, norm: paper, foreground: true, flow_from_maps: false}
      discriminators_see: maps_and_frames
      image_discriminator: {width: 64, scales: 4}
      video_discriminator: {width: 64, scales: 4, strides: [1, 3]}
      weights: {image_gan: 1.0, reconstruction: 0.0, optical_flow: 10.0, flow_warp: 10.0, temporal_warp: 10.0}
      vgg_weights: torchvision-vgg19-imagenet1k_v1
      initialization: paper
      reset_optimizers: new_scale
      downscaling: paper
      start_from_nothing: 0.0
      augmentation: {flip: 0.5}
      step_share: 1.0      # for a short run, divide it by 100
      learning_rate_scale: 1.0
      earlier_phases:      # with the epochs of each script; an epoch has 2,975 sequences
        - {scales: 1, steps: 14875, sequence_frames: 6, window_frames: 6, norm_groups: 2, learning_rate: 0.0002, decay_from: 1.0}   # 1-5
        - {scales: 1, steps: 14875, sequence_frames: 12, window_frames: 12, norm_groups: 2, learning_rate: 0.0002, decay_from: 1.0}   # 6-10
        - {scales: 1, steps: 59500, sequence_frames: 24, window_frames: 12, norm_groups: 2, learning_rate: 0.0002, decay_stairs: 10}   # 11-20
        - {scales: 2, only_finest: true, steps: 5950, sequence_frames: 4, learning_rate: 0.0001, decay_from: 1.0}   # 1-2
        - {scales: 2, only_finest: true, steps: 11900, sequence_frames: 8, learning_rate: 0.0001, decay_from: 1.0}   # 3-4
        - {scales: 2, only_finest: true, steps: 23800, sequence_frames: 16, learning_rate: 0.0001, decay_from: 1.0}   # 5-6
        - {scales: 2, only_finest: true, steps: 83300, sequence_frames: 28, learning_rate: 0.0001, decay_from: 1.0}   # 7-10
        - {scales: 2, steps: 208250, learning_rate: 0.0001, decay_stairs: 10}   # 11-20
        - {scales: 3, only_finest: true, steps: 2975, sequence_frames: 4, learning_rate: 0.00005, decay_from: 1.0}   # 1
        - {scales: 3, only_finest: true, steps: 5950, sequence_frames: 8, learning_rate: 0.00005, decay_from: 1.0}   # 2
        - {scales: 3, only_finest: true, steps: 11900, sequence_frames: 16, learning_rate: 0.00005, decay_from: 1.0}   # 3
        - {scales: 3, only_finest: true, steps: 41650, sequence_frames: 28, learning_rate: 0.00005, decay_from: 1.0}   # 4-5
      steps: 104125        # 6-10
      sequence_frames: 28
      window_frames: 4
      norm_groups: 4
      learning_rate: 0.00005
      decay_from: 0.0
      decay_stairs: 5
      checkpointing: auto
      precision: bfloat16   # float16 on GPUs older than Ampere
      save_every: 500
      log_every: 100
      preview_every: 5000
    train_image_generator:   # pix2pixHD: 200 epochs at 1024x512, then 100 at 2048x1024
      enabled: true
      generator: {width: 64, downsamplings: 4, blocks: 9, local_blocks: 3}
      scales: 3
      earlier_phases:
        - {trains: global, steps: 595000, decay_from: 0.5, decay_stairs: 100}
        - {trains: local, steps: 29750}
        - {trains: both, steps: 119000}
      steps: 148750
      learning_rate: 0.0002
      decay_from: 0.0
      decay_stairs: 50
      batch_size: 1
    synthesize: {first_frame: image_generator}
    evaluate:              # the video FID of the paper's table 1
      video_network: {name: i3d, weights: i3d-kinetics400, window_frames: 10, window_stride: 10}
    tables: {methods: [vid2vid, pix2pix_hd, covst]}

  # For one GPU and the standard download: the default generator and a refiner learn from the 2,975 labelled images.
  # The length of this training is untested: see docs/guide/paper.md.
  cityscapes-fast:
    <<: *unchanged
    source:
      kind: cityscapes
      path: ""
      stills: true
    clips: {width: 2048, height: 1024, frames: 6}
    segmentation_model:    # it labels the demo videos
      architecture: deeplabv3_resnet50
      backbone_weights: resnet50.a1_in1k
      enlarge: 1.0
      label_every: 1
      crop: [513, 513]
      scale_range: [0.5, 1.5]
      balance: 0.0
      steps: 20000
      batch_size: 6
      optimizer: adamw
      learning_rate: 0.0003
      save_every: 200
    segmentation: {weights_from: cityscapes-fast, batch_size: 1, keep_given: false, votes: 2}
    instances: {backend: components, min_pixels: 400, batch_size: 1}
    optical_flow: {strides: [1], scale: 0.25, round_trip: false, binary_confidence: true}
    dataset: {min_frames: 6}
    train:
      generator: {width: 64, computed_motion: true}
      video_discriminator: {strides: [1]}
      discriminators_see: features
      mobilenet_weights: mobilenetv2_100.ra_in1k
      optimizer: muon
      weights: {image_gan: 1.0, reconstruction: 5.0, perceptual: 4.0, temporal_warp: 10.0}
      ema_decay: 0.995
      augmentation: {flip: 0.5}
      step_share: 1.0      # for a short run, divide it by 100
      learning_rate_scale: 1.0
      earlier_phases:
        - {steps: 2000, learning_rate: 0.002, decay_from: 1.0, window_frames: 1, sequence_frames: 1, discriminators: false}
        - {steps: 58000, learning_rate: 0.001, window_frames: 1, sequence_frames: 1}
      steps: 15000
      learning_rate: 0.0005
      window_frames: 4
      sequence_frames: 4
      batch_size: 2
      precision: bfloat16   # float16 on GPUs older than Ampere
      save_every: 500
      log_every: 100
      preview_every: 2000
      refiner:
        coarse_side: 256
        width: 64
        downsamplings: 3
        crop: 256
        crops: 4
        focus: 0.6
        batch_size: 2
        single_frame_steps: 20000
        steps: 40000
        sequence_frames: 1
        discriminators: true
        base_frames: degraded
        weights: {reconstruction: 20.0, image_gan: 0.3}
    evaluate: {metrics: [dino_frechet]}

  # ApolloScape scene parsing. The paper does not give the frame size; here it is 1024x512.
  # The training is that of cityscapes up to this size.
  apolloscape:
    <<: *unchanged
    source:
      kind: apolloscape
      path: ""
    clips: {width: 1024, height: 512, frames: 30, max_repeated: null}   # also where the car waits
    segmentation_model:    # all frames have labels, but neighbours are nearly the same
      architecture: deeplabv3_resnet101
      backbone_weights: torchvision-resnet101-imagenet1k_v1
      enlarge: 1.0
      label_every: 10
      crop: [769, 513]
      scale_range: [0.5, 2.0]
      balance: 0.0
      steps: 90000
      batch_size: 4
      learning_rate: 0.007
      save_every: 200
    segmentation: {weights_from: apolloscape, prefer_given: false, keep_given: false}   # the paper predicts all maps
    instances:             # to install detectron2, see docs/reference/backends.md
      backend: detectron2_maskrcnn
      options:
        config: COCO-InstanceSegmentation/mask_rcnn_R_50_FPN_3x.yaml
        weights: detectron2-mask_rcnn_R_50_FPN_3x-coco
        score: 0.5
        margin: 4
        rest: components
      prefer_given: false
      min_pixels: 100
      batch_size: 1
    optical_flow:
      backend: ptlflow
      options: {model: flownet2, weights: ptlflow-flownet2-things}
      strides: [1, 3]
      coarse_strides: [3]
      round_trip: false
      binary_confidence: true
    train:
      generator: {width: 128, downsamplings: 3, blocks: 9, fine_blocks: 3, scales: 2, architecture: paper, norm: paper, foreground: true, flow_from_maps: false}
      discriminators_see: maps_and_frames
      image_discriminator: {width: 64, scales: 3}
      video_discriminator: {width: 64, scales: 3, strides: [1, 3]}
      weights: {image_gan: 1.0, reconstruction: 0.0, optical_flow: 10.0, flow_warp: 10.0, temporal_warp: 10.0}
      vgg_weights: torchvision-vgg19-imagenet1k_v1
      initialization: paper
      reset_optimizers: new_scale
      downscaling: paper
      start_from_nothing: 0.0
      augmentation: {flip: 0.5}
      step_share: 1.0      # for a short run, divide it by 100
      learning_rate_scale: 1.0
      earlier_phases:      # with the epochs of each script; an epoch has 2,975 sequences
        - {scales: 1, steps: 14875, sequence_frames: 6, window_frames: 6, norm_groups: 2, learning_rate: 0.0002, decay_from: 1.0}   # 1-5
        - {scales: 1, steps: 14875, sequence_frames: 12, window_frames: 12, norm_groups: 2, learning_rate: 0.0002, decay_from: 1.0}   # 6-10
        - {scales: 1, steps: 59500, sequence_frames: 24, window_frames: 12, norm_groups: 2, learning_rate: 0.0002, decay_stairs: 10}   # 11-20
        - {scales: 2, only_finest: true, steps: 5950, sequence_frames: 4, learning_rate: 0.0001, decay_from: 1.0}   # 1-2
        - {scales: 2, only_finest: true, steps: 11900, sequence_frames: 8, learning_rate: 0.0001, decay_from: 1.0}   # 3-4
        - {scales: 2, only_finest: true, steps: 23800, sequence_frames: 16, learning_rate: 0.0001, decay_from: 1.0}   # 5-6
        - {scales: 2, only_finest: true, steps: 83300, sequence_frames: 28, learning_rate: 0.0001, decay_from: 1.0}   # 7-10
      steps: 208250        # 11-20
      sequence_frames: 28
      window_frames: 4
      norm_groups: 4
      learning_rate: 0.0001
      decay_from: 0.0
      decay_stairs: 10
      checkpointing: auto
      precision: bfloat16   # float16 on GPUs older than Ampere
      save_every: 500
      log_every: 100
      preview_every: 5000
    train_image_generator:   # pix2pixHD: 200 epochs
      enabled: true
      generator: {width: 64, downsamplings: 4, blocks: 9, local_blocks: 0}
      scales: 2
      steps: 595000
      learning_rate: 0.0002
      decay_from: 0.5
      decay_stairs: 100
      batch_size: 1
    synthesize: {first_frame: image_generator}
