"""Loads and validates a scenario, except for its story."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from mockdriver.cloud import Cloud
from mockdriver.cloud.store import Store
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.matching import compile_fault
from mockdriver.faults.node_references import node_references
from mockdriver.message_text import quoted
from mockdriver.scenario.build import build_from_plan
from mockdriver.scenario.cloud_model import CloudModel
from mockdriver.scenario.document.source import read_text
from mockdriver.scenario.driver_model import name_warnings
from mockdriver.scenario.garbage import collector_paused
from mockdriver.scenario.joining import check_template
from mockdriver.scenario.model import LoadedScenario, ScenarioModel
from mockdriver.scenario.plans import (
    NUMBER_PLACEHOLDER,
    CloudPlan,
    InstancePlan,
    plan_cloud,
    resource_count,
)
from mockdriver.scenario.report import Report
from mockdriver.scenario.sample import sample_instances
from mockdriver.scenario.shipped import resolve
from mockdriver.validation.errors import InvalidInput, Problem, ScenarioErrors
from mockdriver.validation.models import validate
from mockdriver.validation.repeats import Repeats

_LARGE_CLOUD = 10_000
"""A cloud with more resources than this is slow to build, so it is built only if cheaper checks
find no error."""

_MANY_REPEATS = 500
"""Faults are slow to compile if YAML aliases repeat more than this many of their fields. They are
then checked without the repeats first, and in full after everything else."""

CheckStory = Callable[[Report, Store | None], object]
"""Adds the story's errors to a report. It checks names against the store, if there is one."""


def load(file_or_name: str) -> LoadedScenario:
    """Load a file, a built-in scenario, or standard input for `-`. Raises ScenarioErrors."""
    return loads(*read_source(file_or_name))


@collector_paused()
def loads(text: str, file: str = "scenario") -> LoadedScenario:
    """Load a scenario from text. Raises ScenarioErrors."""
    report = Report(text, file)
    scenario = read_scenario(report)
    if scenario is None:
        raise ScenarioErrors(report.errors)
    return scenario


def read_source(file_or_name: str) -> tuple[str, str]:
    """Return a scenario's text and the file name to show in messages. Raises ScenarioErrors."""
    path, name = resolve(file_or_name)
    return read_text(path, name), name


def read_scenario(
    report: Report, check_story: CheckStory = lambda report, store: None
) -> LoadedScenario | None:
    """Validate the report's document. Add its errors and return None if it is invalid.

    Cross-references are checked only once all keys and values are valid.

    Before building a large cloud, this checks a sample of it and calls `check_story`. If the report
    then has any errors, this raises ScenarioErrors.
    """
    model = report.validate(ScenarioModel, report.document.data, ())
    if model is None:
        return None
    repeats = Repeats()
    short_faults = repeats.shortened(report.document.section("faults"))
    has_slow_faults = repeats.dropped > _MANY_REPEATS
    if has_slow_faults:
        _check_faults(report.for_trial(), validate(tuple[FaultModel, ...], short_faults))
    else:
        _check_faults(report, model.faults)
    cloud = _build_checked(model.cloud, report, check_story)
    if cloud is None:
        return None
    report.nodes = dict.fromkeys(instance.id for instance in cloud.core.store.instances)
    if has_slow_faults:
        check_story(report.for_trial(), cloud.core.store)
        if not report.errors:
            _check_faults(report, model.faults)
        if report.errors:
            raise ScenarioErrors(report.errors)
    name_warnings(report, model.driver, cloud)
    for index, instance in enumerate(model.cloud.instances):
        if instance.count is None and NUMBER_PLACEHOLDER in (instance.id or ""):
            text = f"{NUMBER_PLACEHOLDER} is replaced only if the instance has a count"
            report.warn(("cloud", "instances", index, "id"), text)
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
    )


def _build_checked(model: CloudModel, report: Report, check_story: CheckStory) -> Cloud | None:
    """Return the cloud, or None if the report has errors."""
    try:
        plan = plan_cloud(model)
    except InvalidInput as error:
        report.add_all(("cloud",), error.problems)
        return None
    if resource_count(model) > _LARGE_CLOUD:
        trial = report.for_trial()
        trial.nodes = dict.fromkeys(item.instance.id for item in plan.instances)
        sample = None if report.errors else sample_instances(plan)
        cloud = None if sample is None else _build(plan, trial, sample)
        check_story(trial, None if cloud is None else cloud.core.store)
        if report.errors:
            raise ScenarioErrors(report.errors)
    return _build(plan, report)


def _build(
    plan: CloudPlan, report: Report, sample: Sequence[InstancePlan] | None = None
) -> Cloud | None:
    cloud = build_from_plan(plan, report, sample)
    if not report.errors and plan.model.instance_template is not None:
        check_template(plan.model.instance_template, cloud, report)
    return None if report.errors else cloud


def _check_faults(report: Report, faults: Sequence[FaultModel]) -> None:
    names = set[str]()
    problems: dict[str, list[Problem]] = {}  # A fault repeated by a YAML alias is compiled once.
    for index, fault in enumerate(faults):
        if (key := repr(fault)) not in problems:
            problems[key] = compile_fault(fault)[1]
        report.add_all(("faults", index), problems[key])
        report.node_references += node_references(fault, "faults", index)
        if fault.name is not None and fault.name in names:
            text = f"another fault is already named {quoted(fault.name)}"
            report.add(("faults", index, "name"), text)
        names.add(fault.name or "")
