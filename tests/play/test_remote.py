"""Stories that run against a server in another process, through its control API."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from mockdriver.client import ControlClient, ControlError
from mockdriver.play import StepResult, play
from mockdriver.play.targets import RemoteTarget
from mockdriver.scenario import shipped
from mockdriver.scenario.model import LoadedScenario
from mockdriver.story.load import load
from tests.play.stories import load_story
from tests.serving import ServerHandle, serving


@pytest.fixture(scope="module")
def server() -> Iterator[ServerHandle]:
    """Start a server that has a socket for every node of the loaded scenario."""
    with serving("--node-socket-dir", "nodes") as server:
        yield server


def play_remotely(
    server: ServerHandle, scenario: LoadedScenario, *, keep_state: bool = False
) -> list[StepResult]:
    target = RemoteTarget(f"unix://{server.path}", scenario, keep_state=keep_state)
    return list(play(scenario, target))


def failures(server: ServerHandle, scenario: LoadedScenario, *, keep_state: bool = False) -> object:
    """Play a story and return the line and mismatches of each failed step."""
    results = play_remotely(server, scenario, keep_state=keep_state)
    return [(item.step.line, item.mismatches) for item in results if not item.passed]


@pytest.mark.extended_except("kep-6011-example", "race-attach")
@pytest.mark.slow
@pytest.mark.parametrize("name", shipped.names())
def test_built_in_story_passes_on_a_remote_server(server: ServerHandle, name: str) -> None:
    assert failures(server, load(name)) == []


CLOUD = """
    instance_types: {t: {slots: 4}}
    instances: [{id: i-remote, type: t, attached: [vol-manual], published: 1}]
"""


def test_scenario_is_loaded_before_the_story_starts(server: ServerHandle) -> None:
    story = load_story("- refresh: {node: i-remote}\n  expect: {effective_limit: 3}", CLOUD)

    # Each story replaces all state, including the volumes that the previous story published.
    for _ in range(2):
        assert failures(server, load_story("- publish: {node: i-remote, count: 2}", CLOUD)) == []
    assert failures(server, story) == []


def test_keep_state_preserves_the_server_state(server: ServerHandle) -> None:
    assert failures(server, load_story("- publish: {node: i-remote, count: 1}", CLOUD)) == []

    # This scenario lists only the instance. The CO reads published volumes from the server.
    story = load_story(
        """
        - refresh: {node: i-remote}
          expect: {max_volumes_per_node: 4, published_volumes: 3, effective_limit: 3}
        - publish: {node: i-remote, count: 1}
        - refresh: {node: i-remote}
          expect: {published_volumes: 4, effective_limit: 3}
        """,
        "instances: [{id: i-remote}]",
    )
    assert failures(server, story, keep_state=True) == []


def test_story_advances_the_remote_clock_and_restarts_the_driver(server: ServerHandle) -> None:
    story = load_story(
        """
        - detach: {instance: i-remote, disk: vol-manual, wait: false}
        - advance: 59m
        - refresh: {node: i-remote}
          expect: {published_volumes: 2}
        - restart_driver: {}
        - advance: 1m
        - refresh: {node: i-remote}
          expect: {published_volumes: 1, cloud_calls: {describe_instances: 1}}
        - restart_driver: {state: lose}
        - refresh: {node: i-remote}
          expect: {published_volumes: 2, effective_limit: 3}
        """,
        f"{CLOUD}    transitions: {{detach: after 1h}}",
    )

    assert failures(server, story) == []


def test_background_step_runs_on_a_remote_server(server: ServerHandle) -> None:
    story = load_story(
        """
        - hold: {rpc: ControllerGetNodeInfo, barrier: b}
        - refresh: {node: i-remote, wait: false}
        - calls: {rpc: ControllerGetNodeInfo, code: RUNNING}
          expect: {count: 1}
        - wait_for_calls: {barrier: b}
        - publish: {node: i-remote, count: 1}
        - release: {barrier: b}
        - collect:
          expect: {published_volumes: 3, effective_limit: 3}
        """,
        CLOUD,
    )

    assert failures(server, story) == []


def test_background_call_interrupted_by_a_restart_is_unavailable(
    server: ServerHandle,
) -> None:
    story = load_story(
        """
        - hold: {rpc: ControllerGetNodeInfo, barrier: b}
        - refresh: {node: i-remote, wait: false}
        - restart_driver: {}
        - collect:
          expect: {code: UNAVAILABLE}
        """,
        CLOUD,
    )

    assert failures(server, story) == []


def test_node_without_a_socket_is_reached_through_the_socket_of_another_node() -> None:
    story = load_story(
        """
        - register: {node: i-1}
          expect: {node_id: i-1, effective_limit: 4}
        - register: {node: "knoten-ä %2"}
          expect: {node_id: "knoten-ä %2", effective_limit: null}
        - add_instance: {id: i-3, type: t}
        - node_info: {node: i-3}
          expect: {node_id: i-3, max_volumes_per_node: 4}
        - terminate_instance: {instance: i-3}
        - node_info: {node: i-3}
          expect: {code: NOT_FOUND}
        - calls: {rpc: "Node*", node_id: i-3}
          expect: {count: 2}
        """,
        """
        instance_types: {t: {slots: 4}}
        instances: [{id: i-1, type: t}, {id: "knoten-ä %2"}]
        """,
    )
    with serving() as server:
        assert failures(server, story) == []


def test_node_step_fails_if_the_server_has_no_node_endpoint(tmp_path: Path) -> None:
    story = load_story("- node_info: {node: i-1}\n- refresh: {node: i-1}", "instances: [{id: i-1}]")
    with serving("--role", "controller") as server:
        results = play_remotely(server, story)

    [problem] = results[0].mismatches
    assert problem.endswith("has no node endpoint")
    assert results[1].passed


def test_unreachable_server_raises_control_error(tmp_path: Path) -> None:
    scenario = load_story("- refresh: {node: i-1}")
    target = RemoteTarget(str(tmp_path / "none.sock"), scenario, keep_state=False)

    with pytest.raises(ControlError, match="cannot reach"):
        list(play(scenario, target))


def test_story_clears_existing_faults(server: ServerHandle) -> None:
    with ControlClient(server.path) as control:
        control.faults.add(rpc="ControllerGetNodeInfo", code="INTERNAL")

    assert failures(server, load_story("- refresh: {node: i-remote}", CLOUD)) == []


def test_node_that_is_added_to_an_empty_cloud_is_served(tmp_path: Path) -> None:
    story = load_story("- add_instance: {id: late}\n- register: {node: late}", "zones: [a]")
    (tmp_path / "empty.yaml").write_text(story.text)
    with serving("--scenario", str(tmp_path / "empty.yaml")) as server:
        assert failures(server, story) == []
        assert failures(server, story) == []
