import numpy as np
import onnx
import onnxruntime

from pipeline.inference.onnx.graph import join_convolutions

GRAPH = """
<ir_version: 9, opset_import: ["" : 18]>
heads (float[1,1,2,2] x) => (float[1,2,2,2] a, float[1,1,2,2] b, float[1,1,1,1] c)
<float[2,1,1,1] wa = {2, 3}, float[2] ba = {0, 1}, float[1,1,1,1] wb = {5}, float[1] bb = {7}> {
    a = Conv(x, wa, ba)
    b = Conv(x, wb, bb)
    c = Conv<strides = [2, 2]>(x, wb, bb)
}"""


def test_only_convolutions_of_the_same_kind_are_joined(tmp_path):
    path, x = tmp_path / "heads.onnx", np.arange(4, dtype=np.float32).reshape(1, 1, 2, 2)
    onnx.save(onnx.parser.parse_model(GRAPH), path)
    join_convolutions(path)
    assert [node.op_type for node in onnx.load(path).graph.node] == ["Conv", "Split", "Conv"]
    a, b, c = onnxruntime.InferenceSession(path).run(None, {"x": x})
    assert np.array_equal(a, np.concatenate([2 * x, 3 * x + 1], axis=1))
    assert np.array_equal(b, 5 * x + 7)
    assert c.item() == 7
