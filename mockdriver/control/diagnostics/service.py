"""The RPCs of the Diagnostics service, which are documented in diagnostics.proto."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import filterfalse
from typing import Annotated

from pydantic import Field

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import InstanceNotFound
from mockdriver.cloud.store import Store
from mockdriver.control.cloud_service import CloudService
from mockdriver.control.diagnostics.call_index import (
    HIDDEN_RPCS,
    CallIndex,
    IndexedCall,
    Indexer,
    can_name_volume,
    has_failed,
    is_routine_polling,
)
from mockdriver.control.diagnostics.changes import FAULT_RPCS, Change, ChangeLog
from mockdriver.control.diagnostics.instances import rank_instances
from mockdriver.control.diagnostics.presets import Preset
from mockdriver.control.diagnostics.problems import group_problems, problems_by_node
from mockdriver.control.diagnostics.relevance import MAX_OWN_CALLS, choose_own, choose_timelines
from mockdriver.control.diagnostics.shown_names import (
    Search,
    claim_of,
    full_names,
    names_claim,
    volumes_of_claim,
)
from mockdriver.control.diagnostics.timeline import Event, Selection
from mockdriver.control.diagnostics.volumes import search_volumes
from mockdriver.control.journal_service import DEFAULT_LIMIT, Mark, call_to_message, newest_calls
from mockdriver.control.name_warnings import is_in_cloud, known_ids
from mockdriver.control.paging import MAX_PAGE_SIZE
from mockdriver.control.session_scope import Session
from mockdriver.control.truncation import MAX_RESPONSE_BYTES, while_fitting
from mockdriver.control.v1 import cloud_pb2, journal_pb2
from mockdriver.control.v1 import diagnostics_pb2 as pb
from mockdriver.driver.new_volumes import NAME_TAG
from mockdriver.journal import Entry
from mockdriver.journal.older_calls import DroppedKind
from mockdriver.journal.polling import is_uneventful
from mockdriver.message_text import quoted
from mockdriver.runtime.utc import timestamp
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import InvalidInput, unknown_name_error
from mockdriver.validation.field_types import Count
from mockdriver.validation.id_fields import GROUP, NODE, SNAPSHOT, VOLUME
from mockdriver.validation.models import validate

DEFAULT_PAGE_SIZE = 100

_MAX_LIST_BYTES = MAX_RESPONSE_BYTES - 64 * 1024
"""The size limit of a response's list, which leaves space for its other fields."""

_PageSize = Annotated[int, Field(ge=0, le=MAX_PAGE_SIZE)]

