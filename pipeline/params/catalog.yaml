# Examples of data sets. `vid2vid new FOLDER --like ENTRY --name NAME` copies one of them to `datasets` in params.yaml, which also has the
# defaults of everything that an example leaves out.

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
  # The street of `make demo`, trained from scratch: `make train-demo`.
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
      appearance: {width: 16, downsamplings: 3}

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
      earlier_phases:
        - {steps: 8000, learning_rate: 0.002, decay_from: 0.3, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
        - {steps: 900, learning_rate: 0.001, discriminators: false}
      steps: 100
      learning_rate: 0.0005
      video_discriminator: {strides: [1]}
      weights: {image_gan: 0.5, image_feature_matching: 5.0, video_gan: 0.5, video_feature_matching: 5.0}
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
      generator: {architecture: slim}
      initial_weights: pretrained/street/generator.safetensors
      earlier_phases:
        - {steps: 4000, learning_rate: 0.0015, decay_from: 0.3, window_frames: 1, sequence_frames: 1, batch_size: 2, discriminators: false}
        - {steps: 900, learning_rate: 0.001, discriminators: false}
      steps: 100
      learning_rate: 0.0005
      video_discriminator: {strides: [1]}
      weights: {image_gan: 0.5, image_feature_matching: 5.0, video_gan: 0.5, video_feature_matching: 5.0}
      seed: 1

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
      augmentation: {flip: 0.5}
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
      ignore_flashes: true
      use_numbers: true
    segmentation_model: {architecture: dinov2, label_every: 1}
    segmentation: {weights_from: frames}

  # Videos that are labelled by the segmentation model of another data set:
  # new FOLDER --like videos --weights-from DATASET --name NAME
  videos:
    <<: *unchanged
    source:
      kind: videos
      path: ""
      frames_per_second: null
      scene_threshold: 3.0
      ignore_flashes: true
      accurate_colours: true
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
      ignore_flashes: true
      accurate_colours: true
      splits: null
      test_videos: []
      test_frames: 60
    segmentation: {backend: null, weights_from: edges}
    instances: {backend: null}
    edges: {backend: canny}

  # Videos of talking people: see docs/guide/faces.md. Networks and schedule are those of the reference
  # code: 20 epochs over 854 videos, with sequences of 12, 24, 48 and 96 frames, are 64,000 steps of 12 frames.
  faceforensics:
    <<: *unchanged
    source:
      kind: faceforensics
      path: ""
      frames_per_second: null
      scene_threshold: null   # null = the scene never changes
      ignore_flashes: true
      accurate_colours: true
      folders: [original_sequences/youtube/c23/videos]
      splits: null
      test_share: 0.1
      test_frames: 0
      face_every: 5
      face_lost: 1
      face_enlarge: 2.5
      face_follow: null       # null = the crop does not move
    clips: {width: 512, height: 512, frames: 98}
    segmentation: {backend: null, weights_from: faceforensics}
    instances: {backend: null}
    optical_flow:
      backend: ptlflow
      options: {model: flownet2, weights: ptlflow-flownet2-things}
      strides: [1, 3, 9]
      coarse_strides: [3, 9]
      binary_confidence: true
    edges: {backend: face_sketch}
    dataset: {min_frames: 14}   # train.window_frames + generator.past_frames
    train:
      generator: {width: 128, downsamplings: 3, blocks: 9, architecture: paper}
      image_discriminator: {width: 64, scales: 3}
      video_discriminator: {width: 64, scales: 3, strides: [1, 3, 9]}
      weights: {reconstruction: 0.0, optical_flow: 10.0, flow_warp: 10.0, temporal_warp: 10.0}
      vgg_weights: torchvision-vgg19-imagenet1k_v1
      earlier_phases: []
      start_from_nothing: 0.75
      steps: 64000
      learning_rate: 0.0002
      window_frames: 12
      sequence_frames: 12
      double_every: 16000
      checkpointing: true
      precision: bfloat16   # use float32 on GPUs older than Ampere
      save_every: 500
      log_every: 100
      preview_every: 1000

  # Videos of one dancer: see docs/guide/people.md. Videos in the folder test/ are for testing. The schedule is
  # that of the reference code: 10 epochs over 6,300 windows of 12 frames, in batches of 8.
  dance:
    <<: *unchanged
    source:
      kind: videos
      path: ""
      frames_per_second: null
      scene_threshold: 3.0
      ignore_flashes: true
      accurate_colours: true
      splits: null
      test_videos: [test]
      test_frames: 0
    clips: {width: 512, height: 720, crop: [512, 720], frames: 60}
    segmentation: {backend: null, weights_from: dance}
    instances: {backend: null}
    optical_flow:
      backend: ptlflow
      options: {model: flownet2, weights: ptlflow-flownet2-things}
      strides: [1, 3, 9, 27]
      coarse_strides: [9, 27]
      binary_confidence: true
    pose:
      backend: densepose_and_openpose
      options: {weights: densepose-rcnn_R_50_FPN_s1x, folder_weights: openpose/models}
    dataset: {min_frames: 14}   # train.window_frames + generator.past_frames
    train:
      generator: {width: 128, downsamplings: 3, blocks: 9, scales: 2, architecture: paper}
      image_discriminator: {width: 64, scales: 3}
      video_discriminator: {width: 64, scales: 3, strides: [1, 3, 9]}
      face_discriminator: {width: 64, layers: 3, scales: 1, side: 0.25}
      weights: {reconstruction: 0.0, optical_flow: 10.0, flow_warp: 10.0, temporal_warp: 10.0}
      vgg_weights: torchvision-vgg19-imagenet1k_v1
      earlier_phases: []
      start_from_nothing: 0.75
      steps: 7900
      learning_rate: 0.0001
      window_frames: 12
      sequence_frames: 12
      double_every: 2000
      batch_size: 8
      augmentation: {spacing: [1, 3], drop_parts: 0.05}
      checkpointing: true
      precision: bfloat16   # use float32 on GPUs older than Ampere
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
      use_numbers: true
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
      use_numbers: true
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
      use_numbers: true
    clips: {width: 512, height: 720, frames: 30}
    segmentation: {backend: null, weights_from: paired_poses}
    instances: {backend: null}
    pose: {backend: given}

  # 2,975 clips of 30 frames for training; 500 clips and three long videos for testing.
  # The training goes from coarse to fine, as in the paper: 512x256, 1024x512, 2048x1024.
  cityscapes:
    <<: *unchanged
    source:
      kind: cityscapes
      path: ""
    clips: {width: 2048, height: 1024, frames: 30}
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
    segmentation: {weights_from: cityscapes, batch_size: 1}
    instances:             # to install detectron2, see docs/reference/backends.md
      backend: detectron2_maskrcnn
      options:
        config: Cityscapes/mask_rcnn_R_50_FPN.yaml
        weights: detectron2-mask_rcnn_R_50_FPN-cityscapes
        score: 0.5
        margin: 8
        rest: components
      min_pixels: 400
      batch_size: 1
    optical_flow:
      backend: ptlflow
      options: {model: flownet2, weights: ptlflow-flownet2-things}
      strides: [1, 3, 9]
      coarse_strides: [3, 9]
      binary_confidence: true
    train:
      generator: {width: 128, downsamplings: 3, blocks: 9, fine_blocks: 3, scales: 3, architecture: paper, foreground: true}
      image_discriminator: {width: 64, scales: 4}
      video_discriminator: {width: 64, scales: 4, strides: [1, 3, 9]}
      weights: {reconstruction: 0.0, optical_flow: 10.0, flow_warp: 10.0, temporal_warp: 10.0}
      vgg_weights: torchvision-vgg19-imagenet1k_v1
      # A step uses one window of window_frames frames. The three sizes get 20, 20 and 10 windows of each of
      # the 2,975 clips. An epoch of the paper uses all 30 frames of each clip. For as many epochs, multiply
      # steps and double_every by 5 in the first phase and by 7.5 in the others.
      earlier_phases:
        - {scales: 1, steps: 59500, learning_rate: 0.0002, decay_from: 0.5, window_frames: 6, sequence_frames: 6, double_every: 20000}
        - {scales: 2, only_finest: true, steps: 23800, learning_rate: 0.0001, decay_from: 1.0, window_frames: 4, sequence_frames: 4, double_every: 6000}
        - {scales: 2, steps: 35700, learning_rate: 0.0001, decay_from: 0.5, window_frames: 4, sequence_frames: 12, double_every: 12000}
        - {scales: 3, only_finest: true, steps: 8900, learning_rate: 0.00005, decay_from: 1.0, window_frames: 4, sequence_frames: 4, double_every: 3000}
      steps: 20850
      learning_rate: 0.00005
      window_frames: 4
      sequence_frames: 12
      double_every: 7000
      augmentation: {flip: 0.5}
      checkpointing: true
      precision: bfloat16   # use float32 on GPUs older than Ampere
      save_every: 500
      log_every: 100
      preview_every: 5000
    evaluate:              # the video FID of the paper's table 1
      video_network: {name: i3d, weights: i3d-kinetics400, window_frames: 10, window_stride: 10}
    tables: {methods: [vid2vid, pix2pix_hd, covst]}

  # ApolloScape scene parsing. The paper does not give the frame size; here it is 1024x512.
  apolloscape:
    <<: *unchanged
    source:
      kind: apolloscape
      path: ""
    clips: {width: 1024, height: 512, frames: 30}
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
    segmentation: {weights_from: apolloscape}
    instances:             # to install detectron2, see docs/reference/backends.md
      backend: detectron2_maskrcnn
      options:
        config: COCO-InstanceSegmentation/mask_rcnn_R_50_FPN_3x.yaml
        weights: detectron2-mask_rcnn_R_50_FPN_3x-coco
        score: 0.5
        margin: 4
        rest: components
      min_pixels: 100
      batch_size: 1
    optical_flow:
      backend: ptlflow
      options: {model: flownet2, weights: ptlflow-flownet2-things}
      strides: [1, 3, 9]
      coarse_strides: [3, 9]
      binary_confidence: true
    train:
      generator: {width: 128, downsamplings: 3, blocks: 9, fine_blocks: 3, scales: 2, architecture: paper, foreground: true}
      image_discriminator: {width: 64, scales: 3}
      video_discriminator: {width: 64, scales: 3, strides: [1, 3, 9]}
      weights: {reconstruction: 0.0, optical_flow: 10.0, flow_warp: 10.0, temporal_warp: 10.0}
      vgg_weights: torchvision-vgg19-imagenet1k_v1
      earlier_phases:      # as for cityscapes
        - {scales: 1, steps: 59500, learning_rate: 0.0002, decay_from: 0.5, window_frames: 6, sequence_frames: 6, double_every: 20000}
        - {scales: 2, only_finest: true, steps: 23800, learning_rate: 0.0001, decay_from: 1.0, window_frames: 4, sequence_frames: 4, double_every: 6000}
      steps: 35700
      learning_rate: 0.0001
      window_frames: 4
      sequence_frames: 12
      double_every: 12000
      augmentation: {flip: 0.5}
      checkpointing: true
      precision: bfloat16   # use float32 on GPUs older than Ampere
      save_every: 500
      log_every: 100
      preview_every: 5000
