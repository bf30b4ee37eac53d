"""The table of the kinds of generator."""

from pipeline.params import entry_checks, generator_kinds
from pipeline.params.file import load
from tests.conftest import REPOSITORY


def test_the_kinds_refuse_exactly_the_optional_features():
    kinds = [kind for kind in vars(generator_kinds).values() if isinstance(kind, generator_kinds.GeneratorKind)]
    features = entry_checks.optional_features(load(REPOSITORY / "params.yaml").entry("smoke"))
    assert {feature for kind in kinds for feature in kind.unsupported} == features.keys()
