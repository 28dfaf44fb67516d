"""The Cloud service of the control API: the state of the simulated cloud, and changes of it."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from math import ceil
from operator import attrgetter
from typing import Annotated, Any

from pydantic import Field

from mockdriver.cloud import (
    Attachment,
    AttachmentState,
    CallContext,
    Disk,
    DiskSnapshot,
    DiskType,
    Instance,
    InstanceState,
    InstanceType,
    Zone,
    slots,
)
from mockdriver.cloud.errors import InstanceNotRunning, quoted
from mockdriver.cloud.resources import GIB, NO_TAGS
from mockdriver.cloud.store import Store
from mockdriver.control.errors import AttachmentGone
from mockdriver.control.messages import (
    changed,
    message,
    page,
    required,
    to_dict,
)
from mockdriver.control.v1 import cloud_pb2 as pb
from mockdriver.driver import volume_limits
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.errors import DriverError
from mockdriver.scenario.build import PUBLISHED_TAGS, add_instance, add_snapshot, plan_instance
from mockdriver.scenario.cloud_model import (
    ApiName,
    CloudSettingsModel,
    DiskModel,
    DiskTypeModel,
    InstanceTypeModel,
    NewInstance,
    QuotaModel,
    SnapshotModel,
    TransitionsModel,
)
from mockdriver.scenario.codec import data, record, short_data
from mockdriver.scenario.driver_model import reason_problems
from mockdriver.scenario.provider_model import provider
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import InvalidInput
from mockdriver.validation.field_types import Id, Tags, wait_text
from mockdriver.validation.models import validate

MAX_AT_ONCE = 1_000
"""Network interfaces that one call adds or removes."""

DEFAULT_PAGE_SIZE = 1_000

_ALL = 1_000_000
"""What costs next to nothing comes in pages that only the size of an answer limits."""

_Count = Annotated[int, Field(ge=0, le=MAX_AT_ONCE)]

Rpc = Callable[["CloudService", Any, CallContext], Any]


def _list(answer: type[Any], page_size: int = _ALL) -> Rpc:
    """Return the RPC that lists the table after which the answer's first field is named."""
    name = answer.DESCRIPTOR.fields[0].name

    def found(store: Store, request: Any) -> tuple[list[tuple[int, Any]], int]:
        """Return all records, or those of an instance or a disk, and the last place."""
        table = getattr(store, name)
        if disk := getattr(request, "disk", ""):
            store.disks[disk]
        if instance := getattr(request, "instance", ""):
            store.instances[instance]
            if name == "disks":
                ids = [item.disk for item in store.attachments_on(instance)]
                return sorted([(table.place(id), table[id]) for id in ids]), table.last_place
        return table.items(), table.last_place

    def rpc(self: CloudService, request: Any, caller: CallContext) -> Any:
        cloud = self._world.cloud

        def show(place: int) -> Any:
            def seen(store: Store) -> Any:
                record = getattr(store, name).at(place)
                return None if record is None else self._message(store, record)

            return cloud.inspect(seen)

        records, last_place = cloud.inspect(lambda store: found(store, request))
        return page(answer, request, records, last_place, show, page_size)

    return rpc


def _get(table: str, *key: str) -> Rpc:
    """Return the RPC that shows the record of a table that has the key in the request."""
    key_of = attrgetter(*key)

    def rpc(self: CloudService, request: Any, caller: CallContext) -> Any:
        required(request, *key)
        return self._show(lambda store: getattr(store, table)[key_of(request)])

    return rpc


