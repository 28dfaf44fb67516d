"""Targets that are real mounts (`--node-mounts bind`). Requires Linux and CAP_SYS_ADMIN."""

from __future__ import annotations

import logging
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from csi_spec import csi_pb2
from mockdriver.message_text import single_quoted
from mockdriver.mounts import (
    file_systems,
    loop_devices,
    mount_api,
    mount_options,
    mount_records,
    ownership,
)
from mockdriver.mounts.directory_targets import DirectoryTargets, parse_group_id, real_path
from mockdriver.mounts.file_descriptors import closing
from mockdriver.mounts.file_tree import grant_group_access
from mockdriver.mounts.safe_path import PathEntry, opened
from mockdriver.mounts.targets import Amount, Identity, Target, VolumeAccess
from mockdriver.mounts.volume_data import BLOCK, FILES, INLINE_SUFFIX, VolumeData, check_fs_type
from mockdriver.mounts.volume_mounts import VolumeMounts, reporting_errors
from mockdriver.request_errors import DriverError, InvalidField

_log = logging.getLogger("mockdriver.driver")


class BindTargets(DirectoryTargets):
    """Mounts a volume's data over the directory or file that the base class creates."""

    def __init__(self, volumes: VolumeMounts) -> None:
        super().__init__()
        self._volumes = volumes

    def stage(self, target: Target) -> None:
        # Mount the volume temporarily, without attaching the mount to a path. This formats a new
        # volume and rejects unsupported mount options at staging time.
        with self._mounted(target):
            super().stage(target)

    def is_published(self, target: Target) -> bool:
        return self._volumes.is_mounted(real_path(target), self._data(target).directory)

    def publish(self, target: Target) -> Identity | None:
        if self.is_published(target):
            with suppress(OSError):  # An earlier release may have mounted it without a record.
                self._record(target)
            return target.identity
        try:
            with self._mounted(target) as (mount, attributes), ExitStack() as undo:
                undo.callback(self._forget, target)
                self._record(target)
                identity = super().publish(
                    target._replace(use=VolumeAccess(b"", 0, block=target.use.block))
                )
                undo.callback(super().unpublish, target._replace(identity=identity))
                undo.callback(self._volumes.release_device, real_path(target))
                self._attach(target, mount, attributes)
                undo.pop_all()
        except DriverError:
            # If an earlier call created the inline volume, it has data, which is kept.
            if target.use.ephemeral and self._data(target).kind is None:
                self._delete_inline(target)
            raise
        return identity

    def _record(self, target: Target) -> None:
        mount_records.add(self._data(target).directory, self._volumes.node, real_path(target))

    def _forget(self, target: Target) -> None:
        self._volumes.forget(real_path(target), self._data(target).directory)

    def _attach(self, target: Target, mount: int, attributes: int) -> None:
        path, access = real_path(target), target.use
        group = parse_group_id(access.mount_group)
        if access.block:
            image = self._data(target).directory / BLOCK
            loop_devices.flush(image)
            self._volumes.release_device(path)
            self._volumes.open_devices[path] = loop_devices.opened(image, not access.writable)
        elif group is not None and not attributes & mount_options.READ_ONLY:
            with file_systems.opened(mount) as root:
                grant_group_access(root, group)
        mount_api.set_attributes(mount, attributes)
        with (
            opened("target_path", path) as entry,
            closing(os.open(entry.name, mount_api.PATH_ONLY, dir_fd=entry.parent_fd)) as point,
        ):
            mount_api.attach(mount, point)

    def unpublish(self, target: Target) -> bool:
        directory = self._data(target).directory
        unmounted = self._volumes.unmount(real_path(target), directory)
        removed = super().unpublish(target)
        if directory.suffix == INLINE_SUFFIX:
            self._delete_inline(target)
        return removed or unmounted

    def _delete_inline(self, target: Target) -> None:
        """Delete an inline volume's data. It has no token, because the cloud does not know it."""
        if kept := ownership.delete(self._data(target).directory, ownership.LEGACY, self._volumes):
            _log.warning("%s", kept)

    def usage(self, target: Target) -> list[Amount]:
        volume = self._data(target)
        if volume.image is None:
            return super().usage(
                target._replace(path=str(volume.directory / FILES), follow_symlinks=True)
            )
        if volume.kind == BLOCK:
            return [Amount(volume.image.stat().st_size)]
        with reporting_errors(target.volume_id), file_systems.mounted(volume.image) as mount:
            stats = os.fstatvfs(mount)
        return [
            Amount(
                stats.f_blocks * stats.f_frsize,
                (stats.f_blocks - stats.f_bfree) * stats.f_frsize,
                stats.f_bavail * stats.f_frsize,
            ),
            Amount(stats.f_files, stats.f_files - stats.f_ffree, stats.f_favail),
        ]

    def grow(self, target: Target) -> None:
        with reporting_errors(target.volume_id):
            self._data(target).grow(target.size_bytes)

    def _remove_directory(self, entry: PathEntry) -> None:
        os.rmdir(entry.name, dir_fd=entry.parent_fd)  # The mount point itself is empty.

    def _data(self, target: Target) -> VolumeData:
        volume = self._volumes.data(target.volume_id)
        inline = volume.directory.with_suffix(INLINE_SUFFIX)
        # If an earlier driver process published the target, the original request is unknown. The
        # volume is then taken to be inline if an inline data directory exists for its ID.
        if target.use.ephemeral or (not target.use.capability and inline.exists()):
            return VolumeData(inline)
        return volume

    @contextmanager
    def _mounted(self, target: Target) -> Iterator[tuple[int, int]]:
        """Yield the file descriptor of a mount of the volume, and the mount attributes to set.

        The mount is detached: it is not yet visible at any path.
        """
        capability = csi_pb2.VolumeCapability.FromString(target.use.capability)
        check_fs_type("volume_capability", capability)
        volume, readonly = self._data(target), not target.use.writable
        with reporting_errors(target.volume_id):
            kind = volume.kind_for(capability)
            if kind in file_systems.KINDS and not (volume.kind or file_systems.can_format(kind)):
                raise InvalidField(
                    "volume_capability.mount.fs_type",
                    f"{kind} requires mkfs.{kind}, which is not installed on this node",
                )
            flags = [*capability.mount.mount_flags, *(["ro"] if readonly else [])]
            attributes, options = mount_options.parse(flags, directory=kind == FILES)
            if options and kind == FILES:
                name = single_quoted(options[0].partition("=")[0])
                raise InvalidField(
                    mount_options.FIELD,
                    f"a volume without fs_type does not support the option {name}; "
                    f"{mount_options.HOW_TO_IGNORE}",
                )
            with volume.mounted(kind, target.size_bytes, options, readonly) as mount:
                yield mount, attributes
