"""Keywords in a story work in any letter case, and steps can name nodes that join later."""

from mockdriver.play import play
from tests.play.stories import load_story


def assert_strictly_passes(*story):
    results = play(load_story(*story), strict=True)
    assert [(item.step.line, item.mismatches) for item in results if not item.passed] == []


def test_keywords_work_in_any_letter_case():
    assert_strictly_passes(
        """
        - ADD_FAULT: {rpc: controller/createvolume, calls: First 1, when: After, code: internal}
        - add_fault: {cloud_api: Attach, error: throttled, times: 1}
        - set_quota: {api: DETACH, burst: 5, per_second: 1}
        - create_volume: {name: data, access_mode: single_node_writer}
          expect: {code: Internal}
        - call:
            rpc: CONTROLLERPUBLISHVOLUME
            request:
              volume_id: data
              node_id: i-1
              volume_capability: {block: {}, access_mode: {mode: single_node_writer}}
        - calls:
            rpc: controllerpublishvolume
            service: controller
            request: {volume_capability.access_type: Block}
            exactly: 1
        - calls: {code: running, never: true}
        - unpublish: {node: i-1, volume: data, reason: node_cleanup_succeeded}
        - restart_driver: {state: Lose}
        """
    )


def test_steps_can_name_a_node_that_joins_at_its_first_call():
    assert_strictly_passes(
        """
        - add_fault: {rpc: NodeGetInfo, node_id: kwok-1, times: 1, code: UNAVAILABLE}
        - calls: {node_id: kwok-1, never: true}
        - register: {node: kwok-1}
        - publish: {node: kwok-2, count: 1}
        - stop_instance: {instance: kwok-1}
        """,
        """
        zones: [a, b]
        instance_template: {auto_join: ["kwok-*"]}
        """,
    )


def test_only_the_step_whose_node_never_joins_gets_a_warning():
    story = load_story(
        """
        - calls: {node_id: kwok-1, never: true}
        - calls: {node_id: kwok-01, never: true}
        - call: {rpc: ControllerGetNodeInfo, request: {node_id: kwok-1}}
        """,
        "instance_template: {auto_join: kwok-*}",
    )
    [warning] = (item for result in play(story) for item in result.warnings)
    assert warning.path == story.story[1].path
    assert '"kwok-01" matches auto_join, but never joined' in warning.text
