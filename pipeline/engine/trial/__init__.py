"""Runs stages on a sample of the footage, to find faults and costs before days are spent. It stores no result.

command.py         `vid2vid run NAME --trial`: all stages up to a target
check_backends.py  `vid2vid check NAME --backends`: only the back-ends, on four frames
trial.py           runs one stage after the other, for both
sample.py          chooses the footage; stored_sample.py chooses clips if that is absent
workload.py        counts the frames of the sample and of the whole run
extrapolation.py   lets workers compute a stage, and scales its costs up
stand_ins.py       replaces the maps of a stage that has failed
advice.py          names the setting to change
"""
