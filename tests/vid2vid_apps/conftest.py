from tests.support.torch_settings import torch_settings  # noqa: F401
