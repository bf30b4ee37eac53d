import pytest

from tests.support.tiny_trainings import Folder


@pytest.fixture(scope="session")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Folder:
    """Clips with labels. Each training needs its own name."""
    return Folder(tmp_path_factory.mktemp("training"))