class CloudService:
    """What each RPC does is said in cloud.proto."""

    def __init__(self, world: ServerState) -> None:
        self._world = world
        self._operator = world.cloud.operator

    def GetCloud(self, request: pb.GetCloudRequest, caller: CallContext) -> Any:
        def summary(store: Store) -> pb.CloudSummary:
            tables = (
                "instance_types",
                "disk_types",
                "instances",
                "network_interfaces",
                "disks",
                "attachments",
                "snapshots",
            )
            counts = {name: len(getattr(store, name)) for name in tables}
            zones = [zone.name for zone in store.zones]
            return message(pb.CloudSummary, store.region, zones=zones, **counts)

        return self._world.cloud.inspect(summary)

    def GetCloudSettings(self, request: pb.GetCloudSettingsRequest, caller: CallContext) -> Any:
        return pb.CloudSettings(**data(self._world.cloud.settings, CloudSettingsModel))

    def ChangeCloudSettings(self, request: pb.CloudSettings, caller: CallContext) -> Any:
        changes = {key: value or None for key, value in to_dict(request).items()}
        settings = self._operator.change_settings(
            lambda present: changed(present, CloudSettingsModel, changes)
        )
        return pb.CloudSettings(**data(settings, CloudSettingsModel))

    # ------------------------------------------------------------------- records and their messages

    def _show(self, find: Callable[[Store], object]) -> Any:
        """Return the message of what is found, with what is on it now."""
        return self._world.cloud.inspect(lambda store: self._message(store, find(store)))

    def _message(self, store: Store, record: object) -> Any:
        match record:
            case Zone(name):
                return message(
                    pb.Zone,
                    record,
                    available_gib=store.available_bytes(name) // GIB,
                    accessible_topology=self._world.driver.topology_of_zone(name),
                )
            case Instance():
                return self._instance(store, record)
            case Disk(id):
                instances = [attachment.instance for attachment in store.attachments_of(id)]
                return message(pb.Disk, record, instances=instances, **_sizes(record))
            case DiskSnapshot():
                waits_for = _waits_for(store, record)
                return message(pb.DiskSnapshot, record, waits_for=waits_for, **_sizes(record))
            case Attachment():
                return self._attachment(store, record)
        return message(getattr(pb, type(record).__name__), record)

    def _instance(self, store: Store, instance: Instance) -> pb.Instance:
        type_, attachments = store.type_of(instance), store.attachments_on(instance.id)
        boot_disks = [item.disk for item in attachments if item.boot]
        return message(
            pb.Instance,
            instance,
            type=instance.type or "",
            network_interfaces=[item.id for item in store.interfaces_on(instance.id)],
            boot_disk=boot_disks[0] if boot_disks else None,
            attachments=[self._attachment(store, item) for item in attachments],
            slots=type_.slots,
            gpus=type_.gpus,
            local_disks=type_.local_disks,
            slot_users=store.slot_users(instance),
        )

    def _attachment(self, store: Store, item: Attachment) -> pb.Attachment:
        instance = store.instances.get(item.instance)
        type_ = slots.UNTYPED if instance is None else store.type_of(instance)
        return message(
            pb.Attachment,
            item,
            out_of_band=is_out_of_band(item.tags),
            uses_slot=type_.boot_disk_uses_slot or not item.boot,
            waits_for=_waits_for(store, item),
        )

    # ------------------------------------------------------------------------------ zones and types

    ListZones = _list(pb.ListZonesResponse)

    def AddZone(self, request: pb.AddZoneRequest, caller: CallContext) -> Any:
        required(request, "name")
        zone = self._operator.add_zone(validate(Id, request.name, "name"))
        return self._show(lambda _: zone)

    def RemoveZone(self, request: pb.RemoveZoneRequest, caller: CallContext) -> None:
        required(request, "name")
        self._operator.remove_zone(request.name, force=request.force)

    ListInstanceTypes = _list(pb.ListInstanceTypesResponse)
    GetInstanceType = _get("instance_types", "name")

    def AddInstanceType(self, request: pb.AddInstanceTypeRequest, caller: CallContext) -> Any:
        new = to_dict(request.instance_type, "name")
        name = validate(Id, request.instance_type.name, "instance_type", "name")
        own = validate(InstanceTypeModel, new, "instance_type")
        model = provider(self._world.cloud.settings.provider).instance_type(name, own)
        type_ = record(InstanceType, model, name=name)
        self._operator.add_instance_type(type_)
        return self._show(lambda _: type_)

    def ChangeInstanceType(self, request: pb.InstanceType, caller: CallContext) -> Any:
        required(request, "name")
        changes = to_dict(request, "name")
        type_ = self._operator.change_type(
            request.name, lambda present: changed(present, InstanceTypeModel, changes)
        )
        return self._show(lambda _: type_)

    def RemoveInstanceType(
        self, request: pb.RemoveInstanceTypeRequest, caller: CallContext
    ) -> None:
        required(request, "name")
        self._operator.remove_instance_type(request.name, force=request.force)

    ListDiskTypes = _list(pb.ListDiskTypesResponse)
    GetDiskType = _get("disk_types", "name")

    def AddDiskType(self, request: pb.DiskType, caller: CallContext) -> Any:
        required(request, "name")
        model = validate(DiskTypeModel, to_dict(request, "name"))
        type_ = record(DiskType, model, name=validate(Id, request.name, "name"))
        self._operator.add_disk_type(type_)
        return self._show(lambda _: type_)

    def ChangeDiskType(self, request: pb.DiskType, caller: CallContext) -> Any:
        required(request, "name")
        type_ = self._operator.change_disk_type(
            request.name, lambda present: changed(present, DiskTypeModel, to_dict(request, "name"))
        )
        return self._show(lambda _: type_)

    def RemoveDiskType(self, request: pb.RemoveDiskTypeRequest, caller: CallContext) -> None:
        required(request, "name")
        self._operator.remove_disk_type(request.name)

    # ------------------------------------------------------------------------------------ instances

    ListInstances = _list(pb.ListInstancesResponse, DEFAULT_PAGE_SIZE)
    GetInstance = _get("instances", "id")

    def AddInstance(self, request: pb.Instance, caller: CallContext) -> Any:
        _warn_about_reasons(request.health)
        required(request, "id")
        new = _given(request)
        if "network_interface_count" in new:
            if "network_interfaces" in new:
                problem = "cannot be combined with network_interfaces"
                raise InvalidInput(("network_interface_count",), problem)
            count = new.pop("network_interface_count")
            new["network_interfaces"] = validate(_Count, count, "network_interface_count")
        cloud = self._world.cloud
        zone = cloud.inspect(lambda store: store.region.default_zone)
        plan = plan_instance(validate(NewInstance, new), request.id, zone=zone)
        for key, id in plan.disks():
            self._world.loaded.driver.check_volume_id(id, key)
        instance = add_instance(cloud, plan, force=request.force)
        return self._show(lambda _: instance)

    def ChangeInstance(self, request: pb.Instance, caller: CallContext) -> Any:
        _warn_about_reasons(request.health)
        required(request, "id")
        changes = to_dict(request, "force")
        if "type" in changes:
            changes["type"] = request.type or None
        instance = self._operator.change_instance(
            request.id, lambda present: changed(present, NewInstance, changes), force=request.force
        )
        if instance.state is InstanceState.STOPPED:
            self._drop_mounts(request.id)
        return self._show(lambda _: instance)

    def StopInstance(self, request: pb.StopInstanceRequest, caller: CallContext) -> Any:
        return self.ChangeInstance(pb.Instance(id=request.id, state=InstanceState.STOPPED), caller)

    def StartInstance(self, request: pb.StartInstanceRequest, caller: CallContext) -> Any:
        return self.ChangeInstance(pb.Instance(id=request.id, state=InstanceState.RUNNING), caller)

    def RebootInstance(self, request: pb.RebootInstanceRequest, caller: CallContext) -> Any:
        instance = self.GetInstance(request, caller)
        if instance.state == InstanceState.STOPPED:
            raise InstanceNotRunning(request.id)
        self._drop_mounts(request.id)
        return instance

    def RemoveInstance(self, request: pb.RemoveInstanceRequest, caller: CallContext) -> None:
        required(request, "id")
        self._operator.terminate_instance(request.id)
        self._drop_mounts(request.id)

    def _drop_mounts(self, node_id: str) -> None:
        self._world.mounts.forget_node(node_id, self._world.driver.targets)

    def GetNodeInfo(self, request: pb.GetNodeInfoRequest, caller: CallContext) -> pb.NodeInfo:
        required(request, "node_id")

        def info(store: Store) -> pb.NodeInfo:
            described = store.describe(request.node_id)
            instance = described.instance
            if instance.type is not None:
                store.instance_types[instance.type]  # one that has gone is not found
            topology = self._world.driver.node_topology(instance, store.type_of(instance))
            return message(
                pb.NodeInfo,
                volume_limits.controller_side_limit(described, store.type_of(instance)),
                node_id=instance.id,
                accessible_topology=dict(topology.segments) if topology else {},
            )

        return self._world.cloud.inspect(info)

    # --------------------------------------------------------------------------- network interfaces

    ListNetworkInterfaces = _list(pb.ListNetworkInterfacesResponse)

    def AddNetworkInterface(
        self, request: pb.AddNetworkInterfaceRequest, caller: CallContext
    ) -> Any:
        count = _count(request)
        id = validate(Id, request.id, "id") if request.id else None
        added = self._operator.add_network_interfaces(request.instance, count, id)
        shown = [message(pb.NetworkInterface, interface) for interface in added]
        return pb.AddNetworkInterfaceResponse(network_interfaces=shown)

    def RemoveNetworkInterface(
        self, request: pb.RemoveNetworkInterfaceRequest, caller: CallContext
    ) -> None:
        count = _count(request)
        self._operator.remove_network_interfaces(request.instance, count, request.id or None)

    # ---------------------------------------------------------------------------------------- disks

    ListDisks = _list(pb.ListDisksResponse, DEFAULT_PAGE_SIZE)
    GetDisk = _get("disks", "id")

    def AddDisk(self, request: pb.Disk, caller: CallContext) -> Any:
        _warn_about_reasons(request.health)
        required(request, "id")
        self._world.loaded.driver.check_volume_id(request.id, "id")
        model = validate(DiskModel, _given(request))
        zone = model.zone or self._world.cloud.inspect(lambda store: store.region.default_zone)
        disk = record(Disk, model, zone=zone)
        self._operator.add_disk(disk, check_room=not request.force)
        return self._show(lambda _: disk)

    def ChangeDisk(self, request: pb.Disk, caller: CallContext) -> Any:
        _warn_about_reasons(request.health)
        required(request, "id")
        changes = to_dict(request, "force", "set_tags", "remove_tags")
        if "type" in changes:
            changes["type"] = request.type or None
        set_tags = validate(Tags, dict(request.set_tags), "set_tags")

        def new(present: Disk) -> Disk:
            tags = {**changes.get("tags", present.tags), **set_tags}
            kept = {key: value for key, value in tags.items() if key not in request.remove_tags}
            return changed(present, DiskModel, {**changes, "tags": kept})

        disk = self._operator.change_disk(request.id, new, force=request.force)
        return self._show(lambda _: disk)

    def RemoveDisk(self, request: pb.RemoveDiskRequest, caller: CallContext) -> None:
        required(request, "id")
        self._operator.remove_disk(request.id, force=request.force)
        self._world.driver.contents.remove(request.id)

    # ------------------------------------------------------------------------------------ snapshots

    ListDiskSnapshots = _list(pb.ListDiskSnapshotsResponse, DEFAULT_PAGE_SIZE)
    GetDiskSnapshot = _get("snapshots", "id")

    def AddDiskSnapshot(self, request: pb.DiskSnapshot, caller: CallContext) -> Any:
        required(request, "id", "disk")
        self._world.loaded.driver.check_volume_id(request.id, "id")
        model = validate(SnapshotModel, _given(request))
        snapshot = add_snapshot(self._world.cloud, model)
        try:
            self._world.driver.contents.copy({snapshot.disk: snapshot.id})
        except DriverError:
            self._operator.remove_snapshot(snapshot.id)
            raise
        return self._show(lambda _: snapshot)

    def RemoveDiskSnapshot(
        self, request: pb.RemoveDiskSnapshotRequest, caller: CallContext
    ) -> None:
        required(request, "id")
        self._operator.remove_snapshot(request.id)
        self._world.driver.contents.remove(request.id)

    # ---------------------------------------------------------------------------------- attachments

    ListAttachments = _list(pb.ListAttachmentsResponse)
    GetAttachment = _get("attachments", "disk", "instance")

    def Attach(self, request: pb.AttachRequest, caller: CallContext) -> Any:
        required(request, "instance", "disk")
        self._world.loaded.driver.check_volume_id(request.disk, "disk")
        made = self._operator.attach(
            request.disk,
            request.instance,
            tags=PUBLISHED_TAGS if request.published else NO_TAGS,
            immediately=request.immediately,
            force=request.force,
            make=True,
            any_zone=not self._world.driver.has_topology,
        )
        if request.wait:
            settled = self._operator.wait_until_settled(made, caller)
            if settled is None:
                text = f"disk {quoted(request.disk)} was detached from instance "
                text += f"{quoted(request.instance)} while this call waited for it"
                raise AttachmentGone(text)
            made = settled
        return self._show(lambda _: made)

    def Detach(self, request: pb.DetachRequest, caller: CallContext) -> pb.DetachResponse:
        required(request, "instance", "disk")
        leaving = self._operator.detach(
            request.disk, request.instance, immediately=request.immediately, force=request.force
        )
        if leaving is not None and request.wait:
            leaving = self._operator.wait_until_settled(leaving, caller)
        return pb.DetachResponse(attachment=self._show(lambda _: leaving) if leaving else None)

    def ChangeAttachment(self, request: pb.ChangeAttachmentRequest, caller: CallContext) -> Any:
        required(request, "instance", "disk")
        state = validate(AttachmentState, request.state, "state") if request.state else None
        attachment = self._operator.change_attachment(
            request.disk,
            request.instance,
            state=state,
            set_tags=validate(Tags, dict(request.set_tags), "set_tags"),
            remove_tags=frozenset(request.remove_tags),
        )
        return self._show(lambda _: attachment)

    def Release(self, request: pb.ReleaseRequest, caller: CallContext) -> pb.ReleaseResponse:
        released = self._operator.release(
            instance=request.instance or None, disk=request.disk or None
        )
        return pb.ReleaseResponse(released=released)

    # ------------------------------------------------------------------------- transitions and APIs

    def GetTransitions(
        self, request: pb.GetTransitionsRequest, caller: CallContext
    ) -> pb.Transitions:
        transitions = self._world.cloud.inspect(lambda store: store.region.transitions)
        return pb.Transitions(**data(transitions, TransitionsModel))

    def SetTransitions(
        self, request: pb.SetTransitionsRequest, caller: CallContext
    ) -> pb.Transitions:
        new = to_dict(request)
        model = validate(TransitionsModel, new)
        set_now = self._operator.set_transitions(**{name: getattr(model, name) for name in new})
        return pb.Transitions(**data(set_now, TransitionsModel))

    def ListApis(self, request: pb.ListApisRequest, caller: CallContext) -> pb.ListApisResponse:
        return pb.ListApisResponse(apis=self._apis())

    def SetQuota(self, request: pb.SetQuotaRequest, caller: CallContext) -> pb.Api:
        required(request, "api")
        validate(ApiName, request.api, "api")
        quota = validate(QuotaModel, to_dict(request.quota), "quota").quota()
        self._world.cloud.api.set_quota(request.api, quota)
        return next(api for api in self._apis() if api.name == request.api)

    def _apis(self) -> Iterator[pb.Api]:
        api = self._world.cloud.api
        for meter in api.meters():
            quota = pb.Quota(**short_data(api.quota(meter.name), QuotaModel))
            yield message(pb.Api, meter, quota=quota)


def _sizes(item: Disk | DiskSnapshot) -> dict[str, int | None]:
    exact = item.size_bytes if item.size_bytes % GIB else None
    return {"size_gib": ceil(item.size_gib), "size_bytes": exact}


def _waits_for(store: Store, item: Attachment | DiskSnapshot) -> str | None:
    if item.pending is None:
        return None
    return wait_text(item.pending.left(store.now_seconds))


def _warn_about_reasons(health: Iterable[str]) -> None:
    for problem in reason_problems(health):
        logging.getLogger("mockdriver").warning("%s", problem)


def _given(request: Any) -> dict[str, Any]:
    """Return what a request gives of a new resource: an empty text is none."""
    return {key: value for key, value in to_dict(request, "force").items() if value != ""}


def _count(request: Any) -> int:
    required(request, "instance")
    count: int = validate(_Count, request.count, "count")
    if request.id and count > 1:
        raise InvalidInput(("count",), f"must be 1 when id is set, got {count}")
    return count or 1
