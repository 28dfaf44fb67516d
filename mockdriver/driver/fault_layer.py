"""What a fault does to a call, of a CSI RPC or of the cloud's API.

A call that fails its checks, or whose object is busy, never gets so far. One that a fault lets wait
keeps its object meanwhile, as a slow driver would.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from mockdriver.cloud import errors
from mockdriver.cloud.errors import CallerGone, CloudError
from mockdriver.driver.errors import DriverError
from mockdriver.driver.in_flight import RpcContext
from mockdriver.faults.engine import ActingFault
from mockdriver.faults.errors import InjectedFailure, ProcessEnds
from mockdriver.faults.fault_model import ActionKind
from mockdriver.faults.field_paths import overridden
from mockdriver.faults.matching import failure
from mockdriver.validation.status_codes import OK

_Reply = TypeVar("_Reply")


def _code(acting: ActingFault, reply: Any, caller: RpcContext) -> Any:
    if acting.fault.code == OK:
        return type(reply)()
    raise failure(acting.fault)


def _reply(acting: ActingFault, reply: Any, caller: RpcContext) -> Any:
    return overridden(reply, acting.fault.reply)


def _no_answer(acting: ActingFault, reply: Any, caller: RpcContext) -> Any:
    acting.hang(caller)


def _exit(acting: ActingFault, reply: Any, caller: RpcContext) -> Any:
    raise ProcessEnds(acting.fault.name or "", acting.fault.exit or 0)


def _error(acting: ActingFault, reply: Any, caller: RpcContext) -> Any:
    kind: type[CloudError] = getattr(errors, acting.fault.error or "")
    # Made without its fields, which only the cloud knows; nobody who is refused looks at them.
    raise kind.__new__(kind, f"{kind.__name__} injected by fault {acting.fault.name}")


ANSWERS: dict[str, Callable[[ActingFault, Any, RpcContext], Any]] = {
    "code": _code,
    "reply": _reply,
    "no_answer": _no_answer,
    "exit": _exit,
    "error": _error,
}
"""What a fault answers with, by the key of the model that says so.

A function gets the real reply, or an empty one, and returns what the call is answered, or raises.
"""


def act(
    acting: ActingFault, work: Callable[[], _Reply], reply: _Reply, caller: RpcContext
) -> _Reply:
    """Do what a fault says before the work, or after it and whether or not it was refused.

    `reply` is an empty one, for a fault that answers in the place of the work.
    """
    fault, entry, refusal = acting.fault, caller.entry, None
    if fault.name not in entry.faults:  # one that acts twice stands there once
        entry.faults = (*entry.faults, fault.name or "")
    if fault.acts_after:
        if fault.actions(ActionKind.WAIT) or fault.no_answer or fault.error == "Throttled":
            caller.reserve()
        try:
            reply = work()
        except (CallerGone, ProcessEnds):
            raise
        except (CloudError, DriverError, InjectedFailure) as error:
            refusal = error
    acting.wait(caller, entry.sequence)
    keys = fault.actions(ActionKind.ANSWER)
    if refusal is not None and keys in ((), ("reply",)):  # a refusal has no fields
        raise refusal
    if keys:
        answer: _Reply = ANSWERS[keys[0]](acting, reply, caller)
        return answer
    return reply if fault.acts_after else work()