_ONLY: Mapping[str, Callable[[Entry], object]] = {
    "errors": has_failed,
    "running": lambda call: not call.ended,
    "violations": lambda call: call.notes,
    "warnings": lambda call: call.warnings,
    "faults": lambda call: call.faults,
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
        volume, volume_warning = self._resolve(VOLUME, request.volume_id, changes)
        node, node_warning = self._resolve(NODE, request.node_id, changes)
        entries = self._journal.entries(after)
        known_volume = "" if volume_warning else volume
        if volume_warning:
            entries = []
        elif volume:
            entries = self._indexer.about_volume(entries, changes, volume)
        elif node:
            entries = self._indexer.about_node(entries, node)
        index = self._indexer.index(Preset(request.preset).apply(entries), changes, known_volume)
        selection = Selection(index, volume, node, self._type_of)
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
        self,
        request: pb.ChooseTimelinesRequest,
        caller: CallContext,
        session: Session | None = None,
    ) -> pb.ChooseTimelinesResponse:
        after = max(0, validate(Mark, request.after, "after"))
        changes, _ = self._changes.view(after)
        # The failure message can name a snapshot that was created before the mark.
        entries = self._journal.entries()
        entries = [entry for entry in entries if entry.sequence > after or "Snapshot" in entry.rpc]
        index = self._indexer.index(entries, changes)
        events = Selection(index.since(after), "", "", self._type_of).events(changes)
        if session and (own := choose_own(events, index, request.failure, session)):
            volumes, nodes, calls = own
            response = pb.ChooseTimelinesResponse(volume_ids=volumes, node_ids=nodes)
            if calls is not None:
                entries = [call.entry for call in calls]
                response.own_calls.total = len(calls)
                response.own_calls.calls.extend(newest_calls(entries, MAX_OWN_CALLS, self._runtime))
            return response
        shown = (item for item in events if isinstance(item, Change) or not item.is_routine_polling)
        volumes, nodes = choose_timelines(shown, index, request.failure)
        return pb.ChooseTimelinesResponse(volume_ids=volumes, node_ids=nodes)

    def ListProblems(
        self, request: pb.ListProblemsRequest, caller: CallContext
    ) -> pb.ListProblemsResponse:
        preset = Preset(request.preset)
        index = self._indexer.index(preset.apply(self._eventful_calls()))
        tallies = [tally for tally in self._journal.violations()[0] if not preset.tolerates(tally)]
        groups = group_problems(index.calls, tallies)
        for group in groups:
            group.volume_name = index.names.get(group.volume_id, "")
            group.claim = claim_of(index.disks.get(group.volume_id)) or group.claim
        gap = self._journal.gap(0, lambda dropped: not dropped.uneventful)
        return pb.ListProblemsResponse(problems=groups, incomplete=gap)

    def SearchCalls(
        self, request: pb.SearchCallsRequest, caller: CallContext
    ) -> journal_pb2.ListCallsResponse:
        if request.only and request.only not in _ONLY:
            raise InvalidInput(("only",), unknown_name_error("selection", request.only, _ONLY))
        limit = validate(Count, request.limit, "limit") or DEFAULT_LIMIT
        entries = _search(Preset(request.preset).apply(self._journal.entries()), request)
        if request.node_id:
            finds = Search(request.node_id).finds
            entries = [entry for entry in entries if finds(self._indexer.references(entry).node)]
        if request.volume_id:
            index = self._indexer.index(
                item for item in entries if can_name_volume(item.request_type.DESCRIPTOR)
            )
            entries = _search_by_volume(index, Search(request.volume_id))
        calls = newest_calls(entries, limit, self._runtime)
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
        calls = self._eventful_calls() if request.problems_first else []
        problems = problems_by_node(self._indexer.calls(Preset(request.preset).apply(calls)))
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

    def _eventful_calls(self) -> list[Entry]:
        return list(filterfalse(is_uneventful, self._journal.entries()))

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

    def _resolve(self, kind: str, name: str, changes: list[Change]) -> tuple[str, str]:
        """Return the volume or node that a name stands for, and a warning if none or many do."""
        if not name or is_in_cloud(kind, name, self._state):
            return name, ""
        if kind == VOLUME and self._indexer.leads_to_volume(name):
            return name, ""
        known = self._known_names(kind, changes)
        if name in known:
            return name, ""
        found = full_names(name, known)
        if kind == VOLUME and not found:
            # A claim that was deleted and created again stands for its current volume.
            inspect = self._state.cloud.inspect
            found = (
                inspect(lambda store: volumes_of_claim(name, store.disks))
                or self._pending_volumes(name)
                or inspect(lambda store: volumes_of_claim(name, store.removed_disks))
            )
        if len(found) == 1:
            return found[0], ""
        if found:
            problem = f"matches {len(found)} {kind}s; use a full ID, such as {quoted(found[-1])}"
            return name, f"{kind}_id: {quoted(name)} {problem}"
        return name, f"{kind}_id: {unknown_name_error(kind, name, known)}"

    def _pending_volumes(self, claim: str) -> list[str]:
        """Return the CSI name in a claim's latest CreateVolume, unless that call has succeeded."""
        calls = map(self._indexer.references, self._journal.entries())
        latest = {
            call.claim: call for call in calls if call.name and names_claim(claim, call.claim)
        }
        return [call.name for call in latest.values() if not call.created]

    def _known_names(self, kind: str, changes: list[Change]) -> Collection[str]:
        """Return every name of a volume, or of a node. This reads the whole cloud and journal."""
        names = known_ids(kind, self._state)
        calls = map(self._indexer.references, self._journal.entries())
        changes = [change for change in changes if not change.fault]
        if kind == NODE:
            names += [call.node for call in calls] + [change.node for change in changes]
        else:
            names += self._state.cloud.inspect(_volume_names)
            names += known_ids(SNAPSHOT, self._state) + known_ids(GROUP, self._state)
            for call in calls:
                names += [call.name, call.created, *call.volumes, *call.snapshots]
                names += dict(call.sources)
            for change in changes:
                names += [change.volume, change.snapshot, *change.affected_volumes]
        return dict.fromkeys(filter(None, names))


def _volume_names(store: Store) -> list[str]:
    disks = (*store.removed_disks, *store.disks)
    return [disk.tags[NAME_TAG] for disk in disks if NAME_TAG in disk.tags]


def _timeline_could_show(request: pb.GetTimelineRequest, dropped: DroppedKind) -> bool:
    if dropped.uneventful and dropped.rpc in HIDDEN_RPCS and not request.polling:
        return False
    return not request.volume_id or can_name_volume(dropped.request_type.DESCRIPTOR)


def _search_could_find(request: pb.SearchCallsRequest, dropped: DroppedKind) -> bool:
    is_hidden = request.hide_polling and dropped.rpc in HIDDEN_RPCS
    if dropped.uneventful and (request.only or is_hidden):
        return False
    if request.volume_id and not can_name_volume(dropped.request_type.DESCRIPTOR):
        return False
    return request.rpc.casefold() in dropped.rpc.casefold()


def _search(calls: list[Entry], request: pb.SearchCallsRequest) -> list[Entry]:
    """Apply the conditions that need no decoded request."""

    def texts(call: Entry) -> Iterable[str]:
        return (*call.codes, call.message, *call.notes, *call.warnings, *call.faults)

    if request.only:
        calls = list(filter(_ONLY[request.only], calls))
    if request.hide_polling:
        calls = list(filterfalse(is_routine_polling, calls))
    if rpc := request.rpc.casefold():
        calls = [call for call in calls if rpc in call.rpc.casefold()]
    if request.text:
        finds = Search(request.text).finds
        calls = [call for call in calls if any(map(finds, texts(call)))]
    return calls


def _search_by_volume(index: CallIndex, search: Search) -> list[Entry]:
    names = {
        entry: (*volumes, *references.snapshots, references.snapshot_name)
        for entry, references, volumes in index.calls
    }
    found = set(filter(search.finds, set().union(*names.values())))
    found.update(id for id, name in index.names.items() if search.finds(name))
    found.update(id for id, disk in index.disks.items() if search.finds_claim(disk))
    creations = (call for call in index.calls if call.references.claim)
    found.update(call.volume for call in creations if search.finds_in_claim(call.references.claim))
    return [entry for entry, used in names.items() if not found.isdisjoint(used)]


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
