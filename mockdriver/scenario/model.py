"""The top level of a scenario file, and the result of loading one."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Self

from pydantic import Field, model_validator

from mockdriver.cloud import CloudSnapshot
from mockdriver.faults.fault_model import MAX_FAULTS, FaultModel
from mockdriver.scenario.cloud_model import CloudModel, InstanceTemplate
from mockdriver.scenario.driver_model import DriverModel
from mockdriver.scenario.flags import NO_FLAGS, Flags
from mockdriver.scenario.provider_model import provider
from mockdriver.validation.errors import Diagnostic
from mockdriver.validation.models import Model


class ScenarioModel(Model):
    """A mockdriver scenario."""

    scenario: str = Field(default="unnamed", min_length=1)
    """The scenario's name."""
    about: str = ""
    """A description of the scenario."""
    driver: DriverModel = Field(default_factory=DriverModel)
    """The driver's name, capabilities and behavior."""
    cloud: CloudModel = Field(default_factory=CloudModel)
    """The initial state of the simulated cloud."""
    faults: tuple[FaultModel, ...] = Field(default=(), max_length=MAX_FAULTS)
    """Faults that are active from the start. The first matching fault applies."""
    story: Any = ()
    """The steps that `mockdriver play` runs, with their expected results."""
    schema_url: str = Field(default="", alias="$schema")
    """The location of the JSON Schema, for editors. mockdriver ignores it."""

    @model_validator(mode="wrap")
    @classmethod
    def _inherit_driver_defaults(cls, data: Any, handler: Callable[[Any], Self]) -> Self:
        model = handler(data)
        driver = provider(model.cloud.provider).complete_driver(model.driver)
        return model.model_copy(update={"driver": driver})


@dataclass(frozen=True)
class LoadedScenario:
    """A valid scenario.

    `file` is the file name to show in messages, and `text` is the file's content. `start` is the
    initial state of the cloud, and `instances` are the instance IDs in that state.
    `warnings` fail a test in strict mode, and `notices` do not.
    """

    file: str
    text: str
    name: str
    about: str
    driver: DriverModel
    instances: tuple[str, ...]
    start: CloudSnapshot
    faults: tuple[FaultModel, ...]
    warnings: tuple[Diagnostic, ...]
    instance_template: InstanceTemplate | None = None
    notices: tuple[Diagnostic, ...] = ()
    flags: Flags = NO_FLAGS
