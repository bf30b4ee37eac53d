# The settings that `vid2vid new --task` writes: see "Change a recipe" in CONTRIBUTING.md.
# They are merged with the defaults of the project, and only those that differ are written.
# Values that depend on the footage, such as its resolution, are chosen in pipeline/project/.

# How much footage a dataset uses. `Budget` in pipeline/project/recipes.py explains the fields.
# On GPUs, `train_frames` and `test_frames` are only for stills and applications.
budgets:
  quick: {pixels: 25_000, resolution: 480p, train_frames: 600, test_frames: 60, test_stills: 15,
          train_pixels: 100_000_000, test_pixels: 25_000_000}
  cpu: {pixels: 65_000, resolution: 720p, train_frames: 3000, test_frames: 150, test_stills: 37,
        train_pixels: 1_000_000_000}
  gpu: {pixels: 260_000, resolution: 1080p, train_frames: 20_000, test_frames: 300,
        follows_training: true, for_fvd: true}

single_frames: &single {window_frames: 1, sequence_frames: 1, batch_size: 1}

# The name of an overlay lists the tags that a dataset must have, or must not have; see `Tag` in recipes.py.
# Matching overlays are merged from top to bottom. Mappings are merged at any depth; lists and values are replaced.
overlays:

  # 1. Budgets. Single frames come first, which is the fastest way to good images.
  # Discriminators then sharpen them, and sequences come last.

  quick:
    train:
      quick: true
      earlier_phases:
        - {steps: 700, learning_rate: 0.003, <<: *single, discriminators: false}
        - {steps: 200, learning_rate: 0.0015, <<: *single}
      steps: 100
  cpu:
    train:
      earlier_phases:
        - {steps: 2200, learning_rate: 0.003, <<: *single, discriminators: false}
        - {steps: 600, learning_rate: 0.0015, <<: *single}
      steps: 300
  gpu:
    train:
      earlier_phases:
        - {steps: 15000, learning_rate: 0.002, <<: *single, batch_size: 2, discriminators: false}
        - {steps: 5000, learning_rate: 0.001, <<: *single, batch_size: 2}
      steps: 4100
      save_every: 1000  # all GPUs wait for a save, and steps are short
      preview_every: 1000
  gpu, not application:
    train:
      generator: {width: 64}
  application:  # it needs all frames that it has planned
    clips: {max_repeated: null}

  # 2. Tasks

  not labels:
    segmentation: {backend: null}
    instances: {backend: null}
  edges:
    edges: {backend: canny}
  face:
    edges: {backend: face_sketch}
  face, not other_trainer:
    train:
      augmentation: {blinks: 0.15}
  depth:
    extra_maps:
      depth: {backend: transformers}
  pairs:
    synthesize: {save_input: true}
  person:
    train:
      generator: {warping: false, flow_from_maps: false}  # the background does not move
    tables: {methods: [vid2vid, pix2pix_hd, covst]}
  person, not application:
    pose: {backend: detr_mediapipe}
    train:
      generator: {foreground: true}
  street, real_edges:
    edges: {backend: canny}

  # 3. The labels of a street

  labels:
    train: {optimizer: muon}
  labels, not other_trainer:
    train:  # objects that users draw can stand anywhere
      augmentation: {flip: 0.5, add_things: 12}
  labels, real_edges, not other_trainer:
    train:  # objects that users draw have no edges
      augmentation: {drop_edges: 0.3}
  labels, not dino_labels, not application, not other_trainer:
    evaluate: {metrics: [dino_frechet]}
  ground_truth:
    segmentation_model: {architecture: fine_dinov2, backbone_weights: efficientnet_lite0.ra_in1k}
    segmentation: {votes: 6}  # more take longer, and gain little on CamVid
  dense_labels:
    segmentation: {backend: given}  # the segmentation model labels only new videos
  dense_labels, given_instances:
    instances: {backend: given}
  sparse_labels:
    segmentation_model: {label_every: 1}
  clustered_labels:
    segmentation_model: {architecture: dinov2}
    segmentation: {batch_size: 16, options: {light_lines: true}}  # DINOv2 sees a third of the frames of a large batch
  pretrained_labels:
    segmentation: {batch_size: 16}

  # 4. The refiner. It sharpens the generator's frames, so by default the generator needs no discriminators.

  refiner:
    train:
      discriminators: false
      optimizer: muon
      refiner: {batch_size: 2}
  refiner, quick:
    train:
      earlier_phases: [{steps: 700, learning_rate: 0.003, <<: *single}]
      steps: 60
      refiner: {single_frame_steps: 300, steps: 600, crop: 96, crops: 2}
  refiner, cpu:
    train:
      earlier_phases: [{steps: 2200, learning_rate: 0.003, <<: *single}]
      steps: 200
      refiner: {single_frame_steps: 1000, steps: 3000, crop: 128, crops: 2}
  refiner, gpu:
    train:
      earlier_phases: [{steps: 15000, learning_rate: 0.002, <<: *single, batch_size: 2}]
      refiner: {single_frame_steps: 5000, steps: 20000, crop: 256, crops: 4, width: 64, max_base_clips: 1000}
  refiner, large_frames:  # this flow takes a tenth of the time, and a quarter of the space
    optical_flow: &cheap_flow {strides: [1], scale: 0.25, round_trip: false, binary_confidence: true}
  refiner, not restoring:  # it must invent detail; a higher image_gan leaves a regular pattern in flat areas
    train:
      refiner: {discriminators: true, weights: {image_gan: 0.2, temporal_warp: 2.0}}
  refiner, restoring:  # L1 alone gives the smallest error
    train:
      refiner: {discriminators: false, weights: {perceptual: 0.0, temporal_warp: 0.0}}
  refiner, street:
    train:
      refiner: {focus: 0.6}
  refiner, person:
    train:
      refiner: {focus: 0.5, downsamplings: 3, sequence_frames: 4}
  # The adversarial losses of streets would distort noses and glasses.
  refiner, face:
    train:
      refiner: {focus: 0.5, downsamplings: 3, sequence_frames: 4, weights: {image_gan: 0.05}}
  # Eyes and glasses need many different crops, so faces get more single frames.
  refiner, face, quick: {train: {refiner: {single_frame_steps: 800, steps: 400}}}
  refiner, face, cpu: {train: {refiner: {single_frame_steps: 4000, steps: 2000}}}
  refiner, face, gpu: {train: {refiner: {single_frame_steps: 26666, steps: 13333}}}
  # Without a generator, the refiner gets all the training time.
  refiner_alone, quick: {train: {refiner: {single_frame_steps: 600, steps: 2000}}}
  refiner_alone, cpu: {train: {refiner: {single_frame_steps: 2000, steps: 8000}}}
  refiner_alone, gpu: {train: {refiner: {single_frame_steps: 10000, steps: 40000}}}

  # 5. Stills

  stills, real_edges, not refiner:  # simulated motion is smoother than real motion, which leaves more flicker
    train:
      weights: {temporal_warp: 20.0}
  stills, not real_edges:  # stills have no real motion to learn from, and enough objects of their own
    train:
      generator: {computed_motion: true}
      augmentation: {add_things: 0, scale_range: [1.0, 1.3]}

  # 6. Labels alone do not say where a window is, so paired losses give a grey average.
  # Real edges do say it, and then the paired losses above give the better video.

  adversarial:
    train:
      discriminators: true
      video_discriminator: {strides: [1]}
      weights: {reconstruction: 5.0, perceptual: 4.0, image_gan: 1.0}
      learning_rate: 0.0005
  adversarial, quick:
    train:
      earlier_phases:
        - {steps: 150, learning_rate: 0.003, decay_from: 1.0, <<: *single, discriminators: false}
        - {steps: 900, learning_rate: 0.0015, <<: *single}
      ema_decay: 0.98
  adversarial, cpu:
    train:
      earlier_phases:
        - {steps: 150, learning_rate: 0.003, decay_from: 1.0, <<: *single, discriminators: false}
        - {steps: 3000, learning_rate: 0.0015, <<: *single}
      ema_decay: 0.99
  adversarial, gpu:
    train:
      earlier_phases:
        - {steps: 1000, learning_rate: 0.002, decay_from: 1.0, <<: *single, batch_size: 2, discriminators: false}
        - {steps: 19000, learning_rate: 0.001, <<: *single, batch_size: 2}
      ema_decay: 0.998
  adversarial, refiner:
    train:
      refiner: {base_frames: degraded, weights: {reconstruction: 20.0}}
  refiner, stills, not real_edges:  # the base frames carry the motion, and a second blend would smear moving objects
    train:
      refiner: {sequence_frames: 1, weights: {image_gan: 0.3}}

  # 7. With a reference frame, a U-Net generates each frame alone. It learns far more from single frames than from
  # sequences, so these only remove flicker.

  reference, not keypoint_reference:
    dataset: {map_motion: true}
  reference:
    train:
      generator: {reference: true, computed_motion: false}
      augmentation: {flip: 0.5, drop_reference: 0.1, recolour: 0.8, add_things: 0, drop_edges: 0.0}
  reference, not own_network, not own_objective:
    train:
      generator: {width: 32, downsamplings: 4, blocks: 2}
      optimizer: muon
      discriminators: false
      learning_rate: 0.0003
      window_frames: 2
      sequence_frames: 2
      video_discriminator: {strides: [1]}
  reference, refiner:  # it gets real detail, and a discriminator would add coloured speckles elsewhere
    train:
      refiner: {discriminators: false}
  reference, quick, not own_network, not own_objective:
    train:
      earlier_phases: [{steps: 1200, learning_rate: 0.001, <<: *single}]
      steps: 100
      ema_decay: 0.99
  reference, cpu, not own_network, not own_objective:
    train:
      earlier_phases: [{steps: 4000, learning_rate: 0.001, <<: *single}]
      steps: 300
  reference, gpu, not own_network, not own_objective:
    train:
      generator: {width: 64}
      earlier_phases: [{steps: 20000, learning_rate: 0.001, <<: *single, batch_size: 4}]
      steps: 4100

  # Keypoints move a person as a whole, so the generator learns only details, from small crops at full size.
  keypoint_reference:
    train:
      generator: {foreground: false}
      augmentation: {drop_reference: 0.0, recolour: 0.4}
  keypoint_reference, person: {train: {augmentation: {flip: 0.0}}}
  keypoint_reference, face: {edges: {face_only: true}}
  keypoint_reference, large_frames:
    optical_flow: *cheap_flow
  keypoint_reference, not own_network, not own_objective:
    train:
      generator: {downsamplings: 3}
      augmentation: {crop: [96, 96]}
      earlier_phases: []
      <<: *single  # smoothed keypoints do not flicker
      batch_size: 4
      learning_rate: 0.0015
      video_discriminator: {strides: []}
  keypoint_reference, quick, not own_network, not own_objective: {train: {steps: 1400}}
  keypoint_reference, cpu, not own_network, not own_objective: {train: {steps: 5000}}
  keypoint_reference, gpu, not own_network, not own_objective:
    train: {steps: 20000, batch_size: 8, learning_rate: 0.001, augmentation: {crop: [192, 192]}}

  # 8. Custom generators. Muon and our highest learning rates may not suit them.

  own_network:
    train: {optimizer: adam, learning_rate: 0.0005}
  own_network, quick:
    train:
      earlier_phases:
        - {steps: 700, learning_rate: 0.001, <<: *single, discriminators: false}
        - {steps: 200, <<: *single}
  own_network, cpu:
    train:
      earlier_phases:
        - {steps: 2200, learning_rate: 0.001, <<: *single, discriminators: false}
        - {steps: 600, <<: *single}
  own_network, gpu:
    train:
      earlier_phases:
        - {steps: 15000, learning_rate: 0.001, <<: *single, batch_size: 2, discriminators: false}
        - {steps: 5000, <<: *single, batch_size: 2}
  # One phase of independent windows, each with a frame and the one before. Denoising needs averaged weights.
  # The discriminators stay on, for the baselines of the tables.
  own_objective:
    train:
      optimizer: adam
      earlier_phases: []
      learning_rate: 0.001
      window_frames: 2
      sequence_frames: 2
      accumulate: 1
      video_discriminator: {strides: [1]}
  own_objective, quick: {train: {steps: 1500, ema_decay: 0.99}}
  own_objective, cpu: {train: {steps: 4500, ema_decay: 0.995}}
  own_objective, gpu: {train: {steps: 30000, batch_size: 8, ema_decay: 0.999}}

  # 9. Datasets for other trainers. Clips keep their length, and nothing is computed only for our training.

  other_trainer:
    optical_flow: {strides: [1]}
    train:
      video_discriminator: {strides: [1]}
  other_trainer, short_clips:  # the training settings must be valid, although they may never be used
    train:
      window_frames: 1
      video_discriminator: {strides: []}
  other_trainer, person:
    pose: {missing: keep, people: all}
  other_trainer, dense_labels:
    segmentation_model: {architecture: null}
  diffusion:
    clips: {storage: video, skip_short: true}
  diffusion, person:
    pose: {skeleton: dwpose}
  diffusion, not given_instances:  # instances have no control video, and no other map needs optical flow
    instances: {backend: null}
    optical_flow: {backend: null}

