"""SAM 2.1 tiny (Ravi et al. 2024, arXiv:2408.00714), for inference.
Layers have the names that they have in the checkpoint.

model.py is the whole network: start there. The boxes of the paper's figure 3 are image_encoder.py, memory_attention.py,
prompt_encoder.py, mask_decoder.py and memory_encoder.py. They share layers.py and position_encodings.py.

Apart from rounding, it computes the same as Sam2VideoModel of transformers. But it takes images of any size, is faster
on a CPU, and avoids the slow import of transformers. Feature maps have their channels last, and no batch axis.
"""
