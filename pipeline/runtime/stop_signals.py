"""Makes sure that the signals which stop a run are handled, and delays them until a training has saved its state."""

import os
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from types import FrameType

CHANGES_RESULTS = False  # see runtime/fingerprint.py

SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)


@cache
def wake_main_thread_on_signals() -> None:
    """Python runs a handler only in the main thread, which may wait for a stage for hours.

    The system can give a signal to any thread, and often does if two come at once. SIGURG then interrupts that wait.
    """
    received, writer = os.pipe()

    def wake(thread: int) -> None:
        while number := os.read(received, 1):
            if number[0] in SIGNALS:
                signal.pthread_kill(thread, signal.SIGURG)

    os.set_blocking(writer, False)
    signal.signal(signal.SIGURG, lambda *_: None)
    signal.set_wakeup_fd(writer)
    threading.Thread(target=wake, args=[threading.get_ident()], daemon=True).start()


@contextmanager
def delayed_signals() -> Iterator[list[int]]:
    """Lets the training finish its step and save before SIGTERM, Ctrl-C or a closed terminal ends it.

    Within the `with` block, a signal is only added to the list.
    At the end of the block, the first one has its usual effect.
    """
    received: list[int] = []

    def receive(number: int, _frame: FrameType | None) -> None:
        if received and number == signal.SIGINT:
            raise KeyboardInterrupt  # a second Ctrl-C stops at once
        received.append(number)

    handlers = {}
    if threading.current_thread() is threading.main_thread():  # Python allows signal handlers only there
        # Signals that are already ignored stay ignored, such as SIGHUP under nohup.
        handled = [number for number in SIGNALS if signal.getsignal(number) != signal.SIG_IGN]
        handlers = {number: signal.signal(number, receive) for number in handled}
    try:
        yield received
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        if received:
            signal.raise_signal(received[0])
            raise SystemExit(128 + received[0])  # in case the handler returned
