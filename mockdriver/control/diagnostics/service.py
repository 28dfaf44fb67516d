"""The RPCs of the Diagnostics service, which are documented in diagnostics.proto."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Annotated

from pydantic import Field

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import InstanceNotFound
from mockdriver.control.cloud_service import CloudService
from mockdriver.control.diagnostics.call_index import (
    HIDDEN_RPCS,
    CallIndex,
    IndexedCall,
    Indexer,
    can_name_volume,
)
from mockdriver.control.diagnostics.changes import FAULT_RPCS, Change, ChangeLog
from mockdriver.control.diagnostics.instances import rank_instances
from mockdriver.control.diagnostics.presets import Preset
from mockdriver.control.diagnostics.problems import group_problems, problems_by_node
from mockdriver.control.diagnostics.relevance import choose_timelines
from mockdriver.control.diagnostics.shown_names import (
    Search,
    claim_of,
    full_names,
    volumes_of_claim,
)
from mockdriver.control.diagnostics.timeline import Event, Selection
from mockdriver.control.diagnostics.volumes import search_volumes
from mockdriver.control.journal_service import DEFAULT_LIMIT, Mark, call_to_message, newest_calls
from mockdriver.control.name_warnings import known_ids
from mockdriver.control.paging import MAX_PAGE_SIZE
from mockdriver.control.truncation import MAX_RESPONSE_BYTES, while_fitting
from mockdriver.control.v1 import cloud_pb2, journal_pb2
from mockdriver.control.v1 import diagnostics_pb2 as pb
from mockdriver.journal.older_calls import DroppedKind
from mockdriver.message_text import quoted
from mockdriver.runtime.utc import timestamp
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import InvalidInput, unknown_name_error
from mockdriver.validation.field_types import Count
from mockdriver.validation.id_fields import NODE, VOLUME
from mockdriver.validation.models import validate

DEFAULT_PAGE_SIZE = 100

_MAX_LIST_BYTES = MAX_RESPONSE_BYTES - 64 * 1024
"""The size limit of a response's list, which leaves space for its other fields."""

_PageSize = Annotated[int, Field(ge=0, le=MAX_PAGE_SIZE)]

_ONLY: Mapping[str, Callable[[IndexedCall], object]] = {
    "errors": lambda call: call.failed,
    "running": lambda call: not call.entry.ended,
    "violations": lambda call: call.entry.notes,
    "warnings": lambda call: call.entry.warnings,
    "faults": lambda call: call.entry.faults,
}


