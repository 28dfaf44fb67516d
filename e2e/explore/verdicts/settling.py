"""End a run: `python -m e2e.explore.verdicts.settling NAMESPACE`.

`mockdriver explore` runs this after it has removed the fault. It waits until the cluster is quiet,
and reports what the driver cannot see: objects that outlive the workload, and components that
exited. It also removes what is stuck, so that the next run does not get this run's retries.
"""

from __future__ import annotations

import argparse
import time
from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime

import psutil

from cluster.api import ApiError
from cluster.objects.kinds import (
    GROUP_CONTENT,
    GROUP_SNAPSHOT,
    KINDS,
    NODE,
    SNAPSHOT,
    SNAPSHOT_CONTENT,
    VOLUME,
    Json,
)
from cluster.objects.volumes import is_retained
from cluster.users import NODE_INFO_SIDECAR
from cluster.waiting import WaitTimeout, wait_until
from e2e.explore.families import api_faults, startup_faults
from e2e.explore.run import api_proxy, attempts, components, evidence, facts, foreign_metadata
from e2e.explore.run.current_run import CurrentRun, current_run, has_registered
from e2e.explore.run.patience import slowdown
from e2e.explore.run.run_record import has_bare_nodes, report_problem, run_record, sidecar_names
from e2e.explore.verdicts import retries, sidecar_checks
from e2e.explore.workloads import other_driver

_RETRY_SECONDS = 3.0
"""How long to wait for the retry of a failed call. The sidecars back off for at most 2 s."""


def settle(run: CurrentRun) -> None:
    """Wait for the run's cleanup, report its problems, and save its evidence."""
    evidence.save_versions()
    during_fault = api_faults.end(run)
    startup_faults.end(run)
    is_clean = _wait_for_cleanup(run)
    time.sleep(sidecar_checks.DETECTOR_SECONDS)
    afterward = api_proxy.observed()
    requests = Counter[str](during_fault["requests"]) + Counter(afterward["requests"])
    attempts.record(run, requests, Counter(during_fault["errors"]) + Counter(afterward["errors"]))
    foreign_metadata.report_losses(during_fault["losses"] | afterward["losses"])
    is_spinning = _report_spinning(run, requests)
    for subject, description in dict(retries.changed_retries(run.calls())).items():
        report_problem(f"mismatch/{subject}", description)
    _report_foreign_call(run)
    facts.finish(run, requests)
    stuck = [] if is_clean else run.objects()
    for item in stuck:
        report_problem(f"stuck/{item['kind']}", _describe(item))
    evidence.save_objects("stuck-objects", stuck)
    evidence.save_events("events", run, stuck)
    with run_record() as record:
        # A sidecar notices a lost connection only at its next call, which may be in the next run.
        needs_restart = record.needs_restart or bool(record.disconnected)
    if needs_restart or is_spinning or not is_clean:
        _discard_pending_work(run)
    for instance in run.nodes:
        _restore_node(run, instance)
    _report_from_logs()


def _report_spinning(run: CurrentRun, requests: Mapping[str, int]) -> bool:
    """Report the sidecars that spin, and return whether there are any."""
    logs = {
        path.stem: log for path, log in evidence.run_logs().items() if path.stem in sidecar_names()
    }
    duration = datetime.now(UTC) - datetime.fromisoformat(f"{run.started}Z")
    found = dict(sidecar_checks.repetitions(logs, requests, run.calls(), duration.total_seconds()))
    for name, process in components.sidecars().items():
        if name not in found and sidecar_checks.never_pauses(process):
            found[name] = "it keeps using the CPU, although it has no work"
    for name, description in found.items():
        report_problem(f"spinning/{name}", description)
    return bool(found)


def _report_foreign_call(run: CurrentRun) -> None:
    """Report only the first call for another driver, because the number of retries varies."""
    with run_record() as record:
        calls = run.all_calls() if record.foreign_ids else []
    if description := next(other_driver.foreign_calls(calls, record.foreign_ids), None):
        report_problem("mismatch/other-driver", description)


def _wait_for_cleanup(run: CurrentRun) -> bool:
    """Return whether the driver's resources went away, and then the run's objects."""
    remaining: list[Hashable] = []

    def is_clean() -> bool:
        response = run.control.journal.ExpectNoLeaks(after=run.after, timeout="0s")
        remaining[:] = [leak.description for leak in response.leaks] or run.object_states()
        if remaining:
            _delete_retained(run)
        return not remaining and all(call.code != "RUNNING" for call in run.calls())

    def wait() -> None:
        run.patience.wait_until(is_clean, "cleanup", lambda: [frozenset(remaining)])

    with suppress(WaitTimeout):
        wait()
        latest = {call.rpc: call for call in run.calls()}
        if any(call.code != "OK" for call in latest.values()):
            time.sleep(_RETRY_SECONDS * slowdown())  # A retry could still create something.
            wait()
        return True
    return False


