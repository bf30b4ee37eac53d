"""Makes `tests` the package of this repository in any working directory.

torch-fidelity installs a package of the same name, which Python would find first.
"""

from pathlib import Path

__path__ = [str(Path(__file__).parents[1])]
