"""Records the staged and published volumes of each node."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, NamedTuple, TypeVar

from mockdriver.cloud.errors import ChangeNotKept, CloudError
from mockdriver.mounts.targets import Identity, Target, Targets, VolumeAccess
from mockdriver.request_errors import DriverError
from mockdriver.runtime import Lock, Runtime

INLINE_SIZE_BYTES = 1024**3
"""The size of an ephemeral inline volume, which has no disk in the cloud."""


class Published(NamedTuple):
    """A volume at a target path. `identity` is the result of `Targets.publish`."""

    volume_id: str
    use: VolumeAccess
    identity: Identity | None
    follow_symlinks: bool = False
    is_confirmed: bool = True
    """False if the call ended before the node's agent reported whether it created the target."""

    def at(self, path: str, size_bytes: int = 0) -> Target:
        return Target(
            path, self.volume_id, self.use, size_bytes, self.identity, self.follow_symlinks
        )


class MountRecord(NamedTuple):
    """A staging path or a target path. `state` is "staged" or "published"."""

    node_id: str
    volume_id: str
    state: str
    path: str


_Key = TypeVar("_Key")
_Entry = TypeVar("_Entry")
_Index = Callable[[Any, Any, Any], None]
"""A callback that updates an index. It takes a key, the old entry and the new entry."""


class _Entries(dict[_Key, _Entry]):
    """A dict that persists each change, and reports it to an index, before applying it.

    Both callbacks receive None in place of an entry that is absent or removed.
    """

    def __init__(self, persist: Callable[[_Key, _Entry | None], None], index: _Index) -> None:
        super().__init__()
        self._persist = persist
        self._index = index

    def __setitem__(self, key: _Key, entry: _Entry) -> None:
        self._persist(key, entry)
        self._apply(key, entry)

    def __delitem__(self, key: _Key) -> None:
        self._persist(key, None)
        self._apply(key, None)

    @contextmanager
    def changing(self, key: _Key, entry: _Entry | None) -> Iterator[None]:
        """Set an entry if the `with` block succeeds. An `entry` of None removes the key.

        The change is persisted before the block runs, so that if the state file cannot be written,
        the RPC fails before it mounts or unmounts anything. If the block raises, the old entry is
        persisted again.
        """
        self._persist(key, entry)
        try:
            yield
        except BaseException:
            with suppress(ChangeNotKept):
                self._persist(key, self.get(key))
            raise
        self._apply(key, entry)

    def amend(self, key: _Key, entry: _Entry) -> None:
        """Update an entry, ignoring a failure to persist it.

        Use this after the target path has already changed, when it is too late to fail the RPC.
        """
        self._apply(key, entry)
        with suppress(ChangeNotKept):
            self._persist(key, entry)

    def _apply(self, key: _Key, entry: _Entry | None) -> None:
        self._index(key, self.get(key), entry)
        if entry is None:
            super().__delitem__(key)
        else:
            super().__setitem__(key, entry)


class MountTable:
    """The staged and published volumes of one node, guarded by `lock`.

    `staged` is keyed by (volume ID, staging path), and `published` by target path.
    """

    def __init__(self, lock: Lock, persist: Callable[[str, Any, Any], None], index: _Index) -> None:
        self.lock = lock
        self.staged = _Entries[tuple[str, str], VolumeAccess](partial(persist, "staged"), index)
        self.published = _Entries[str, Published](partial(persist, "published"), index)

    def target_paths_of(self, volume_id: str) -> list[str]:
        # Copying a dict's items is atomic, so this needs no lock.
        return [path for path, entry in list(self.published.items()) if entry[0] == volume_id]


TableState = tuple[dict[tuple[str, str], VolumeAccess], dict[str, Published]]

MountsState = Mapping[str, TableState]
"""A copy of all mount tables, by node ID."""


