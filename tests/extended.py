"""Chooses the tests that `make test-extended` runs instead of `make test`.

The two targets select `extended` and `not extended`, so each test belongs to exactly one of them.
A test gets that marker from the table below, from its seed (see tests/seeds.py), or directly.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

import pytest

from tests.seeds import ExtendedSeed

NONE = ()

KEPT: dict[str, dict[str, int | tuple[str, ...]]] = {
    "agent/test_ownership.py": {
        "test_mounted_data_survives_a_reboot": 2,
        "test_shared_image_is_freed": 2,
        "test_deleted_disk_blocks_a_reset": NONE,
    },
    "agent/test_recovery.py": {
        "test_one_node_cannot_occupy": NONE,
        "test_agent_detects_an_unresponsive": NONE,
    },
    "checks/test_co_rule_properties.py": {"test_deliberate_co_rule": 6},
    "cloud/test_planted_bugs.py": {"test_state_machine_detects": 4},
    "co/test_kep_workloads.py": {
        "test_explore_finds_the_planted": 8,
        "test_correct_co_passes_all": NONE,
    },
    "compat/test_volume_directories.py": {
        "test_volume_of_an_earlier_release": ("-server", "cef37169-agent", "6f0ac37b-agent"),
    },
    "conformance/test_against_mockdriver.py": {
        "test_conformance_deletes_its_volumes_after_a_signal": 6,
        "test_conformance_deletes_its_volumes_after_a_timeout": 4,
        "test_conformance_deletes_its_volumes_after_one_fault": 10,
    },
    "conformance/test_checks.py": {"test_hanging_call_times_out": ("ControllerGetNodeInfo",)},
    "conformance/test_driver_variants.py": {
        "test_list_that_lags": 4,
        "test_unknown_node_is_checked": 4,
        "test_driver_may_throttle_any_one_call": 10,
    },
    "control/test_cloud_features.py": {"test_provider_and_cloud_settings_survive": 2},
    "control/test_hostile_requests.py": {"test_hostile_field_values": 4},
    "control/test_large_scenarios.py": {"test_an_export_larger": NONE},
    "control/test_limits.py": {"test_every_response_fits": 4},
    "control/test_name_warnings.py": {"test_maximum_call_count_assertion_fails_with_a_seq": 2},
    "control/test_new_field.py": {"test_new_resource_field": NONE},
    "control/test_persistence.py": {"test_damaged_state_file_yields": NONE},
    "dashboard/test_browser.py": {
        "test_attach_error_is_shown": NONE,
        "test_call_list_keeps_up_with_a_burst": NONE,
        "test_calls_can_be_filtered": NONE,
        "test_calls_made_before_page_load": NONE,
        "test_dashboard_is_usable_with_only_a_keyboard": NONE,
        "test_dashboard_reconnects": NONE,
        "test_failed_call_shows": NONE,
        "test_faults_show_counters": NONE,
        "test_instance_dialog_adds_and_removes": NONE,
        "test_instances_with_unusual_slot_limits": NONE,
        "test_large_cloud": NONE,
        "test_late_response": NONE,
        "test_login_persists": NONE,
        "test_narrow_viewport": NONE,
        "test_publish_progress": NONE,
        "test_theme_follows": NONE,
    },
    "dashboard/test_diagnosis.py": {"test_old_failure_is_traced": NONE},
    "driver/test_planted_bugs.py": {
        "test_state_machine_detects": ("limit of zero", "never released", "report its group"),
    },
    "explore/test_conformance_cleanup.py": {
        "test_conformance_check_prints": NONE,
        "test_conformance_check_leaks_nothing": NONE,
    },
    "explore/test_fixtures.py": {
        "test_command_that_calls_csi_endpoint": NONE,
        "test_each_of_several_tests": NONE,
        "test_each_selected_rpc": NONE,
        "test_error_says_why": ("kills",),
        "test_parallel_tests": NONE,
        "test_test_that_cannot_be_explored": NONE,
    },
    "explore/test_explore.py": {
        "test_exploration_that_cannot_start": 9,
        "test_explore_reports_no_findings": NONE,
        "test_interrupting_explore": 2,
        "test_junit_report_shows_a_hang": NONE,
        "test_leaked_volume_whose_id": 3,
        "test_orchestrator_that_retries_through_an_outage": NONE,
        "test_planted_bug_is_found": ("new-name-on-retry",),
    },
    "explore/test_thorough.py": {
        "test_correct_orchestrator_has_no_finding": NONE,
        "test_planted_bug_is_found": 4,
    },
    "go/test_banner.py": {"test_csi_sanity_commands_pass": 2},
    "go/test_cache.py": {"test_cached_result_is_discarded": NONE},
    "go/test_control_api.py": {"test_every_service_is_described": 3},
    "go/test_csi_sanity.py": {
        "test_csi_sanity_passes_repeatedly": NONE,
        "test_csi_sanity_passes_when_capabilities": ("VOLUME_ACCESSIBILITY_CONSTRAINTS",),
        "test_csi_sanity_passes_with_byte_granular": ("100MiB-bind",),
    },
    "go/test_explore.py": {
        "test_explore_handles_several": NONE,
        "test_explored_tests_pass_staticcheck": NONE,
    },
    "go/test_fixture_behavior.py": {"test_fixture_behaves_as": NONE},
    "go/test_module.py": {
        "test_killed_test_binary": NONE,
        "test_module_passes_staticcheck": NONE,
        "test_module_works_with_its_lowest": NONE,
    },
    "go/test_module_install.py": {"test_new_module_pins_a_commit": NONE},
    "mounts/test_hostile_paths.py": {"test_node_rpcs_other_than_publish": NONE},
    "mounts/test_restarts.py": {"test_driver_recovers_from_a_kill_at_any_step": NONE},
    "packaging/test_distributions.py": {"test_pip_builds_the_same_wheel": NONE},
    # These tests download packages into new environments.
    "packaging/test_environment.py": {
        "test_changed_proto": NONE,
        "test_repeated_venv_setup": NONE,
        "test_venv_setup": NONE,
    },
    "packaging/test_lowest_versions.py": {
        "test_oldest_supported_protoc": NONE,
        "test_package_installs_from_a_git_url": NONE,
        "test_user_tests_pass": NONE,
    },
    "packaging/test_pinning.py": {"test_": NONE},
    "packaging/test_pytest_plugin.py": {"test_fixtures_work_in_a_user_project": NONE},
    "play/test_clock.py": {"test_more_concurrent_calls": NONE},
    "play/test_planted_bugs.py": {"test_stories_detect": 5},
    "play/test_remote.py": {"test_built_in_story_passes": ("kep-6011-example", "race-attach")},
    "scenario/test_build.py": {"test_cloud_at_the_resource_limit": NONE},
    "scenario/test_cloud_data.py": {"test_similar_instances_are_merged": NONE},
    "scenario/test_multiplication.py": {"test_count_does_not_multiply": 3},
    "server/test_concurrent_calls.py": {"test_5000_concurrent": NONE},
    "server/test_faults.py": {"test_stalled_log_reader": 2},
    "server/test_hostile_fields.py": {
        "test_hostile_map_entry": 5,
        "test_hostile_string_field": 5,
        "test_oversized_field": 5,
    },
    "server/test_real_mounts.py": {"test_volume_data_survives_a_killed": ("ext4",)},
    "server/test_state.py": {"test_acknowledged_changes_survive_20_kills": NONE},
    "sidecar/test_proxy.py": {"test_burst_of_requests": NONE},
    "soak/test_soak.py": {"test_responses_match_server_state": NONE},
    "testing/test_csi_collision.py": {"test_users_own_csi_stubs": 4},
    "testing/test_process.py": {"test_scenario_can_be_a_name": 3},
}
"""The cases that stay in `make test`, by file and by the start of the test's name.

A number N keeps every Nth case. A tuple keeps the cases whose names contain one of its strings.
"""


def mark_extended(items: Iterable[pytest.Item]) -> None:
    """Add the `extended` marker to the later seeds, and to the cases that `KEPT` omits."""
    earlier_cases = Counter[str]()
    for item in items:
        test = item.nodeid.partition("[")[0]
        if _has_extended_seed(item) or not _is_kept(item, earlier_cases[test]):
            item.add_marker(pytest.mark.extended)
        earlier_cases[test] += 1


def _has_extended_seed(item: pytest.Item) -> bool:
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return any(isinstance(value, ExtendedSeed) for value in parameters.values())


def _is_kept(item: pytest.Item, position: int) -> bool:
    file = item.nodeid.removeprefix("tests/").partition("::")[0]
    for start, kept in KEPT.get(file, {}).items():
        if item.name.startswith(start):
            if isinstance(kept, int):
                return position % kept == 0
            return any(part in item.name for part in kept)
    return True
