from contextlib import ExitStack

import pytest

from tests.agent.cluster import Cluster


@pytest.fixture
def cluster(serve, tmp_path):
    with ExitStack() as stack:
        yield Cluster(serve, tmp_path, stack)
