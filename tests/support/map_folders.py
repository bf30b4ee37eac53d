"""Reads a folder of `synthesize --maps` without a model."""

from pipeline.commands.synthesize.map_files import MapFolder
from pipeline.maps.converter import MapConverter


def store_maps(folder, out, kind, *, tracked_pixels=2, **options):
    def new_converter(palette, size_for, *, kind, full_size):
        return MapConverter(kind, "the model", palette=palette, size_for=size_for, tracked_pixels=tracked_pixels)

    return MapFolder(folder, out, kind, new_converter, **options).store(out)
