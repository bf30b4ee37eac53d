captions: {}
clips: {}
dataset: {}
edges: {}
edited_code: {}
evaluate: {}
extra_maps: {}
instances: {}
methods:
  losses/gradients.py: 770bbbb7cd5f8c0d588eaaab5bb37fa99e325095d1019d0cfce245bb23237541
optical_flow: {}
pose: {}
quality: {}
quality_page: {}
report:
  losses/gradients.py: 770bbbb7cd5f8c0d588eaaab5bb37fa99e325095d1019d0cfce245bb23237541
segmentation: {}
segmentation_model: {}
segmentation_scores: {}
synthesize: {}
tables: {}
train:
  losses/gradients.py: 770bbbb7cd5f8c0d588eaaab5bb37fa99e325095d1019d0cfce245bb23237541
train_image_generator:
  losses/gradients.py: 770bbbb7cd5f8c0d588eaaab5bb37fa99e325095d1019d0cfce245bb23237541