# What --quick makes of the paper's entries. They keep their source. All else comes from the overlays of `quick` and of
# these tags, and then from these settings. All weights download by themselves, and no library must be built.
quick_entries:
  cityscapes: &quick_street
    tags: [labels]
    source: {max_train: 20, max_test: 2}
    clips: {width: 224, height: 112, frames: 30, max_test_frames: 30, spread: true, max_repeated: null}
    segmentation_model: {architecture: fine, backbone_weights: efficientnet_lite0.ra_in1k, label_every: 1}
    segmentation: {backend: trained, prefer_given: false, keep_given: false}  # as in the paper
    instances: {backend: components, prefer_given: false}
    optical_flow: &quick_flow {backend: opencv_dis}
    train: &quick_train
      generator: {architecture: unet, width: 16}
      augmentation: {add_things: 0}
      vgg_weights: null
      precision: float32
      step_share: 0.4
    evaluate: {metrics: []}
  cityscapes-fast:
    <<: *quick_street
    tags: [labels, stills]
    source: {max_train: 100, max_test: 3}
    clips: {width: 224, height: 112, frames: 6, max_test_frames: 20, spread: true}
    segmentation: {backend: trained}
    instances: {backend: components}
    dataset: {min_frames: 6}
    train: {<<: *quick_train, sequence_frames: 4, video_discriminator: {strides: [1]}}
  apolloscape:
    <<: *quick_street
    source: {max_train: 10, max_test: 2}
    segmentation_model: {architecture: fine, backbone_weights: efficientnet_lite0.ra_in1k, label_every: 10}
  faceforensics: &quick_face
    tags: [face]
    source: {max_train: 20, max_test: 2}
    clips: {width: 160, height: 160, frames: 30, max_test_frames: 30, spread: true}
    optical_flow: *quick_flow
    train: *quick_train
  dance:
    <<: *quick_face
    tags: [person]
    clips: {width: 144, height: 200, crop: [512, 720], frames: 30, max_test_frames: 30, spread: true}

