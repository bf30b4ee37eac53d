"""Palettes, which map the ids or colours of a label image to classes. The YAML files here are the built-in ones."""

from pipeline.io.palettes.files import is_built_in, load, save
from pipeline.io.palettes.palette import VOID, Class, Palette, UnknownId

__all__ = ["VOID", "Class", "Palette", "UnknownId", "is_built_in", "load", "save"]
