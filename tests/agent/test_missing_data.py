"""A restart warns if its storage options would show an empty volume, and only then."""

import shutil

import pytest

from mockdriver.mounts import ownership
from mockdriver.runtime import WallRuntime
from mockdriver.state.ownership.agent_registry import AgentRegistry
from mockdriver.state.ownership.ledger import SERVER
from mockdriver.state.ownership.missing_data import describe_missing_data
from tests.agent.real_mounts import bind, local_agent, mounted_file
from tests.mounts.bound_node import private_mount_namespace, write


def store(directory, id, token):
    directory.mkdir(exist_ok=True)
    ownership.acquire(directory / id, id, token)
    (directory / id / "files").mkdir()


@pytest.mark.parametrize(
    ("before", "directory", "has_agents", "expected"),
    [
        ("v", "v", False, None),
        ("v", "v", True, None),
        ("v", "default", False, "default lacks it; restart with the earlier --volumes-dir"),
        ("v", "other", True, "other lacks it; restart with the earlier --volumes-dir"),
        ("v", None, False, "stores no data; restart with --node-mounts bind and the earlier"),
        ("v", None, True, "stores no data; restart with --node-mounts bind and the earlier"),
        ("default", "default", False, None),
        ("default", "v", False, "default has it; restart with that --volumes-dir"),
        ("stateless", "default", False, None),
        ("stateless", None, False, "default has it; restart with --node-mounts bind and that"),
        ("agent", None, True, None),
        ("agent", None, False, "agents last mounted it"),
        ("agent", "v", False, "agents last mounted it"),
        ("agent", "v", True, "agents last mounted it"),
        ("agent recreated", None, False, None),
        ("v agent", None, True, None),
        ("v agent", "v", True, None),
        ("v deleted", "other", False, None),
        ("v emptied", "v", False, "v lacks it"),
        ("v copied", "other", False, None),
        ("legacy", "v", False, None),
        ("", None, False, None),
    ],
)
def test_warning_says_where_the_data_is(tmp_path, before, directory, has_agents, expected):
    registry, ids = AgentRegistry(WallRuntime()), ["unused", "vol"]
    steps = {
        "v": lambda: store(tmp_path / "v", "vol", registry.ledger.claim(SERVER, "vol")),
        "default": lambda: store(tmp_path / "default", "vol", registry.ledger.claim(SERVER, "vol")),
        "stateless": lambda: store(tmp_path / "default", "vol", "token"),
        "agent": lambda: registry.record_mount("vol", "a", had_data=True, published=True),
        "legacy": lambda: registry.adopt_earlier_data(ids, {}),
        "deleted": ids.pop,
        "recreated": lambda: registry.remove("vol"),
        "emptied": lambda: shutil.rmtree(tmp_path / "v/vol"),
        "copied": lambda: shutil.copytree(tmp_path / "v", tmp_path / "other"),
    }
    for step in before.split():
        steps[step]()

    warnings = describe_missing_data(
        registry,
        lambda: ids,
        directory=directory and tmp_path / directory,
        default_directory=tmp_path / "default",
        has_agents=has_agents,
    )

    assert len(warnings) == (expected is not None)
    assert all(text.startswith("'vol' will be empty") and expected in text for text in warnings)


@pytest.mark.mounts
@pytest.mark.slow
def test_server_logs_the_warning_until_its_options_are_right_again(cluster, tmp_path):
    state = "--state", tmp_path / "state.db"

    def log_of_a_restart(*flags):
        assert cluster.server.stop() == 0
        cluster.start(*state, *flags)
        assert cluster.server.stop() == 0
        return cluster.server.log()

    with private_mount_namespace():
        cluster.start(*state)
        node, volume = local_agent(cluster, "a"), cluster.create()
        write(mounted_file(node, volume), "hello")
        node.unmount(volume)

        assert f"{volume!r} will be empty" in log_of_a_restart(*bind(tmp_path / "shared"))
        assert "WARNING" not in log_of_a_restart()
