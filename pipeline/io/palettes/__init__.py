"""A palette says which class each id in a label image stands for.

It is a YAML file: a built-in one in this folder, or one given by its path in params.yaml.

palette.py       the classes `Palette` and `Class`
files.py         loads and saves the YAML files
class_tables.py  reads the names, colours and ids in a table
class_lists.py   makes a palette from the list of classes of a labelling tool
colours.py       chooses colours for new classes
"""

from pipeline.io.palettes.files import is_built_in, load, save
from pipeline.io.palettes.palette import VOID, Class, Palette, UnknownId

__all__ = ["VOID", "Class", "Palette", "UnknownId", "is_built_in", "load", "save"]
