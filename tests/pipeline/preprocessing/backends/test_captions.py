"""The backend `transformers` for captions, and the tidying of what any model answers."""

import numpy as np
import pytest
import skimage.data
import torch

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.params.captions import SMOLVLM2
from pipeline.preprocessing import backends, captions
from pipeline.weights import hub
from tests.support.tiny_transformers import TEMPLATE, WORDS, save_tiny_captioner, tiny_tokenizer

SMALLEST = "HuggingFaceTB/SmolVLM2-256M-Video-Instruct@9cda5c165b28c68a52e9bb542d2b89f0f6963709"


@pytest.mark.parametrize(
    ("answer", "caption"),
    [
        (" The video shows a dog.\n\nIt runs. ", "A dog. It runs."),
        ("In this video, we see a dog running.", "A dog running."),
        ("These frames depict a 3.5 m boat! Then it", "A 3.5 m boat!"),
        ('A sign says "Stop." A car waits and...', 'A sign says "Stop."'),
        ("A dog runs. It is fast....", "A dog runs. It is fast."),
        ("A dog runs on grass, wagging its...", "A dog runs on grass."),
        ("A big, brown dog with a...", ""),
        ("A man walks past St. Mary in the rain", "A man walks past St. Mary in the rain"),
        ("A road. It is in the U.S.", "A road. It is in the U.S."),
        ("In the video game, a car drives.", "In the video game, a car drives."),
        ("A dog runs. The video shows a garden.", "A dog runs. A garden."),
        ("dog, grass, sunset", "dog, grass, sunset"),
        ("The video game shows a castle.", "The video game shows a castle."),
        ("一只狗在跑。它很...", "一只狗在跑。"),
    ],
)
def test_an_answer_becomes_whole_sentences_on_one_line(answer, caption):
    assert captions.tidy(answer) == caption


@pytest.mark.slow
@pytest.mark.parametrize(("template", "prompt"), [(TEMPLATE, "a dog"), (None, "<image> a dog")])
def test_another_architecture_answers_as_in_the_pipeline_of_transformers(tmp_path, template, prompt):
    import transformers
    from PIL import Image

    save_tiny_captioner(tmp_path, template)
    rgb = np.random.default_rng(0).integers(0, 255, (3, 20, 30, 3), np.uint8)
    options = {"weights": str(tmp_path), "prompt": prompt, "max_tokens": 6}
    answer = backends.load(params.Captions(backend="transformers", options=options), device="cpu")(rgb)

    images = [Image.fromarray(frame) for frame in (rgb if template else rgb[1:2])]
    pipeline = transformers.pipeline("image-text-to-text", model=str(tmp_path), device="cpu")
    text = "<image> " * len(images) + "a dog"
    (expected,) = pipeline(images=images, text=text, max_new_tokens=6, return_full_text=False)
    assert answer == f"{expected['generated_text'].strip()}..." and len(answer.split()) > 1


@pytest.mark.slow
def test_the_smallest_trained_model_names_a_cat(tmp_path):
    arrays.write(tmp_path / "frames.zip", {}, rgb=skimage.data.chelsea()[None])
    p = params.Captions(backend="transformers", options={"weights": SMALLEST})
    captions.run_clip(tmp_path, p, StageContext(tmp_path))
    caption = (tmp_path / "caption.txt").read_text()
    assert " cat" in caption and caption.endswith(".\n") and not caption.startswith("The video")


@pytest.mark.slow
def test_the_default_model_has_the_size_and_the_licence_in_the_guide():
    model = hub.find(SMOLVLM2)
    assert (round(sum(model.files.values()) / 1e9, 1), model.licence) == (2.0, "apache-2.0")


