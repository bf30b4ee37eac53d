from pathlib import Path

from pipeline.engine.run_log import RunLog
from pipeline.runtime import log


def test_the_summary_lists_the_first_different_warnings_of_all_stages(project):
    for warnings in ("aab", "bcdefg"):  # the stages of DVC share a log
        run_log = RunLog(Path("run.log"), header=list)
        with run_log.recording():
            run_log.begin()
            for warning in warnings:
                log.warn(f"warning: {warning}\ndetails")
    assert run_log.summary() == "Warnings:\n  a\n  b\n  c\n  d\n  e\n  and 2 more\n9 warnings. The log is run.log"
