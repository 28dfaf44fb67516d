"""Loads and validates a scenario, except for its story."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress

from mockdriver.cloud import Cloud
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.matching import compile_fault
from mockdriver.faults.node_references import node_references
from mockdriver.faults.unmatchable import unmatchable
from mockdriver.faults.unused_keys import unused_keys
from mockdriver.message_text import quoted
from mockdriver.scenario.build import build_from_plan
from mockdriver.scenario.cloud_model import CloudModel
from mockdriver.scenario.document.source import read_text
from mockdriver.scenario.driver_model import name_warnings
from mockdriver.scenario.flags import NO_FLAGS, Flags, with_attach_limit
from mockdriver.scenario.garbage import collector_paused
from mockdriver.scenario.joining import AutoJoin, check_template
from mockdriver.scenario.locations import located
from mockdriver.scenario.model import LoadedScenario, ScenarioModel
from mockdriver.scenario.plans import CloudPlan, plan_cloud
from mockdriver.scenario.report import Report
from mockdriver.scenario.shipped import resolve
from mockdriver.scenario.unused_settings import check_settings, check_untyped_instances
from mockdriver.validation.errors import InvalidInput, Problem, ScenarioErrors


def load(file_or_name: str, flags: Flags = NO_FLAGS) -> LoadedScenario:
    """Load a file, a built-in scenario, or standard input for `-`. Raises ScenarioErrors."""
    return loads(*read_source(file_or_name), flags)


@collector_paused()
def loads(text: str, file: str = "scenario", flags: Flags = NO_FLAGS) -> LoadedScenario:
    """Load a scenario from text. Raises ScenarioErrors."""
    report = Report(text, file)
    scenario = read_scenario(report, flags)
    if scenario is None:
        raise ScenarioErrors(report.errors)
    return scenario


def read_source(file_or_name: str) -> tuple[str, str]:
    """Return a scenario's text and the file name to show in messages. Raises ScenarioErrors."""
    path, name = resolve(file_or_name)
    return read_text(path, name), name


def read_scenario(
    report: Report, flags: Flags = NO_FLAGS, *, lint: bool = False
) -> LoadedScenario | None:
    """Validate the report's document. Add its errors and return None if it is invalid.

    The phases run from the cheapest to the most expensive: keys and values, faults, the size of the
    cloud, and building the cloud. The later phases run only if all keys and values are valid.
    As always, the report raises ScenarioErrors once it is full.

    `lint` adds the notices that would be too noisy in every test that uses the scenario.
    """
    if not report.document.data:  # This is more likely a failed template than a scenario.
        report.add(("scenario",), "this key is required if the file has no other")
        return None
    model = report.validate(ScenarioModel, report.document.data, ())
    if model is None:
        return None
    _check_faults(report, model.faults)
    if flags.attach_limit is not None:
        with report.catching(("cloud",)):
            limited = with_attach_limit(model.cloud, flags.attach_limit)
            model = model.model_copy(update={"cloud": limited})
    built = _build_checked(_located_if_valid(model.cloud, report), report)
    if built is None:
        return None
    plan, cloud = built
    report.nodes = dict.fromkeys(instance.id for instance in cloud.core.store.instances)
    joining = AutoJoin(cloud, model.cloud.instance_template)
    report.may_join, report.join_hint = joining.may_join, joining.hint
    name_warnings(report, model.driver, cloud)
    check_settings(report, model, plan, cloud.core.store, flags)
    if lint:
        check_untyped_instances(report, model.cloud)
    return LoadedScenario(
        file=report.file,
        text=report.text,
        name=model.scenario,
        about=model.about,
        driver=model.driver,
        instances=tuple(report.nodes),
        start=cloud.snapshot(),
        faults=model.faults,
        warnings=report.warnings(),
        instance_template=model.cloud.instance_template,
        notices=report.notices(),
        flags=flags,
    )


def _located_if_valid(model: CloudModel, report: Report) -> CloudModel:
    """Apply the locations that names imply, unless the rest of the file contradicts them.

    If the file is invalid either way, its errors are those of the located cloud.
    """

    def is_valid(cloud: CloudModel) -> bool:
        with suppress(ScenarioErrors):
            return bool(_build_checked(cloud, Report(report.text, report.file, report.document)))
        return False

    # Up to 0.6.0, an export omitted the default zone even beside a disk whose ID names another.
    is_earlier_export = re.search(r"# Exported by mockdriver 0\.[0-6]\.", report.text)
    candidate = located(model, instances_follow_disks=not is_earlier_export)
    return candidate if candidate is model or is_valid(candidate) or not is_valid(model) else model


def _build_checked(model: CloudModel, report: Report) -> tuple[CloudPlan, Cloud] | None:
    """Return the cloud and its plan, or None if the report has errors."""
    try:
        plan = plan_cloud(model)
    except InvalidInput as error:
        report.add_all(("cloud",), error.problems)
        return None
    for api, quota in plan.model.api.items():
        report.add_messages(("cloud", "api", api), quota.ignored_keys(api))
    cloud = build_from_plan(plan, report)
    if not report.errors and plan.model.instance_template is not None:
        check_template(plan.model.instance_template, cloud, report)
    return None if report.errors else (plan, cloud)


def _check_faults(report: Report, faults: Sequence[FaultModel]) -> None:
    names = set[str]()
    problems: dict[str, list[Problem]] = {}  # A fault repeated by a YAML alias is compiled once.
    for index, fault in enumerate(faults):
        if (key := repr(fault)) not in problems:
            problems[key] = compile_fault(fault)[1]
            for warning in () if problems[key] else unmatchable(fault):
                report.warn(("faults", index, *warning.path), warning.text)
        report.add_all(("faults", index), problems[key])
        if not report.errors:
            report.add_messages(("faults", index), unused_keys(fault, faults[:index]))
        report.node_references += node_references(fault, "faults", index)
        if fault.name is not None and fault.name in names:
            text = f"another fault is already named {quoted(fault.name)}"
            report.add(("faults", index, "name"), text)
        names.add(fault.name or "")
