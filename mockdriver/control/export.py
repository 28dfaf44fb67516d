"""Exports the current state as a loadable scenario file."""

from __future__ import annotations

from typing import Any

import mockdriver
from mockdriver.control.errors import StateNotSayable
from mockdriver.driver.capabilities import ALL, is_on_by_default
from mockdriver.driver.context import DriverConfig
from mockdriver.durations import format_duration
from mockdriver.faults.engine import Snapshot
from mockdriver.faults.fault_model import fault_to_dict
from mockdriver.scenario.cloud_data import cloud_data
from mockdriver.scenario.codec import data_without_defaults
from mockdriver.scenario.document.limits import check_size, check_text
from mockdriver.scenario.document.reader import Document, read_document
from mockdriver.scenario.document.writer import format_yaml
from mockdriver.scenario.driver_model import DriverModel, TopologyKeysModel
from mockdriver.scenario.garbage import collector_paused
from mockdriver.scenario.loader import read_scenario
from mockdriver.scenario.model import LoadedScenario
from mockdriver.scenario.provider_model import provider
from mockdriver.scenario.report import Report
from mockdriver.state.server_state import StateSnapshot
from mockdriver.validation.errors import InvalidInput, ScenarioErrors


@collector_paused()
def export(name: str, snapshot: StateSnapshot, loaded: LoadedScenario, config: DriverConfig) -> str:
    """Return the current state as a scenario file, with comments that list what it omits.

    Raises StateNotSayable if the file would not load, for example because it exceeds a limit.
    """
    try:
        data, comments = _contents(name, snapshot, loaded, config)
        text = format_yaml(data, comments)
        _verify(text, data)
    except InvalidInput as error:
        problems = [str(error)]
    except ScenarioErrors as errors:
        problems = [f"{item.path}: {item.text}" for item in errors.errors]
    else:
        return text
    raise StateNotSayable(f"the current state cannot be exported: {'; '.join(problems)}")


def _verify(text: str, data: dict[str, Any]) -> None:
    """Load the export, and raise InvalidInput or ScenarioErrors if that fails.

    Parsing the `cloud` section again would be slow, and cannot fail: it has a fixed structure, and
    the writer enforces the limits and quotes ambiguous strings. Its data is therefore loaded as it
    is. The other sections are parsed, because a fault can contain arbitrary JSON.
    """
    check_size(size=len(text.encode()))
    check_text(text)
    parsed = read_document(format_yaml(data | {"cloud": {}}), "export").data
    report = Report(text, "export", Document(parsed | {"cloud": data.get("cloud")}))
    if read_scenario(report) is None:
        raise ScenarioErrors(report.errors)


def _contents(
    name: str, snapshot: StateSnapshot, loaded: LoadedScenario, config: DriverConfig
) -> tuple[dict[str, Any], list[str]]:
    """Return the file's data and the comments of its header."""
    omissions: list[str] = []
    cloud = cloud_data(snapshot.cloud, omissions)
    if (template := loaded.instance_template) is not None:
        if template.auto_join:
            removed = tuple(item.id for item in snapshot.cloud.store.tombstones)
            template = template.model_copy(update={"removed": removed})
        cloud["instance_template"] = template.model_dump(mode="json", exclude_defaults=True)
    data = {
        "scenario": name,
        "about": loaded.about,
        "driver": _driver(config, snapshot.cloud.store.region.provider),
        "cloud": cloud,
        "faults": _faults(snapshot.faults, omissions),
    }
    mounted = sum(len(part) for state in snapshot.mounts.values() for part in state)
    if mounted:
        omissions.append(f"volumes staged or published on nodes ({mounted})")
    comments = [
        f"Exported by mockdriver {mockdriver.__version__} from {loaded.name}.",
        "Not exported: attachment numbers, cloud API counters and rate limit tokens,",
        "disk order, the journal, state snapshots and the clock.",
        *(f"Not exported: {omission}." for omission in omissions),
    ]
    return {key: value for key, value in data.items() if value not in ("", {}, [])}, comments


def _driver(config: DriverConfig, provider_name: str) -> dict[str, Any]:
    data = data_without_defaults(config, DriverModel, exclude={"capabilities", "topology_keys"})
    inherited = provider(provider_name).complete_driver(
        DriverModel(provider_capabilities=config.provider_capabilities)
    )
    data["max_volume_id_bytes"] = config.max_volume_id_bytes
    if config.max_volume_id_bytes == inherited.max_volume_id_bytes:
        del data["max_volume_id_bytes"]
    if "node_info_reply" in data:
        data["node_info_reply"] = str(config.node_info_reply)
    if config.topology_keys is not None:
        data["topology_keys"] = data_without_defaults(config.topology_keys, TopologyKeysModel)
    overrides: dict[str, dict[str, bool]] = {}
    for capability in ALL:
        enabled = capability in config.capabilities
        switches = getattr(inherited.capabilities, capability.service)
        if enabled != switches.get(capability.name, is_on_by_default(capability)):
            overrides.setdefault(capability.service, {})[capability.name] = enabled
    if overrides:
        data["capabilities"] = overrides
    return data


def _faults(snapshot: Snapshot, omissions: list[str]) -> list[dict[str, Any]]:
    faults = []
    for state in snapshot.faults:
        data = fault_to_dict(state.fault)
        if state.expires_at is not None:
            data["lifetime"] = format_duration(max(1e-9, state.expires_at - snapshot.taken_at))
        if state.matched or state.acted:
            omissions.append(
                f"the counters of fault {state.fault.name} "
                f"(matched {state.matched}, acted {state.acted})"
            )
        faults.append(data)
    return faults
