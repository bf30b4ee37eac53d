"""A user's project: the folder with params.yaml, dvc.yaml, data/ and reports/.

create.py             makes a project; stage_files.py writes its dvc.yaml
new_from_footage.py   `vid2vid new --task`: adds a data set that suits the footage; raw_data/ looks at the files
new_from_pairs.py     the same for pairs; pair_checks.py compares inputs with their targets
new_dataset.py        `vid2vid new --like`: adds a copy of another data set
edit_params.py        changes params.yaml, and keeps its comments
"""
