"""Applies a fault to a CSI RPC or to a cloud API call.

Faults apply after request validation and the in-flight check. A call that a fault delays keeps its
in-flight lock, as it would in a slow driver.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from mockdriver.cloud import errors
from mockdriver.cloud.errors import CallerGone, CloudError
from mockdriver.driver.in_flight import RpcContext
from mockdriver.faults.engine import FaultState
from mockdriver.faults.errors import InjectedFailure, ProcessEnds
from mockdriver.faults.fault_model import ActionKind
from mockdriver.faults.matching import failure
from mockdriver.faults.overrides import apply_overrides
from mockdriver.request_errors import DriverError
from mockdriver.validation.status_codes import OK

_Reply = TypeVar("_Reply")


def _code(acting: FaultState, reply: Any, caller: RpcContext) -> Any:
    if acting.fault.code == OK:
        return type(reply)()
    raise failure(acting.fault)


def _reply(acting: FaultState, reply: Any, caller: RpcContext) -> Any:
    return apply_overrides(reply, acting.fault.reply)


def _no_answer(acting: FaultState, reply: Any, caller: RpcContext) -> Any:
    acting.hang(caller)


def _exit(acting: FaultState, reply: Any, caller: RpcContext) -> Any:
    raise ProcessEnds(acting.fault.name or "", acting.fault.exit or 0)


def _error(acting: FaultState, reply: Any, caller: RpcContext) -> Any:
    error_type: type[CloudError] = getattr(errors, acting.fault.error or "")
    # The error has no fields, such as resource IDs, because only the cloud knows them.
    error = error_type.with_message(f"{error_type.__name__} injected by fault {acting.fault.name}")
    error.is_injected = True
    raise error


def is_injected(error: Exception) -> bool:
    """Return whether a fault injected this error, as opposed to only delaying a real one."""
    return isinstance(error, InjectedFailure) or getattr(error, "is_injected", False)


RESPONSE_ACTIONS: dict[str, Callable[[FaultState, Any, RpcContext], Any]] = {
    "code": _code,
    "reply": _reply,
    "no_answer": _no_answer,
    "exit": _exit,
    "error": _error,
}
"""Maps each fault key that determines the response to the function that implements it.

The function receives the real response, or an empty one if the operation has not run. It returns
the response to send, or raises.
"""


def act(
    acting: FaultState, operation: Callable[[], _Reply], reply: _Reply, caller: RpcContext
) -> _Reply:
    """Apply the fault `acting` before, instead of or after `operation`, and return the response.

    A fault that acts after the operation applies even if the operation failed. `reply` is an empty
    response message, which is used if the fault responds without running the operation.
    """
    fault, entry, operation_error = acting.fault, caller.entry, None
    if fault.name not in entry.faults:  # List a fault once, even if it fires twice.
        entry.applied_faults = (*entry.applied_faults, fault)
        entry.faults = (*entry.faults, fault.name or "")
    if fault.acts_after:
        if fault.actions(ActionKind.WAIT) or fault.no_answer or fault.error == "Throttled":
            caller.reserve()
        try:
            reply = operation()
        except (CallerGone, ProcessEnds):
            raise
        except (CloudError, DriverError, InjectedFailure) as error:
            operation_error = error
    try:
        acting.wait(caller, entry.sequence)
    except CallerGone as gone:
        if not fault.acts_after or type(gone) is not CallerGone:
            raise
        # No response will show what the operation did, so say it in the journal.
        result = "succeeded" if operation_error is None else f"failed: {operation_error}"
        raise CallerGone(f"{gone}, after the operation {result}") from None
    keys = fault.actions(ActionKind.RESPONSE)
    # A `reply` fault overrides response fields. A failed operation has no response, so its error is
    # raised unchanged.
    if operation_error is not None and keys in ((), ("reply",)):
        raise operation_error
    if keys:
        response: _Reply = RESPONSE_ACTIONS[keys[0]](acting, reply, caller)
        return response
    return reply if fault.acts_after else operation()