# What `new` says of each setting that differs in a quick entry.
quick_changes:
  segmentation_model.architecture: DeepLabV3 -> a small head on EfficientNet-Lite0
  instances.backend: Mask R-CNN -> connected regions of each class
  optical_flow.backend: FlowNet2 -> OpenCV's DIS
  pose.backend: DensePose and OpenPose -> DETR and MediaPipe
  train.generator.width: the generator -> a U-Net of 16 channels
  train.refiner: the refiner -> none
  train.vgg_weights: VGG19 -> MobileNetV2, for the perceptual loss
  train_image_generator.enabled: pix2pixHD -> the generator itself, for first frames
  evaluate.video_network: I3D -> none, so there is no video FID

# The comments beside the values that `new` derives from the footage, by a pattern of their names.
comments:
  source.frames_per_second: the rate that was found or assumed; null = that of each video
  source.scene_threshold: for finding cuts; null = the footage has none
  source.test_frames: held out at the end of each training sequence
  source.sequences: the split of each sequence, which you can edit
  source.group_by: the part of a path that names a group, such as a speaker
  source.test_groups: held out, also their later sequences
  source.cut_bars: stills, published datasets and pairs without bars are used as they are
  source.skip_fades: stills, published datasets and plain footage are used as they are
  source.single_pass: the footage is long, so it is read only once
  source.footage: the files that are footage
  source.maps: the files of the maps that were found or named
  source.last_frames: these targets are longer than their inputs
  source.offsets: these inputs start this many frames later than their targets
  source.frame_range: the frames that show the person
  source.cut_out: one shot from one place, so the real background is kept
  source.frames: the folder in which the images were found
  source.labels: the folder in which the labels were found
  source.label_suffix: how the names of the label files end
  source.labels_cover: whether all frames have labels, or some
  source.gif_labels: the labels are GIF files
  source.shapes: the labels are outlines in these files
  source.masks: the labels are masks of objects
  source.background: the class of the pixels that no mask or outline covers
  source.palette: the classes of the labels
  source.packing: how the label images store classes and objects
  source.no_instance: the value of the background in the instance images
  source.divide_by_lists: the published lists divide the sequences
  source.stills: the images are no videos, so their motion is simulated
  source.single_images: the download lacks the paper's sequences
  clips.width: from the size of the footage, within the budget or as asked for
  clips.height: from the shape of the footage, or as asked for
  clips.frames: of a training clip, which must fit into a shot
  clips.stride: a training clip for this many frames, which keeps long footage within the budget
  clips.max_test_frames: scored in each test sequence, not in all together
  clips.max_left_out: the share of sequences that may be unusable, a little above what was found
  clips.fit_to_shots: the footage was only sampled, so its shots may be shorter than a clip
  clips.same_orientation: upright and wide videos are not mixed
  clips.storage: video takes a tenth of the space of lossless frames
  clips.filters: they drop clips that are unlike a sample of the footage
  clips.full_size: of the results, from the size of the footage
  clips.reference_every: so that the model's real frames cover the footage
  segmentation*.max_side: labels are predicted at the generator's size, which is faster
  instances.min_pixels: grows with the area of the frames
  extra_maps.*.meaning: what the values of its files are
  extra_maps.*.range: the values of black and white in its files
  extra_maps.*.options.as_shown: the input is ordinary footage
  extra_maps.*.options.clip_stuck: the input has 16 bits, as from a sensor with stuck pixels
  train.generator.grey: the footage has no colour
  train.generator.residual: the input resembles the target
  train.refiner.coarse_side: the shorter side of the generator's frames; null = the input replaces them
  train.refiner.input_scale: from the sizes of input and target
  synthesize.footage_size: inference crops such videos as the clips were cropped
