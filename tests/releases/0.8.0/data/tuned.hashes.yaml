captions:
  backends/brightness.py: f7a93f6e8543b3f19a18ef64e8aa8afdd7fc9f84d734f60f755d2d4a88f491ce
clips: {}
dataset: {}
edges: {}
edited_code: {}
evaluate: {}
extra_maps: {}
instances: {}
methods:
  exported: c23f3fb24758a19d7f0dd5146cbffc3305d1f38db9cf8176ca8b946ca66c1182
optical_flow: {}
pose: {}
quality: {}
quality_page: {}
report:
  exported: c23f3fb24758a19d7f0dd5146cbffc3305d1f38db9cf8176ca8b946ca66c1182
segmentation: {}
segmentation_model: {}
segmentation_scores: {}
synthesize: {}
tables: {}
train:
  exported: c23f3fb24758a19d7f0dd5146cbffc3305d1f38db9cf8176ca8b946ca66c1182
train_image_generator:
  exported: c23f3fb24758a19d7f0dd5146cbffc3305d1f38db9cf8176ca8b946ca66c1182