@pytest.mark.slow
def test_blip_gets_no_prompt_to_repeat(tmp_path):
    import transformers

    words = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "these", "are", "frames", "dog"]
    tokenizer = transformers.BertTokenizer(vocab={word: n for n, word in enumerate(words)})
    transformers.BlipProcessor(transformers.BlipImageProcessor(size=16), tokenizer).save_pretrained(tmp_path)
    sizes = {"hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2}
    text = {"vocab_size": len(words), "bos_token_id": 2, "sep_token_id": 3, **sizes}
    config = transformers.BlipConfig(text_config=text, vision_config={"image_size": 16, "patch_size": 8, **sizes})
    network = transformers.BlipForConditionalGeneration(config)
    network.text_decoder.cls.predictions.bias.data[-1] = 100
    network.save_pretrained(tmp_path)
    p = params.Captions(backend="transformers", options={"weights": str(tmp_path), "max_tokens": 2})
    assert backends.load(p, device="cpu")(np.zeros((1, 20, 30, 3), np.uint8)) == "dog dog..."


def caption_by(folder, **options):
    """Runs the stage on one black frame, with the model in `folder`."""
    arrays.write(folder / "frames.zip", {}, rgb=np.zeros((1, 20, 30, 3), np.uint8))
    p = params.Captions(backend="transformers", options={"weights": str(folder), **options})
    captions.run_clip(folder, p, StageContext(folder))
    return (folder / "caption.txt").read_text().strip()


@pytest.mark.slow
@pytest.mark.parametrize("family", ["Blip2", "InstructBlip", "PaliGemma"])
def test_a_model_without_a_chat_template_gives_its_complete_caption(tmp_path, family):
    import transformers

    tokenizer = tiny_tokenizer([*WORDS, "<s>", "</s>"], bos_token="<s>", eos_token="</s>")
    dog, runs, start, end = tokenizer.convert_tokens_to_ids(["dog", "runs", "<s>", "</s>"])
    images = transformers.BlipImageProcessor(size=16)
    sizes = {"hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2}
    text = {"vocab_size": 8, "bos_token_id": start, "eos_token_id": end, "num_key_value_heads": 2, **sizes}
    config = {
        "text_config": text,
        "vision_config": {"image_size": 16, "patch_size": 8, **sizes},
        "image_token_index": 1,
    }
    if family == "PaliGemma":
        images.image_seq_length = 4
        processor = transformers.PaliGemmaProcessor(images, tokenizer)
        config["projection_dim"] = 16
    else:
        tokenizers = [tokenizer] * (2 if family == "InstructBlip" else 1)
        processor = getattr(transformers, f"{family}Processor")(images, *tokenizers, num_query_tokens=32)
        config["qformer_config"] = sizes
    processor.save_pretrained(tmp_path)
    network_class = getattr(transformers, f"{family}ForConditionalGeneration")
    network_class(network_class.config_class(**config)).save_pretrained(tmp_path)

    answer = iter([dog, runs, end])

    def dictate(module, inputs, logits):
        if isinstance(module, torch.nn.Linear) and module.out_features == text["vocab_size"]:
            logits[..., next(answer)] = 100

    with torch.nn.modules.module.register_module_forward_hook(dictate):
        assert caption_by(tmp_path, max_tokens=4).lower() == "dog runs"


@pytest.mark.slow
@pytest.mark.parametrize("answer", ["<think> a \n ? </think> dog runs", "a </think> dog runs", "dog runs <think> a"])
def test_thinking_is_turned_off_and_removed_from_a_caption(tmp_path, monkeypatch, answer):
    words = [*WORDS, "<think>", "</think>", "\n"]
    save_tiny_captioner(tmp_path, TEMPLATE + "{% if enable_thinking is false %}<think> </think>{% endif %}", words)

    def generate(self, input_ids, **_):
        assert words[input_ids[0, -1]] == "</think>"
        return torch.tensor([[*input_ids[0], *map(words.index, answer.split(" "))]])

    monkeypatch.setattr("transformers.LlavaForConditionalGeneration.generate", generate)
    assert caption_by(tmp_path).lower() == "dog runs"
