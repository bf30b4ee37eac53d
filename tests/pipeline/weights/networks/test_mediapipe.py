import os

from pipeline.weights.networks.mediapipe import _hide_stderr_lines


def test_only_lines_that_begin_like_this_are_hidden(capfd):
    with _hide_stderr_lines(b"INFO: Created"):
        os.write(2, b"INFO: Created a delegate.\nWARNING: slow\n")
    os.write(2, b"INFO: Created another.\n")
    assert capfd.readouterr().err == "WARNING: slow\nINFO: Created another.\n"