class DiagnosticsService:
    def __init__(self, state: ServerState, changes: ChangeLog) -> None:
        self._journal, self._runtime = state.journal, state.runtime
        self._state = state
        self._changes = changes
        self._cloud = CloudService(state)
        self._indexer = Indexer(state)

    def GetTimeline(self, request: pb.GetTimelineRequest, caller: CallContext) -> pb.Timeline:
        mark = validate(Mark, request.after, "after")
        after = max(0, mark)
        limit = validate(Count, request.limit, "limit") or DEFAULT_LIMIT
        changes, changes_gap = self._changes.view(after)
        index = self._index(Preset(request.preset), changes)
        volume, volume_warning = self._resolve(VOLUME, request.volume_id, index, changes)
        node, node_warning = self._resolve(NODE, request.node_id, index, changes)
        selection = Selection(index.since(after), volume, node, self._type_of)
        events = selection.events(changes)
        shown = [
            event
            for event in events
            if request.polling or isinstance(event, Change) or not event.is_routine_polling
        ]
        calls_gap = self._journal.gap(mark, partial(_timeline_could_show, request))
        return pb.Timeline(
            title=selection.title,
            events=while_fitting(map(self._event, reversed(shown[-limit:])), _MAX_LIST_BYTES)[::-1],
            total=len(shown),
            hidden=len(events) - len(shown),
            incomplete="; ".join(filter(None, (calls_gap, changes_gap))),
            warnings=filter(None, (volume_warning, node_warning)),
        )

    def ChooseTimelines(
        self, request: pb.ChooseTimelinesRequest, caller: CallContext
    ) -> pb.ChooseTimelinesResponse:
        after = max(0, validate(Mark, request.after, "after"))
        changes, _ = self._changes.view(after)
        index = self._indexer.index(changes)
        events = Selection(index.since(after), "", "", self._type_of).events(changes)
        shown = (item for item in events if isinstance(item, Change) or not item.is_routine_polling)
        volumes, nodes = choose_timelines(shown, index, request.failure)
        return pb.ChooseTimelinesResponse(volume_ids=volumes, node_ids=nodes)

    def ListProblems(
        self, request: pb.ListProblemsRequest, caller: CallContext
    ) -> pb.ListProblemsResponse:
        preset = Preset(request.preset)
        index = self._index(preset)
        tallies = [tally for tally in self._journal.violations()[0] if not preset.tolerates(tally)]
        groups = group_problems(index.calls, tallies)
        for group in groups:
            group.volume_name = index.names.get(group.volume_id, "")
            group.claim = claim_of(index.disks.get(group.volume_id))
        gap = self._journal.gap(0, lambda dropped: not dropped.uneventful)
        return pb.ListProblemsResponse(problems=groups, incomplete=gap)

    def SearchCalls(
        self, request: pb.SearchCallsRequest, caller: CallContext
    ) -> journal_pb2.ListCallsResponse:
        if request.only and request.only not in _ONLY:
            raise InvalidInput(("only",), unknown_name_error("selection", request.only, _ONLY))
        limit = validate(Count, request.limit, "limit") or DEFAULT_LIMIT
        index = self._index(Preset(request.preset))
        entries = [call.entry for call in _search(index, request)]
        newest = [entry.snapshot(ended=entry.ended) for entry in entries[-limit:]]
        calls = newest_calls(newest, limit, self._runtime)
        could_find = partial(_search_could_find, request)
        return journal_pb2.ListCallsResponse(
            calls=calls,
            total=len(entries),
            incomplete=self._journal.gap(0, could_find),
            has_gap=bool(calls) and self._journal.has_dropped(calls[0].sequence, could_find),
        )

    def SearchInstances(
        self, request: pb.SearchInstancesRequest, caller: CallContext
    ) -> pb.SearchInstancesResponse:
        size = validate(_PageSize, request.page_size, "page_size") or DEFAULT_PAGE_SIZE
        calls = self._indexer.eventful_calls() if request.problems_first else []
        problems = problems_by_node(Preset(request.preset).apply(calls))
        ids, usage, types = self._state.cloud.inspect(
            lambda store: rank_instances(store, request, problems)
        )
        token = request.page_token
        if token and not (re.fullmatch("[0-9]{1,9}", token) and int(token) < len(ids)):
            problem = f"{quoted(token)} is not a page token of this search"
            raise InvalidInput(("page_token",), problem)
        start = int(token or 0)
        page = while_fitting(self._instances(ids[start : start + size], caller), _MAX_LIST_BYTES)
        end = ids.index(page[-1].id, start) + 1 if page else start + size
        return pb.SearchInstancesResponse(
            instances=page,
            next_page_token=str(end) if end < len(ids) else "",
            total=len(ids),
            usage=usage,
            types=types,
            problems={item.id: problems[item.id] for item in page if item.id in problems},
        )

    def SearchVolumes(
        self, request: pb.SearchVolumesRequest, caller: CallContext
    ) -> pb.SearchVolumesResponse:
        limit = validate(_PageSize, request.limit, "limit") or DEFAULT_PAGE_SIZE
        return self._state.cloud.inspect(partial(search_volumes, request.volume_id, limit))

    def _index(self, preset: Preset, changes: Iterable[Change] = ()) -> CallIndex:
        index = self._indexer.index(changes)
        return index._replace(calls=preset.apply(index.calls))

    def _instances(self, ids: Iterable[str], caller: CallContext) -> Iterator[cloud_pb2.Instance]:
        for id in ids:
            with suppress(InstanceNotFound):  # The instance was removed after it was ranked.
                yield self._cloud.GetInstance(cloud_pb2.GetInstanceRequest(id=id), caller)

    def _type_of(self, node: str) -> str | None:
        instance = self._state.cloud.inspect(lambda store: store.instances.get(node))
        return None if instance is None else instance.type

    def _event(self, event: Event) -> pb.TimelineEvent:
        if isinstance(event, IndexedCall):
            call = call_to_message(event.entry.snapshot(ended=event.entry.ended), self._runtime)
            barriers = () if event.entry.ended else self._state.faults.barriers()
            is_held = any(call.sequence in barrier.calls for barrier in barriers)
            return pb.TimelineEvent(
                kind="call",
                time=call.start,
                rpc=call.rpc,
                summary=_call_summary(event, call, "held" if is_held else "in flight"),
                volume_id=event.volume,
                node_id=event.node,
                call=call,
            )
        kind = "fault" if event.rpc in FAULT_RPCS else "change"
        message = pb.TimelineEvent(kind=kind, rpc=event.rpc, summary=event.summary)
        if kind == "change":
            message.volume_id, message.node_id = event.volume, event.node
        message.time.FromJsonString(
            timestamp(self._runtime.epoch_seconds + event.seconds, "microseconds")
        )
        return message

    def _resolve(
        self, kind: str, name: str, index: CallIndex, changes: list[Change]
    ) -> tuple[str, str]:
        """Return the volume or node that a name stands for, and a warning unless there is one."""
        known = [*known_ids(kind, self._state), *_mentioned(kind, index, changes)]
        if not name or name in known:
            return name, ""
        found = full_names(name, known)
        if kind == VOLUME and not found:
            # A claim that was deleted and created again stands for its current volume.
            found = self._state.cloud.inspect(
                lambda store: (
                    volumes_of_claim(name, store.disks)
                    or volumes_of_claim(name, store.removed_disks)
                )
            )
        if len(found) == 1:
            return found[0], ""
        if found:
            problem = f"matches {len(found)} {kind}s; use a full ID, such as {quoted(found[-1])}"
            return name, f"{kind}_id: {quoted(name)} {problem}"
        names = dict.fromkeys(filter(None, known))
        return name, f"{kind}_id: {unknown_name_error(kind, name, names)}"


