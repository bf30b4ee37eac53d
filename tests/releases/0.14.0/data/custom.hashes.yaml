captions: {}
clips: {}
dataset: {}
edges: {}
edited_code: {}
evaluate: {}
extra_maps: {}
instances: {}
methods:
  generators/recurrent.py: ac9a8860cf2a6ca0e5225ad8abd24df56b1b95085e9da99cf8f9c41a5597d9b3
optical_flow: {}
pose: {}
quality: {}
quality_page: {}
report:
  generators/recurrent.py: ac9a8860cf2a6ca0e5225ad8abd24df56b1b95085e9da99cf8f9c41a5597d9b3
segmentation: {}
segmentation_model: {}
segmentation_scores: {}
synthesize: {}
tables: {}
train:
  generators/recurrent.py: ac9a8860cf2a6ca0e5225ad8abd24df56b1b95085e9da99cf8f9c41a5597d9b3
train_image_generator:
  generators/recurrent.py: ac9a8860cf2a6ca0e5225ad8abd24df56b1b95085e9da99cf8f9c41a5597d9b3
