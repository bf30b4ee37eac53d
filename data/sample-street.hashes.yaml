clips: {}
dataset: {}
edges: {}
evaluate: {}
extra_maps: {}
instances: {}
methods:
  pretrained/street/generator.safetensors: cad6c5fb69879e6937a257aa19ead5044de9f513b6a201fc9e371cfc66865ae9
optical_flow: {}
pose: {}
quality: {}
quality_page: {}
report:
  pretrained/street/generator.safetensors: cad6c5fb69879e6937a257aa19ead5044de9f513b6a201fc9e371cfc66865ae9
segmentation: {}
segmentation_model: {}
segmentation_scores: {}
synthesize: {}
tables: {}
train:
  pretrained/street/generator.safetensors: cad6c5fb69879e6937a257aa19ead5044de9f513b6a201fc9e371cfc66865ae9
train_image_generator:
  pretrained/street/generator.safetensors: cad6c5fb69879e6937a257aa19ead5044de9f513b6a201fc9e371cfc66865ae9
