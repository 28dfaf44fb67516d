"""What is staged and published on one node: the simulated machine's mount table."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, NamedTuple, TypeVar

from mockdriver.cloud.errors import ChangeNotKept, CloudError
from mockdriver.driver import inline_volumes
from mockdriver.driver.errors import DriverError
from mockdriver.driver.mounts.targets import Identity, Target, Targets, VolumeAccess
from mockdriver.runtime import Lock, Runtime


class Published(NamedTuple):
    """A volume at a target path. `made` is what appeared there."""

    volume_id: str
    use: VolumeAccess
    made: Identity | None
    follow_symlinks: bool = False

    def at(self, path: str, size_bytes: int = 0) -> Target:
        return Target(path, self.volume_id, self.use, size_bytes, self.made, self.follow_symlinks)


_Key = TypeVar("_Key")
_Entry = TypeVar("_Entry")
_Index = Callable[[Any, Any, Any], None]
"""Takes a key, its old entry and its new entry."""


class _Entries(dict[_Key, _Entry]):
    """Saves each change with `keep` (None removes), then reports it to `index` and applies it."""

    def __init__(self, keep: Callable[[_Key, _Entry | None], None], index: _Index) -> None:
        super().__init__()
        self._keep = keep
        self._index = index

    def __setitem__(self, key: _Key, entry: _Entry) -> None:
        self._keep(key, entry)
        self._apply(key, entry)

    def __delitem__(self, key: _Key) -> None:
        self._keep(key, None)
        self._apply(key, None)

    @contextmanager
    def changing(self, key: _Key, entry: _Entry | None) -> Iterator[None]:
        """Set or remove (None) an entry if the block succeeds.

        The change is saved first, so a full disk rejects the call before it touches any file.
        """
        self._keep(key, entry)
        try:
            yield
        except BaseException:
            with suppress(ChangeNotKept):
                self._keep(key, self.get(key))
            raise
        self._apply(key, entry)

    def amend(self, key: _Key, entry: _Entry) -> None:
        """Update an entry after its files have changed, even if it cannot be saved."""
        self._apply(key, entry)
        with suppress(ChangeNotKept):
            self._keep(key, entry)

    def _apply(self, key: _Key, entry: _Entry | None) -> None:
        self._index(key, self.get(key), entry)
        if entry is None:
            super().__delitem__(key)
        else:
            super().__setitem__(key, entry)


class MountTable:
    """Staged volumes by (volume_id, path), published ones by path. Whoever looks holds `lock`."""

    def __init__(self, lock: Lock, keep: Callable[[str, Any, Any], None], index: _Index) -> None:
        self.lock = lock
        self.staged = _Entries[tuple[str, str], VolumeAccess](partial(keep, "staged"), index)
        self.published = _Entries[str, Published](partial(keep, "published"), index)

    def targets_of(self, volume_id: str) -> list[str]:
        # Listing a dict is one step: who only wants to know needs no lock.
        return [path for path, found in list(self.published.items()) if found[0] == volume_id]


TableState = tuple[dict[tuple[str, str], VolumeAccess], dict[str, Published]]

MountsState = Mapping[str, TableState]
"""What was staged and published at one moment, by node_id."""


class MountTables:
    def __init__(self, runtime: Runtime, remote: Container[str] = ()) -> None:
        """`remote` lists the nodes on other machines, whose paths are never touched from here."""
        self._remote = remote
        self._runtime = runtime
        self._lock = runtime.lock()
        self._tables: dict[str, MountTable] = {}
        self._by_volume: dict[str, set[tuple[str, Any]]] = {}
        self.keep: Callable[[str, str, Any, Any], None] | None = None
        """Makes each change last, before it counts: node, part of its table, key and entry."""

    def of_node(self, node_id: str) -> MountTable:
        with self._lock:
            if node_id not in self._tables:
                keep = partial(self._keep, node_id)
                self._tables[node_id] = MountTable(
                    self._runtime.lock(), keep, partial(self._index, node_id)
                )
            return self._tables[node_id]

    def _keep(self, node_id: str, part: str, key: Any, entry: Any) -> None:
        if self.keep is not None:
            self.keep(node_id, part, key, entry)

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
        staged = [volume for volume, at in list(table.staged) if at == path]
        published = table.published.get(path)
        return staged if published is None else [*staged, published.volume_id]

    def node_ids(self) -> list[str]:
        with self._lock:
            return list(self._tables)

    def paths_of(self, volume_id: str, node_id: str | None) -> tuple[list[str], list[str]]:
        """Return where a volume is published, and where it is staged, on a node.

        It takes no lock, since a table's is held while files are made and removed. A node without a
        table, which anybody can name, gets none.
        """
        table = self._tables.get(node_id or "")
        if table is None:
            return [], []
        staged = [path for volume, path in list(table.staged) if volume == volume_id]
        return table.targets_of(volume_id), staged

    def state(self) -> MountsState:
        found = {}
        for node_id in self.node_ids():
            table = self.of_node(node_id)
            with table.lock:
                if table.staged or table.published:
                    found[node_id] = dict(table.staged), dict(table.published)
        return found

    def restore(
        self, state: MountsState, targets: Targets, size_of: Callable[[str], int] = lambda _: 0
    ) -> None:
        """Let be staged and published what `state` says, and nothing else, on the disk too.

        What was unpublished since is made again, as an empty target. Where that cannot be, since
        its parent has gone for one, it is not published any more.
        """
        for node_id in {*self.node_ids(), *state}:
            _put_back(
                self.of_node(node_id),
                state.get(node_id, ({}, {})),
                self._for(node_id, targets),
                size_of,
            )

    def forget_node(self, node_id: str, targets: Targets) -> None:
        """Unstage and unpublish all on a node, as the end of a machine does."""
        if node_id in self.node_ids():
            _put_back(self.of_node(node_id), ({}, {}), self._for(node_id, targets))

    def remote_nodes_with_mounts(self) -> list[str]:
        """Take no table's lock, because a call that waits for an agent holds it."""
        tables = list(self._tables.items())
        return [id for id, it in tables if id in self._remote and (it.staged or it.published)]

    def _for(self, node_id: str, targets: Targets) -> Targets:
        return Targets() if node_id in self._remote else targets


def _put_back(
    table: MountTable,
    state: TableState,
    targets: Targets,
    size_of: Callable[[str], int] = lambda _: 0,
) -> None:
    staged, published = state
    with table.lock:
        for path, present in list(table.published.items()):
            if published.get(path) != present:
                with suppress(DriverError, CloudError):
                    targets.unpublish(present.at(path))
                del table.published[path]
        for path, wanted in published.items():
            if path not in table.published:
                with suppress(DriverError, CloudError):
                    size = (
                        inline_volumes.SIZE_BYTES
                        if wanted.use.ephemeral
                        else size_of(wanted.volume_id)
                    )
                    made = targets.publish(wanted.at(path, size))
                    table.published[path] = wanted._replace(made=made)
        for key in table.staged.keys() - staged.keys():
            del table.staged[key]
        for key, use in staged.items():
            table.staged[key] = use
