"""Writes H.264 as camcorders do: each frame is stored as two fields, one after the other.

The pictures are grey and not compressed.
"""

from collections.abc import Iterable

WIDTH, HEIGHT = 48, 64


def stream(values: Iterable[int]) -> bytes:
    """`values`: the brightness of each frame, 16 to 235."""
    frames = ((_field(n, False, value), _field(n, True, value)) for n, value in enumerate(values))
    return b"".join(_START + _SETTINGS + first + _START + second for first, second in frames)


def _number(value: int) -> str:
    """An exponential Golomb code."""
    bits = f"{value + 1:b}"
    return "0" * (len(bits) - 1) + bits


def _unit(header: int, bits: str) -> bytes:
    bits += "1"
    data = int(bits + "0" * (-len(bits) % 8), 2).to_bytes((len(bits) + 7) // 8, "big")
    return b"\0\0\0\1" + bytes([header]) + data  # these pictures have no zeros that would need to be marked


_START = _unit(0x09, "000")
_SIZE = _number(WIDTH // 16 - 1) + _number(HEIGHT // 32 - 1)
_SETTINGS = _unit(0x67, f"{77:08b}{0:08b}{30:08b}" + "".join(map(_number, (0, 0, 2, 1))) + "0" + _SIZE + "00100")
_SETTINGS += _unit(0x68, "11" + "00" + "111" + "000" + "1111" + "00")


def _field(number: int, is_second: bool, value: int) -> bytes:
    """A field of the frame with this number. The first field of each frame is a keyframe."""
    start = "1" + _number(7) + "1" + "0000" + "1" + str(int(is_second))
    bits = start + ("0" if is_second else _number(number % 2) + "00") + "1" + _number(1)
    for _ in range(WIDTH * HEIGHT // 2 // 256):
        bits += _number(25)
        bits += "0" * (-len(bits) % 8) + f"{value:08b}" * 256 + f"{128:08b}" * 128
    return _unit(0x61 if is_second else 0x65, bits)