def _mentioned(kind: str, index: CallIndex, changes: list[Change]) -> list[str]:
    """Return the names by which the calls and the changes refer to volumes, or to nodes."""
    changes = [change for change in changes if not change.fault]
    if kind == NODE:
        return [call.node for call in index.calls] + [change.node for change in changes]
    names = [*index.names.values(), *index.sources]
    for call in index.calls:
        names += [*call.volumes, *call.references.snapshots]
    for change in changes:
        names += [change.volume, *change.affected_volumes]
    return names


def _timeline_could_show(request: pb.GetTimelineRequest, dropped: DroppedKind) -> bool:
    if dropped.uneventful and dropped.rpc in HIDDEN_RPCS and not request.polling:
        return False
    return not request.volume_id or can_name_volume(dropped)


def _search_could_find(request: pb.SearchCallsRequest, dropped: DroppedKind) -> bool:
    is_hidden = request.hide_polling and dropped.rpc in HIDDEN_RPCS
    if dropped.uneventful and (request.only or is_hidden):
        return False
    if request.volume_id and not can_name_volume(dropped):
        return False
    return request.rpc.casefold() in dropped.rpc.casefold()


def _search(index: CallIndex, request: pb.SearchCallsRequest) -> Iterable[IndexedCall]:
    def volumes(call: IndexedCall) -> Iterable[str]:
        names = (index.names.get(id, "") for id in call.volumes)
        return (*call.volumes, *call.references.snapshots, call.references.snapshot_name, *names)

    def texts(call: IndexedCall) -> Iterable[str]:
        entry = call.entry
        return (*entry.codes, entry.message, *entry.notes, *entry.warnings, *entry.faults)

    calls = list(filter(_ONLY[request.only], index.calls)) if request.only else index.calls
    if request.hide_polling:
        calls = [call for call in calls if not call.is_routine_polling]
    conditions: list[tuple[str, Callable[[IndexedCall], Iterable[str]]]] = [
        (request.rpc, lambda call: [call.entry.rpc]),
        (request.node_id, lambda call: [call.node]),
        (request.text, texts),
    ]
    for text, values in conditions:
        if text:
            search = Search(text)
            calls = [call for call in calls if any(map(search.finds, values(call)))]
    if request.volume_id:
        search = Search(request.volume_id)
        found = {id for id, disk in index.disks.items() if search.finds_volume(disk)}
        calls = [
            call
            for call in calls
            if not found.isdisjoint(call.volumes) or any(map(search.finds, volumes(call)))
        ]
    return calls


def _call_summary(indexed: IndexedCall, call: journal_pb2.Call, progress: str) -> str:
    references = indexed.references
    words = [references.name, *references.volumes, *references.snapshots]
    if references.name and any(words[1:]):
        words.insert(1, "from")
    if references.node:
        words.append(f"on {references.node}")
    for field in ("target_path", "staging_target_path"):
        if field in call.request.fields:
            words.append(f"at {call.request.fields[field].string_value}")
            break
    words += ["->", progress if call.code == "RUNNING" else call.code, references.created]
    words += dict(references.sources)
    if call.timed_out:
        words.append("(client timed out)")
    if "max_volumes_per_node" in call.response.fields:
        limit = call.response.fields["max_volumes_per_node"]
        words.append(f"max_volumes_per_node={limit.string_value or int(limit.number_value)}")
    return " ".join(filter(None, words)) + (f": {call.message}" if call.message else "")