class MountTables:
    def __init__(self, runtime: Runtime, remote: Container[str] = ()) -> None:
        """`remote` lists the nodes on other machines. This process never modifies their files."""
        self._remote = remote
        self._runtime = runtime
        self._lock = runtime.lock()
        self._tables: dict[str, MountTable] = {}
        self._by_volume: dict[str, set[tuple[str, Any]]] = {}
        self.persist: Callable[[str, str, Any, Any], None] | None = None
        """A callback that persists a change before it is applied.

        Its arguments are the node ID, "staged" or "published", the key, and the new entry or None.
        """

    def of_node(self, node_id: str) -> MountTable:
        with self._lock:
            if node_id not in self._tables:
                persist = partial(self._persist, node_id)
                self._tables[node_id] = MountTable(
                    self._runtime.lock(), persist, partial(self._index, node_id)
                )
            return self._tables[node_id]

    def _persist(self, node_id: str, part: str, key: Any, entry: Any) -> None:
        if self.persist is not None:
            self.persist(node_id, part, key, entry)

    def _index(self, node_id: str, key: Any, old: Any, new: Any) -> None:
        with self._lock:
            for entry, update in ((old, set.discard), (new, set.add)):
                if entry is not None:
                    volume_id = entry.volume_id if isinstance(entry, Published) else key[0]
                    update(self._by_volume.setdefault(volume_id, set()), (node_id, key))
                    if not self._by_volume[volume_id]:
                        del self._by_volume[volume_id]

    def nodes_using(self, volume_id: str) -> list[str]:
        """Return the nodes on which a volume is staged or published."""
        with self._lock:
            return sorted({node_id for node_id, _ in self._by_volume.get(volume_id, ())})

    def volumes_at(self, path: str, node_id: str) -> list[str]:
        """Return the volumes that are staged or published at a path. Takes no lock."""
        table = self._tables.get(node_id)
        if table is None:
            return []
        staged = [volume for volume, staging_path in list(table.staged) if staging_path == path]
        published = table.published.get(path)
        return staged if published is None else [*staged, published.volume_id]

    def node_ids(self) -> list[str]:
        with self._lock:
            return list(self._tables)

    def paths_of(self, volume_id: str, node_id: str | None) -> tuple[list[str], list[str]]:
        """Return a volume's target paths and staging paths on a node.

        This takes no lock, because a table's lock is held during slow file operations. It creates
        no table for an unknown node, because requests can contain any node ID.
        """
        table = self._tables.get(node_id or "")
        if table is None:
            return [], []
        staged = [path for volume, path in list(table.staged) if volume == volume_id]
        return table.target_paths_of(volume_id), staged

    def records(self) -> list[MountRecord]:
        """Return all records, sorted. This takes no table lock, which a stuck node may hold."""
        records = []
        for node_id, table in list(self._tables.items()):
            records += [MountRecord(node_id, id, "staged", path) for id, path in list(table.staged)]
            records += [
                MountRecord(node_id, entry.volume_id, "published", path)
                for path, entry in list(table.published.items())
            ]
        return sorted(records)

    def state(self) -> MountsState:
        tables = {}
        for node_id in self.node_ids():
            table = self.of_node(node_id)
            with table.lock:
                if table.staged or table.published:
                    tables[node_id] = dict(table.staged), dict(table.published)
        return tables

    def restore(
        self, state: MountsState, targets: Targets, size_of: Callable[[str], int] = lambda _: 0
    ) -> None:
        """Replace all mount tables with `state`, and update the target paths to match.

        A target that is in `state` but has since been unpublished is published again. In directory
        mode it is then empty. If publishing fails, for example because the parent directory was
        removed, the target is left out of the table.
        """
        for node_id in {*self.node_ids(), *state}:
            _restore_table(
                self.of_node(node_id),
                state.get(node_id, ({}, {})),
                self._targets_for(node_id, targets),
                size_of,
            )

    def forget_node(self, node_id: str, targets: Targets) -> None:
        """Unpublish and unstage every volume on a node whose instance was terminated."""
        if node_id in self.node_ids():
            _restore_table(self.of_node(node_id), ({}, {}), self._targets_for(node_id, targets))

    def forget(self, record: MountRecord, targets: Targets) -> None:
        """Remove a record, and unpublish its target unless the node is remote."""
        table = self.of_node(record.node_id)
        with table.lock:
            entry = table.published.get(record.path)
            if record.state == "staged":
                if (record.volume_id, record.path) in table.staged:
                    del table.staged[record.volume_id, record.path]
            elif entry is not None and entry.volume_id == record.volume_id:
                with suppress(DriverError, CloudError):
                    self._targets_for(record.node_id, targets).unpublish(entry.at(record.path))
                del table.published[record.path]

    def is_inline(self, record: MountRecord) -> bool:
        entry = self.of_node(record.node_id).published.get(record.path)
        return entry is not None and entry.use.ephemeral

    def _targets_for(self, node_id: str, targets: Targets) -> Targets:
        return Targets() if node_id in self._remote else targets


def _restore_table(
    table: MountTable,
    state: TableState,
    targets: Targets,
    size_of: Callable[[str], int] = lambda _: 0,
) -> None:
    staged, published = state
    with table.lock:
        for path, current in list(table.published.items()):
            if published.get(path) != current:
                with suppress(DriverError, CloudError):
                    targets.unpublish(current.at(path))
                del table.published[path]
        for path, desired in published.items():
            if path not in table.published:
                with suppress(DriverError, CloudError):
                    size = (
                        INLINE_SIZE_BYTES if desired.use.ephemeral else size_of(desired.volume_id)
                    )
                    identity = targets.publish(desired.at(path, size))
                    table.published[path] = desired._replace(identity=identity)
        for key in table.staged.keys() - staged.keys():
            del table.staged[key]
        for key, access in staged.items():
            table.staged[key] = access