def _delete_retained(run: CurrentRun) -> None:
    """Delete what the policy Retain has kept, as an administrator would."""
    try:
        for volume in run.objects_of(VOLUME):
            if is_retained(volume) and volume["status"]["phase"] == "Released":
                spec = {"persistentVolumeReclaimPolicy": "Delete"}
                run.api.patch(VOLUME, volume["metadata"]["name"], {"spec": spec})
        for kind, user in ((SNAPSHOT_CONTENT, SNAPSHOT), (GROUP_CONTENT, GROUP_SNAPSHOT)):
            for content in filter(is_retained, run.objects_of(kind)):
                if not run.objects_of(user):
                    name = content["metadata"]["name"]
                    run.api.patch(kind, name, {"spec": {"deletionPolicy": "Delete"}})
                    run.api.delete(kind, name)
    except ApiError as error:
        if error.code != 404:
            raise


def _describe(item: Json) -> str:
    metadata = item["metadata"]
    name = f"{item['kind']} {metadata['name']}"
    if "deletionTimestamp" not in metadata:
        return f"{name} was not deleted"
    finalizers = ", ".join(metadata.get("finalizers", ["none"]))
    return f"{name} is still Terminating (finalizers: {finalizers})"


def _discard_pending_work(run: CurrentRun) -> None:
    """Force-delete the run's objects, and restart the sidecars to empty their work queues.

    The sidecars are suspended meanwhile, so that they do not clean up the leaks after all.
    """
    sidecars = components.restarted_sidecars()
    sidecars.pop(NODE_INFO_SIDECAR, None)
    # If an earlier crash passed for one of these kills, the next run would get the kill's exit.
    expected = _logged_exits() + Counter(sidecars.keys())
    for process in sidecars.values():
        with suppress(psutil.NoSuchProcess):
            process.suspend()
    try:
        wait_until(lambda: not _force_delete(run, run.objects()), "the stuck objects are gone")
    finally:
        with run_record() as record:
            for name, process in sidecars.items():
                components.kill(name, process, record)
    wait_until(lambda: expected <= _logged_exits(), "the killed sidecars have exited")


def _logged_exits() -> Counter[str]:
    return Counter(exit.name for exit in components.exits(evidence.run_logs()))


def _force_delete(run: CurrentRun, objects: Sequence[Json]) -> Sequence[Json]:
    for item in objects:
        run.api.delete(KINDS[item["kind"]], item["metadata"]["name"], run.namespace, force=True)
    return objects


def _restore_node(run: CurrentRun, instance: str) -> None:
    """Wait until the driver is registered on a node. If it never is, restart the kubelet.

    A kubelet also needs a restart to recreate a Node that an action has deleted. If the node
    is waiting for a lookup, the sidecars restart too, because the attacher may have given up.
    """
    node = run.nodes[instance]
    if has_bare_nodes():
        if run.registration(node) is None:
            run.register_bare_node(instance)
        return
    with run_record() as record:
        removed_after = record.unregistered.get(instance)
        if run.api.find(NODE, node) is None:
            components.kill_kubelet(instance, record)

    def is_registered() -> bool:
        # Until the kubelet notices that the plugin was removed, the CSINode has the old entry.
        if removed_after and not has_registered(run.all_calls(), instance, removed_after):
            return False
        return run.registration(node) is not None

    description = f"{node} has the driver"
    try:
        run.patience.wait_until(is_registered, description)
    except WaitTimeout as error:
        report_problem("stuck/CSINode", str(error))
        sidecars = components.restarted_sidecars() if run.is_pending(node) else {}
        with run_record() as record:
            for name, process in sidecars.items():
                components.kill(name, process, record)
            components.kill_kubelet(instance, record)
        wait_until(is_registered, description)


def _report_from_logs() -> None:
    """Save the run's logs, and report the exits, modified caches and data races in them."""
    with run_record() as record:
        killed = Counter(record.killed)
    wait_until(lambda: killed <= _logged_exits(), "the killed components have exited")
    logs = evidence.run_logs()
    evidence.save_logs(logs)
    mutated = sidecar_checks.mutated_caches(logs)
    for name, kind in mutated.items():
        report_problem(
            f"mutated-cache/{name}/{kind}", f"{name} modified a cached {kind}; see its log"
        )
    # The number of exits in a crash loop depends on timing, so report each component once.
    for name, code in dict(components.unexpected(components.exits(logs), record)).items():
        if name not in mutated:
            report_problem(f"exited/{name}", f"{name} exited with {code}, and was restarted")
    for name in sorted(components.with_data_races(logs)):
        report_problem(f"data-race/{name}", f"the log of {name} has a report of the race detector")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("namespace")
    with current_run(parser.parse_args().namespace) as run:
        settle(run)


if __name__ == "__main__":
    main()
