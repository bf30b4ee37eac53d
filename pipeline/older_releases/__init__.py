"""Code that only projects of older releases need. tests/releases/ has a project of each.

keys.py          finds the results of release 0.1.0
conversions.py   finds the raw files that release 0.1.0 read wrongly
projects.py      mends the store of releases up to 0.3.0, and warns of their blurs
dvc_yaml.py      tells which stages an older dvc.yaml lacks
checkpoints.py   adapts the checkpoint of an unfinished training

This folder may import only io/ and what is below it. So what needs more stays with the code that it is a part of, such
as `GivenMap._find_crop` and vid2vid_apps/person/figure/nearest_person.py. Its docstring or comment names the older release.
pipeline/io/weights.py is an earlier name that people's back-ends import.
"""
