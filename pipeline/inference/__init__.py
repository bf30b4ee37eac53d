"""Step 3: loads a trained model, and generates video frame by frame.

Begin with model.py; the stage `synthesize`, the commands and the ONNX export all share step.py.
"""
