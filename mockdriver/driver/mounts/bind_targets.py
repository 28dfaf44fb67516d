"""Targets that are real mounts (`--node-mounts bind`). Requires Linux and CAP_SYS_ADMIN."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager

from csi_spec import csi_pb2
from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import InvalidField, NotUsable
from mockdriver.driver.mounts import file_systems, loop_devices, mount_api
from mockdriver.driver.mounts.directory_targets import DirectoryTargets, group_number
from mockdriver.driver.mounts.file_tree import give_to_group
from mockdriver.driver.mounts.safe_path import Place, closing, opened
from mockdriver.driver.mounts.targets import Amount, Identity, Target, Use
from mockdriver.driver.mounts.volume_data import BLOCK, FILES, VolumeData
from mockdriver.driver.mounts.volume_mounts import VolumeMounts, reporting_errors

_MOUNT = "volume_capability.mount"


class BindTargets(DirectoryTargets):
    """Mounts a volume's data over the directory or file that the base class creates."""

    def __init__(self, volumes: VolumeMounts) -> None:
        super().__init__()
        self._volumes = volumes

    def stage(self, target: Target) -> None:
        super().stage(target)
        with self._mounted(target):
            pass  # A trial mount formats the volume and rejects unsupported options.

    def is_published(self, target: Target) -> bool:
        return self._volumes.is_mounted(target.path, target.volume_id)

    def publish(self, target: Target) -> Identity | None:
        if self.is_published(target):
            return target.made
        path, use = target.path, target.use
        with self._mounted(target) as (mount, attributes):
            group = group_number(use.mount_group)
            if group is not None and not use.block:
                with file_systems.opened(mount) as root:
                    give_to_group(root, group, readonly=use.readonly)
            mount_api.set_attributes(mount, attributes)
            made = super().publish(target._replace(use=Use(b"", 0, block=use.block)))
            with opened("target_path", path) as place:
                fd = os.open(place.name, mount_api.PLACE, dir_fd=place.parent_fd)
                with closing(fd) as point:
                    mount_api.attach(mount, point)
            if use.block:
                image = self._volumes.data(target.volume_id).folder / BLOCK
                self._volumes.held[path] = loop_devices.opened(image, use.readonly)
        return made

    def unpublish(self, target: Target) -> bool:
        unmounted = self._volumes.unmount(target.path, self._volumes.data(target.volume_id).folder)
        return super().unpublish(target) or unmounted

    def usage(self, target: Target) -> list[Amount]:
        volume = self._volumes.data(target.volume_id)
        if volume.image is None:
            return super().usage(target._replace(path=str(volume.folder / FILES)))
        if volume.kind == BLOCK:
            return [Amount(volume.image.stat().st_size)]
        with reporting_errors(target.volume_id), file_systems.mounted(volume.image) as mount:
            told = os.fstatvfs(mount)
        return [
            Amount(
                told.f_blocks * told.f_frsize,
                (told.f_blocks - told.f_bfree) * told.f_frsize,
                told.f_bavail * told.f_frsize,
            ),
            Amount(told.f_files, told.f_files - told.f_ffree, told.f_favail),
        ]

    def grow(self, target: Target) -> None:
        with reporting_errors(target.volume_id):
            self._volumes.data(target.volume_id).grow(target.size_bytes)

    def _remove_folder(self, place: Place) -> None:
        os.rmdir(place.name, dir_fd=place.parent_fd)  # a target is empty below its mount

    @contextmanager
    def _mounted(self, target: Target) -> Iterator[tuple[int, int]]:
        """Mount a volume, detached; yield that and the attributes that it has to get.

        Raises InvalidField for what no volume can be, NotUsable for what this one cannot be.
        """
        volume_id, use = target.volume_id, target.use
        wanted = csi_pb2.VolumeCapability.FromString(use.capability).mount
        attributes, options = mount_api.split_options(wanted.mount_flags)
        if use.readonly:
            attributes |= mount_api.READ_ONLY
        volume = self._volumes.data(volume_id)
        kind = BLOCK if use.block else _kind_of(wanted.fs_type, volume)
        if volume.kind not in {None, kind}:
            raise NotUsable(
                f"volume {quoted(volume_id)} has been {_words(volume.kind)} since its first use, "
                f"it cannot be {_words(kind)}"
            )
        if options and kind == FILES:
            name = options[0].partition("=")[0]
            raise InvalidField(
                f"{_MOUNT}.mount_flags", f"no option of a plain folder: {quoted(name)}"
            )
        with (
            reporting_errors(volume_id),
            volume.mounted(kind, target.size_bytes, options, use.readonly) as mount,
        ):
            yield mount, attributes


def _kind_of(fs_type: str, volume: VolumeData) -> str:
    """Return what a volume for mount access is, or gets; raises InvalidField."""
    if not fs_type:  # the plugin may choose
        return volume.kind if volume.kind in file_systems.KINDS else FILES
    field = f"{_MOUNT}.fs_type"
    if fs_type not in file_systems.KINDS:
        known = ", ".join(file_systems.KINDS)
        raise InvalidField(field, f"must be empty or one of {known}, got {quoted(fs_type)}")
    if volume.kind is None and not file_systems.can_make(fs_type):
        raise InvalidField(field, f"{fs_type} needs mkfs.{fs_type}, which this node does not have")
    return fs_type


def _words(kind: str | None) -> str:
    words = {FILES: "a plain folder", BLOCK: "a block device"}
    return words.get(str(kind), f"an {kind} file system")
