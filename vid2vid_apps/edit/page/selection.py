"""Selects things by clicks.

SAM 2 is fetched and loaded in the background, and looks at a frame before it is clicked.
"""

from threading import Lock, Thread
from typing import TYPE_CHECKING

from pipeline import params, weights
from pipeline.errors import InputError, one_line
from pipeline.runtime import determinism, gpu_checks
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.page.drawing import Point
from vid2vid_apps.edit.page.footage import CachedFootage
from vid2vid_apps.shared.tracking.mask_track import WEIGHTS

if TYPE_CHECKING:
    from vid2vid_apps.shared.tracking.selector import Selector


class ClickSelection:
    def __init__(self, footage: CachedFootage, machine: params.Machine) -> None:
        self._footage, self._machine = footage, machine
        self._loading = Thread(target=self._load, daemon=True)
        self._starting, self._lock = Lock(), Lock()
        self._selector: tuple[int, Selector] | None = None
        self._wanted = -1
        self.problem = ""

    def start(self) -> None:
        """Starts to load SAM 2, or tries again if that has failed."""
        with self._starting:
            if self.problem and not self._loading.is_alive():
                self._loading, self.problem = Thread(target=self._load, daemon=True), ""
            if self._loading.ident is None:
                self._loading.start()

    def wait(self) -> None:
        self.start()
        self._loading.join()
        if self.problem:
            raise InputError(self.problem)

    @property
    def is_ready(self) -> bool:
        return self._loading.ident is not None and not self._loading.is_alive() and not self.problem

    def stop(self) -> None:
        if self._loading.is_alive() and weights.table()[WEIGHTS].file.is_file():
            self._loading.join()

    def activity(self) -> str | None:
        """Returns what is being done."""
        if not self._loading.is_alive():
            return None
        entry = weights.table()[WEIGHTS]
        return "Loading SAM 2" if entry.file.is_file() else f"Fetching SAM 2, {entry.size}"

    def prepare(self, t: int) -> None:
        """Lets SAM 2 look at frame t, unless another frame has been asked for in the meantime."""
        self._wanted = t
        with self._lock:
            if self._wanted == t:
                self._selector_at(t)

    def mask_after_click(self, t: int, mask: Mask, point: Point) -> Mask:
        """Returns the corrected mask. A click outside the mask adds to it, and one inside takes away."""
        self._wanted = t
        with self._lock:
            return self._selector_at(t).corrected(mask, *point)

    def smaller(self, t: int, mask: Mask, point: Point) -> Mask:
        self._wanted = t
        with self._lock:
            return self._selector_at(t).smaller(mask, *point)

    def _selector_at(self, t: int) -> Selector:
        from vid2vid_apps.shared.tracking.selector import Selector

        if not self._selector or self._selector[0] != t:
            self._selector = t, Selector(self._footage.frame(t), self._machine.device)
        return self._selector[1]

    def _load(self) -> None:
        try:
            weights.path_of(WEIGHTS)
            if self._machine.device == "cuda":
                gpu_checks.require_gpus(1)
            determinism.make_reproducible(self._machine.device, self._machine.threads)
            from vid2vid_apps.shared.tracking import memory_bank  # imports torch, which takes seconds

            memory_bank.load(self._machine.device)
        except Exception as error:  # such as a GPU without free memory
            self.problem = f"things cannot be selected: {error if isinstance(error, InputError) else one_line(error)}"
