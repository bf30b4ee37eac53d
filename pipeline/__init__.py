"""The stages from raw video to an evaluated model, and the engine and commands around them.

Stages exchange files, and run without Prefect and DVC.
"""

import sys

from pipeline.older_releases.module_names import OldNameFinder

sys.meta_path.insert(0, OldNameFinder)
