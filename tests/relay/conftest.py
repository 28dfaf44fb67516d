from tests.agent.conftest import cluster

__all__ = ["cluster"]
