"""DVC's command line, which here parses each dvc.yaml and its lock file once, instead of twice for each target."""

import runpy
from functools import cache

from dvc import dvcfile

if __name__ == "__main__":
    dvcfile.load_file = cache(dvcfile.load_file)
    runpy.run_module("dvc", run_name="__main__")
