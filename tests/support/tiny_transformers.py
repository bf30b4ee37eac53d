"""Tiny captioning and depth models with random weights."""

import torch

WORDS = ["?", "<image>", "a", "dog", "runs", "far."]
TEMPLATE = "{% for part in messages[0].content %}{{ part.text or '<image>' }} {% endfor %}"


def tiny_tokenizer(vocabulary=WORDS, **tokens):
    import transformers
    from tokenizers import Tokenizer, models, pre_tokenizers

    words = Tokenizer(models.WordLevel({word: n for n, word in enumerate(vocabulary)}, unk_token="?"))
    words.pre_tokenizer = pre_tokenizers.WhitespaceSplit()
    return transformers.PreTrainedTokenizerFast(tokenizer_object=words, extra_special_tokens=["<image>"], **tokens)


def save_tiny_captioner(folder, chat_template=TEMPLATE, vocabulary=WORDS):
    """Saves a LLaVA with random weights."""
    import transformers

    tokenizer = tiny_tokenizer(vocabulary)
    images = transformers.CLIPImageProcessor(size={"shortest_edge": 16}, crop_size=16)
    options = {"patch_size": 8, "vision_feature_select_strategy": "default", "num_additional_image_tokens": 1}
    transformers.LlavaProcessor(images, tokenizer, chat_template=chat_template, **options).save_pretrained(folder)
    sizes = {"hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2}
    config = transformers.LlavaConfig(
        vision_config=transformers.CLIPVisionConfig(image_size=16, patch_size=8, **sizes),
        text_config=transformers.LlamaConfig(
            vocab_size=len(vocabulary), eos_token_id=None, initializer_range=1.0, **sizes
        ),
        image_token_index=1,
    )
    torch.manual_seed(0)
    transformers.LlavaForConditionalGeneration(config).save_pretrained(folder)


def save_tiny_model(folder, **processing):
    """Depth Anything with random weights."""
    import transformers

    torch.manual_seed(0)
    layers = {"num_hidden_layers": 4, "out_indices": [1, 2, 3, 4], "reshape_hidden_states": False}
    backbone = transformers.Dinov2Config(hidden_size=16, num_attention_heads=2, image_size=56, **layers)
    sizes = {"reassemble_hidden_size": 16, "neck_hidden_sizes": [8] * 4, "fusion_hidden_size": 8, "head_hidden_size": 8}
    config = transformers.DepthAnythingConfig(backbone_config=backbone, initializer_range=0.2, **sizes)
    model = transformers.DepthAnythingForDepthEstimation(config)
    model.head.conv3.weight.data.abs_()  # a ReLU follows
    model.save_pretrained(folder)
    size = {"height": 56, "width": 56}
    transformers.DPTImageProcessor(
        size=size, keep_aspect_ratio=True, ensure_multiple_of=14, **processing
    ).save_pretrained(folder)
    return str(folder)
