"""A trained model as ONNX files, which run without this project."""
