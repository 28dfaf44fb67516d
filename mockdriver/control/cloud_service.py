"""The control API's Cloud service, which inspects and changes the simulated cloud."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace
from math import ceil
from operator import attrgetter
from typing import Any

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
    Region,
    Zone,
    slots,
)
from mockdriver.cloud.disk_defaults import replicas_of, with_replicas
from mockdriver.cloud.errors import InstanceNotRunning, InstanceTypeNotFound
from mockdriver.cloud.resources import GIB, NO_TAGS
from mockdriver.cloud.store import Store
from mockdriver.control.errors import AttachmentGone
from mockdriver.control.messages import message, required, to_dict
from mockdriver.control.paging import build_page, candidates
from mockdriver.control.updates import (
    InterfaceCount,
    apply_changes,
    cleared_values,
    scenario_fields,
)
from mockdriver.control.v1 import cloud_pb2 as pb
from mockdriver.driver.access import is_out_of_band
from mockdriver.driver.region_info import RegionInfo
from mockdriver.message_text import quoted, single_quoted
from mockdriver.request_errors import DriverError
from mockdriver.scenario import instance_types
from mockdriver.scenario.build import PUBLISHED_TAGS, add_instance, add_snapshot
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
from mockdriver.scenario.codec import data, data_without_defaults, record
from mockdriver.scenario.flags import ATTACH_LIMIT_TYPE, limited_type
from mockdriver.scenario.joining import plan_from_template
from mockdriver.scenario.locations import listed_disks, zone_for, zone_in_id
from mockdriver.scenario.plans import plan_instance
from mockdriver.scenario.provider_model import provider
from mockdriver.scenario.resource_warnings import zone_in_id_notices
from mockdriver.scenario.unused_settings import resource_messages, surprising_defaults
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import NOTICE, InvalidInput, Message
from mockdriver.validation.field_types import Id, Tags, format_wait
from mockdriver.validation.models import validate

DEFAULT_PAGE_SIZE = 1_000

_UNLIMITED = 1_000_000
"""The default page size for small records. It is so high that only the byte limit ends a page."""

_DRIVER_TAG_PREFIX = "csi-"

_NO_DEVICES = {"attached": 0, "published": 0, "network_interfaces": 0, "boot_disk": "false"}
"""What the clients send for None or an empty list."""

Rpc = Callable[["CloudService", Any, CallContext], Any]


def _list(response_type: type[Any], page_size: int = _UNLIMITED) -> Rpc:
    """Build the handler of a List RPC.

    The first field of `response_type`, such as `disks`, names the table of the store to list.
    """
    name = response_type.DESCRIPTOR.fields[0].name

    def rpc(self: CloudService, request: Any, caller: CallContext) -> Any:
        cloud = self._state.cloud

        def message_at(position: int) -> Any:
            def convert(store: Store) -> Any:
                record = getattr(store, name).at(position)
                return None if record is None else self._message(store, record)

            return cloud.inspect(convert)

        records, last_position = cloud.inspect(
            lambda store: (candidates(store, name, request), getattr(store, name).last_position)
        )
        return build_page(response_type, request, records, last_position, message_at, page_size)

    return rpc


def _get(table: str, *key: str) -> Rpc:
    """Build the handler of a Get RPC for `table`. `key` names the request fields to look up."""
    key_of = attrgetter(*key)

    def rpc(self: CloudService, request: Any, caller: CallContext) -> Any:
        required(request, *key)
        return self._describe(lambda store: getattr(store, table)[key_of(request)])

    return rpc


class CloudService:
    """The RPCs are documented in cloud.proto."""

    def __init__(self, server_state: ServerState) -> None:
        self._state = server_state
        self._operator = server_state.cloud.operator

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

        return self._state.cloud.inspect(summary)

    def GetCloudSettings(self, request: pb.GetCloudSettingsRequest, caller: CallContext) -> Any:
        return pb.CloudSettings(**data(self._state.cloud.settings, CloudSettingsModel))

    def ChangeCloudSettings(self, request: pb.CloudSettings, caller: CallContext) -> Any:
        changes = scenario_fields(request)
        notices = list(cleared_values(self._state.cloud.settings, CloudSettingsModel, changes))
        settings = self._operator.change_settings(
            lambda current: apply_changes(
                current, CloudSettingsModel, changes, merge_maps=request.merge_maps
            )
        )
        return _with_messages(self._checked(settings, changes), notices)

    # --------------------------------------------------------------- converting records to messages

    def _describe(self, find: Callable[[Store], object]) -> Any:
        """Look up a record and convert it to a message, with its current related resources."""
        return self._state.cloud.inspect(lambda store: self._message(store, find(store)))

    def _checked(self, record: object, changed: Collection[str] | None = None) -> Any:
        """Describe a new record with its warnings, or a record with those of its `changed` keys."""
        if isinstance(record, Region):
            response = pb.CloudSettings(**data(record, CloudSettingsModel))
        else:
            response = self._describe(lambda _: record)
        with self._state.cloud.core as store:
            messages = list(resource_messages(record, store, self._state.loaded))
        if changed is not None:
            messages = [item for item in messages if item.key in changed and item.key != "id"]
        return _with_messages(response, messages)

    def _message(self, store: Store, record: object) -> Any:
        match record:
            case Zone(name):
                return message(
                    pb.Zone,
                    record,
                    available_gib=store.available_bytes(name) // GIB,
                    accessible_topology=self._state.driver.topology_of_zone(name),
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
        return self._describe(lambda _: zone)

    def RemoveZone(self, request: pb.RemoveZoneRequest, caller: CallContext) -> Any:
        required(request, "name")
        self._operator.remove_zone(request.name, force=request.force)
        response = pb.RemoveZoneResponse()
        if RegionInfo(self._state.cloud).new_zones([request.name]):
            text = "CreateVolume adds this zone again on request, unless the scenario lists zones"
            _with_notice(response, text, "name")
        return response

    ListInstanceTypes = _list(pb.ListInstanceTypesResponse)

    def GetInstanceType(self, request: pb.GetInstanceTypeRequest, caller: CallContext) -> Any:
        required(request, "name")
        new_type, notice = self._resolve(request.name)
        response = self._describe(lambda store: new_type or store.instance_types[request.name])
        return _with_notice(response, notice)

    def _resolve(self, type_name: str | None) -> instance_types.Resolved:
        """Return the type to add to the cloud for this name, if any, and a notice for the user.

        Raises InstanceTypeNotFound with a hint if the name is unknown.
        """

        def resolve(store: Store) -> instance_types.Resolved:
            resolved = instance_types.resolve(store, type_name)
            if type_name and not resolved.type and type_name not in store.instance_types:
                problem = instance_types.unknown_type_error(store, type_name)
                raise InstanceTypeNotFound.with_message(str(problem))
            return resolved

        return self._state.cloud.inspect(resolve)

    def AddInstanceType(self, request: pb.AddInstanceTypeRequest, caller: CallContext) -> Any:
        fields = scenario_fields(request.instance_type, "name")
        name = validate(Id, request.instance_type.name, "instance_type", "name")
        declared = validate(InstanceTypeModel, fields, "instance_type")
        if "slots" not in fields:  # An explicit null asks for no limit.
            declared = limited_type(declared, self._state.loaded.flags.attach_limit)
        provider_name = self._state.cloud.settings.provider
        model = provider(provider_name).instance_type(name, declared)
        type_ = record(InstanceType, model, name=name)
        self._operator.add_instance_type(type_)
        response = self._checked(type_)
        with self._state.cloud.core as store:
            messages = list(instance_types.definition_warnings(store, name, declared))
        return _with_messages(response, messages)

    def ChangeInstanceType(self, request: pb.InstanceType, caller: CallContext) -> Any:
        required(request, "name")
        changes = scenario_fields(request, "name")
        new_type, notice = self._resolve(request.name)
        profile = provider(self._state.cloud.settings.provider)
        notices = [Message("", notice, NOTICE)] if notice and "slots" not in changes else []

        def update(current: InstanceType) -> InstanceType:
            notices.extend(cleared_values(current, InstanceTypeModel, changes))
            new = apply_changes(current, InstanceTypeModel, changes, merge_maps=request.merge_maps)
            has_real_limits = current.disk_types == profile.disk_limits(current.name, current.slots)
            if has_real_limits and "disk_types" not in changes:
                return replace(new, disk_types=profile.disk_limits(new.name, new.slots))
            return new

        type_ = self._operator.change_type(request.name, update, new_type=new_type)
        if "slots" in changes and "disk_types" not in changes:
            notices += instance_types.lower_disk_limits(type_)
        return _with_messages(self._checked(type_, {*changes, "slots"}), notices)

    def RemoveInstanceType(
        self, request: pb.RemoveInstanceTypeRequest, caller: CallContext
    ) -> None:
        required(request, "name")
        self._operator.remove_instance_type(request.name, force=request.force)

    ListDiskTypes = _list(pb.ListDiskTypesResponse)
    GetDiskType = _get("disk_types", "name")

    def AddDiskType(self, request: pb.DiskType, caller: CallContext) -> Any:
        required(request, "name")
        model = validate(DiskTypeModel, scenario_fields(request, "name"))
        type_ = record(DiskType, model, name=validate(Id, request.name, "name"))
        real = self._provider_disk_type(type_.name)
        self._operator.add_disk_type(type_, replaces=real)
        response = self._checked(type_)
        if real is not None and real.replicas > 1 and not request.HasField("replicas"):
            text = (
                f"defaults to 1, but the replaced type had {real.replicas}; ChangeDiskType keeps it"
            )
            _with_notice(response, text, "replicas")
        return response

    def _provider_disk_type(self, name: str) -> DiskType | None:
        """Return the provider's definition of a disk type, or None if it has none.

        AddDiskType may replace that definition, so that a story which adds a type keeps working
        after the provider's catalog gains a type with the same name.
        """
        profile = provider(self._state.cloud.settings.provider)
        if name not in profile.cloud.disk_types:
            return None
        return record(DiskType, profile.disk_type(name), name=name)

    def ChangeDiskType(self, request: pb.DiskType, caller: CallContext) -> Any:
        required(request, "name")
        changes = scenario_fields(request, "name")
        previous = self._state.cloud.inspect(lambda store: store.disk_types[request.name])
        type_ = self._operator.change_disk_type(
            request.name,
            lambda current: apply_changes(
                current, DiskTypeModel, changes, merge_maps=request.merge_maps
            ),
        )
        notices = cleared_values(previous, DiskTypeModel, changes)
        return _with_messages(self._checked(type_, changes), notices)

    def RemoveDiskType(self, request: pb.RemoveDiskTypeRequest, caller: CallContext) -> None:
        required(request, "name")
        self._operator.remove_disk_type(request.name)

    # ------------------------------------------------------------------------------------ instances

    ListInstances = _list(pb.ListInstancesResponse, DEFAULT_PAGE_SIZE)
    GetInstance = _get("instances", "id")

    def AddInstance(self, request: pb.Instance, caller: CallContext) -> Any:
        required(request, "id")
        fields = _new_resource_fields(request)
        cloud, template = self._state.cloud, self._state.loaded.instance_template
        has_limit = self._state.loaded.flags.attach_limit is not None
        model = validate(NewInstance, {"type": ATTACH_LIMIT_TYPE if has_limit else None} | fields)
        notices: list[Message] = []
        has_boot_disk = bool(cloud.settings.id_formats.boot_disk)
        if template is not None and self._state.joins(request.id):
            usual = plan_from_template(cloud, template, request.id, {})
            notices += cleared_values(usual.instance, NewInstance, fields)
            has_boot_disk = bool(usual.with_boot_disk_of(cloud.settings).boot_disk)
            plan = plan_from_template(cloud, template, request.id, fields)
        else:
            with cloud.core as store:
                zone = zone_for(store, request.id, listed_disks(model))
            plan = plan_instance(model, request.id, zone=zone)
        if has_boot_disk and model.boot_disk is False:
            notices.append(
                Message(
                    "boot_disk", "the instance gets none; for the usual one, omit the field", NOTICE
                )
            )
        for key, id in plan.disks():
            self._state.loaded.driver.check_volume_id(id, key)
        new_type, notice = self._resolve(plan.instance.type)
        instance = add_instance(cloud, plan, new_type=new_type, force=request.force)
        return _with_messages(_with_notice(self._checked(instance), notice), notices)

    def ChangeInstance(self, request: pb.Instance, caller: CallContext) -> Any:
        required(request, "id")
        self._admit(request.id)
        changes = scenario_fields(request)
        previous = self._state.cloud.inspect(lambda store: store.instances[request.id])
        notices = list(cleared_values(previous, NewInstance, changes))
        for key, empty in _NO_DEVICES.items():
            if changes.get(key) == empty:
                del changes[key]
                notices.append(Message(key, "ChangeInstance removes no devices", NOTICE))
        # The instance's current type may have been removed from the cloud. The instance can keep
        # it, so resolve the type only if the request changes it.
        new_type, notice = self._resolve(
            None if request.type == previous.type else changes.get("type")
        )
        instance = self._operator.change_instance(
            request.id,
            lambda current: apply_changes(
                current, NewInstance, changes, merge_maps=request.merge_maps
            ),
            new_type=new_type,
            force=request.force,
        )
        if instance.state is InstanceState.STOPPED:
            self._drop_mounts(request.id)
        return _with_messages(_with_notice(self._checked(instance, changes), notice), notices)

    def StopInstance(self, request: pb.StopInstanceRequest, caller: CallContext) -> Any:
        return self.ChangeInstance(pb.Instance(id=request.id, state=InstanceState.STOPPED), caller)

    def StartInstance(self, request: pb.StartInstanceRequest, caller: CallContext) -> Any:
        return self.ChangeInstance(pb.Instance(id=request.id, state=InstanceState.RUNNING), caller)

    def RebootInstance(self, request: pb.RebootInstanceRequest, caller: CallContext) -> Any:
        self._admit(request.id)
        instance = self.GetInstance(request, caller)
        if instance.state == InstanceState.STOPPED:
            raise InstanceNotRunning(request.id)
        self._drop_mounts(request.id)
        return instance

    def RemoveInstance(self, request: pb.RemoveInstanceRequest, caller: CallContext) -> None:
        required(request, "id")
        self._admit(request.id)
        self._operator.terminate_instance(request.id)
        self._drop_mounts(request.id)

    def FillInstance(self, request: pb.FillInstanceRequest, caller: CallContext) -> Any:
        required(request, "id")
        self._admit(request.id)
        return pb.FillInstanceResponse(disks=self._operator.fill_instance(request.id))

    def _admit(self, node_id: str) -> None:
        """Let a node join, so that a test can prepare it before the CO's first call."""
        self._state.driver.joining.admit(node_id)

    def _drop_mounts(self, node_id: str) -> None:
        self._state.mounts.forget_node(node_id, self._state.driver.targets)

    def GetNodeInfo(self, request: pb.GetNodeInfoRequest, caller: CallContext) -> pb.NodeInfo:
        required(request, "node_id")
        self._admit(request.node_id)

        def info(store: Store) -> pb.NodeInfo:
            described = store.describe(request.node_id)
            instance = described.instance
            if instance.type is not None:
                store.instance_types[instance.type]  # raises if the type was removed
            topology = self._state.driver.node_topology(instance, store.type_of(instance))
            return message(
                pb.NodeInfo,
                self._state.driver.node_info(described, store.type_of(instance)),
                node_id=instance.id,
                accessible_topology=dict(topology.segments) if topology else {},
            )

        return self._state.cloud.inspect(info)

    # --------------------------------------------------------------------------- network interfaces

    ListNetworkInterfaces = _list(pb.ListNetworkInterfacesResponse)

    def AddNetworkInterface(
        self, request: pb.AddNetworkInterfaceRequest, caller: CallContext
    ) -> Any:
        count = _interface_count(request)
        id = validate(Id, request.id, "id") if request.id else None
        self._admit(request.instance)
        added = self._operator.add_network_interfaces(request.instance, count, id)
        messages = [message(pb.NetworkInterface, interface) for interface in added]
        return pb.AddNetworkInterfaceResponse(network_interfaces=messages)

    def RemoveNetworkInterface(
        self, request: pb.RemoveNetworkInterfaceRequest, caller: CallContext
    ) -> None:
        count = _interface_count(request)
        self._admit(request.instance)
        self._operator.remove_network_interfaces(request.instance, count, request.id or None)

    # ---------------------------------------------------------------------------------------- disks

    ListDisks = _list(pb.ListDisksResponse, DEFAULT_PAGE_SIZE)
    GetDisk = _get("disks", "id")

    def AddDisk(self, request: pb.Disk, caller: CallContext) -> Any:
        required(request, "id")
        self._state.loaded.driver.check_volume_id(request.id, "id")
        model = validate(DiskModel, _new_resource_fields(request))
        cloud = self._state.cloud
        zone = model.zone or cloud.inspect(lambda store: zone_for(store, model.id))
        disk = record(Disk, model, zone=zone)
        if not request.no_replica_zones:
            disk = cloud.inspect(lambda store: with_replicas(store, disk))
        adds_zone = zone not in (model.zone, zone_in_id(model.id), *cloud.zones())
        self._operator.add_disk(disk, check_room=not request.force)
        with cloud.core as store:
            messages = list(surprising_defaults(model, store))
            if adds_zone and not store.instances:
                text = f"the disk is in {quoted(zone)} by default, which adds that zone"
                messages.append(Message("zone", text, NOTICE))
        return _with_messages(self._checked(disk), messages)

    def ChangeDisk(self, request: pb.Disk, caller: CallContext) -> Any:
        required(request, "id")
        changes = scenario_fields(request, "set_tags", "remove_tags")
        set_tags = validate(Tags, dict(request.set_tags), "set_tags")
        notices: list[Message] = []

        def update(current: Disk) -> Disk:
            notices.extend(cleared_values(current, DiskModel, changes))
            keeps_all = request.merge_maps or "tags" not in changes
            kept = {
                key: value
                for key, value in current.tags.items()
                if keeps_all or key.startswith(_DRIVER_TAG_PREFIX)
            }
            tags = kept | (changes.get("tags") or {}) | set_tags
            remaining = {
                key: value for key, value in tags.items() if key not in request.remove_tags
            }
            disk = apply_changes(current, DiskModel, {**changes, "tags": remaining})
            if disk.type == current.type or request.no_replica_zones:
                return disk
            store = self._state.cloud.core.store
            becomes_zonal = disk.type and replicas_of(store, disk) == 1 < replicas_of(
                store, current
            )
            if becomes_zonal and "replica_zones" not in changes:
                return replace(disk, replica_zones=())
            return with_replicas(store, disk)

        disk = self._operator.change_disk(request.id, update, force=request.force)
        return _with_messages(self._checked(disk, changes), notices)

    def RemoveDisk(self, request: pb.RemoveDiskRequest, caller: CallContext) -> None:
        required(request, "id")
        self._operator.remove_disk(request.id, force=request.force)
        self._state.driver.contents.remove(request.id)

    # ------------------------------------------------------------------------------------ snapshots

    ListDiskSnapshots = _list(pb.ListDiskSnapshotsResponse, DEFAULT_PAGE_SIZE)
    GetDiskSnapshot = _get("snapshots", "id")

    def AddDiskSnapshot(self, request: pb.DiskSnapshot, caller: CallContext) -> Any:
        required(request, "id")
        self._state.loaded.driver.check_volume_id(request.id, "id")
        model = validate(SnapshotModel, _new_resource_fields(request))
        snapshot = add_snapshot(self._state.cloud, model)
        try:
            self._state.driver.contents.copy({snapshot.disk: snapshot.id})
        except DriverError:
            self._operator.remove_snapshot(snapshot.id, force=True)
            raise
        return self._checked(snapshot)

    def RemoveDiskSnapshot(
        self, request: pb.RemoveDiskSnapshotRequest, caller: CallContext
    ) -> None:
        required(request, "id")
        self._operator.remove_snapshot(request.id, force=request.force)
        self._state.driver.contents.remove(request.id)

    # ---------------------------------------------------------------------------------- attachments

    ListAttachments = _list(pb.ListAttachmentsResponse)
    GetAttachment = _get("attachments", "disk", "instance")

    def Attach(self, request: pb.AttachRequest, caller: CallContext) -> Any:
        required(request, "instance", "disk")
        self._state.loaded.driver.check_volume_id(request.disk, "disk")
        self._admit(request.instance)
        attachment = self._operator.attach(
            request.disk,
            request.instance,
            tags=PUBLISHED_TAGS if request.published else NO_TAGS,
            immediately=request.immediately,
            force=request.force,
            make=True,
            any_zone=not self._state.driver.has_topology,
        )
        if request.wait:
            settled = self._operator.wait_until_settled(attachment, caller)
            if settled is None:
                text = f"disk {single_quoted(request.disk)} was detached from instance "
                text += f"{single_quoted(request.instance)} while this call waited for it"
                raise AttachmentGone(text)
            attachment = settled
        with self._state.cloud.core as store:
            notices = list(zone_in_id_notices(store, "disk", store.disks.get(request.disk)))
        return _with_messages(self._describe(lambda _: attachment), notices)

    def Detach(self, request: pb.DetachRequest, caller: CallContext) -> pb.DetachResponse:
        required(request, "instance", "disk")
        attachment = self._operator.detach(
            request.disk, request.instance, immediately=request.immediately, force=request.force
        )
        if attachment is not None and request.wait:
            attachment = self._operator.wait_until_settled(attachment, caller)
        return pb.DetachResponse(
            attachment=self._describe(lambda _: attachment) if attachment else None
        )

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
        return self._describe(lambda _: attachment)

    def Release(self, request: pb.ReleaseRequest, caller: CallContext) -> pb.ReleaseResponse:
        released = self._operator.release(
            instance=request.instance or None, disk=request.disk or None
        )
        return pb.ReleaseResponse(released=released)

    # ------------------------------------------------------------------------- transitions and APIs

    def GetTransitions(
        self, request: pb.GetTransitionsRequest, caller: CallContext
    ) -> pb.Transitions:
        transitions = self._state.cloud.inspect(lambda store: store.region.transitions)
        return pb.Transitions(**data(transitions, TransitionsModel))

    def SetTransitions(
        self, request: pb.SetTransitionsRequest, caller: CallContext
    ) -> pb.Transitions:
        changes = to_dict(request)
        model = validate(TransitionsModel, changes)
        transitions = self._operator.set_transitions(
            **{name: getattr(model, name) for name in changes}
        )
        return pb.Transitions(**data(transitions, TransitionsModel))

    def ListApis(self, request: pb.ListApisRequest, caller: CallContext) -> pb.ListApisResponse:
        return pb.ListApisResponse(apis=self._apis())

    def SetQuota(self, request: pb.SetQuotaRequest, caller: CallContext) -> pb.Api:
        required(request, "api")
        name = validate(ApiName, request.api, "api")
        fields = to_dict(request.quota)
        model = validate(QuotaModel, fields, "quota")
        previous = data_without_defaults(self._state.cloud.api.quota(name), QuotaModel)
        self._state.cloud.api.set_quota(name, model.quota())
        response = next(api for api in self._apis() if api.name == name)
        ignored = [item._replace(key=f"quota.{item.key}") for item in model.ignored_keys(name)]
        _with_messages(response, ignored)
        if fields and (removed := [key for key in previous if key not in fields]):
            text = f"SetQuota replaces all settings of {name}, so it removed {', '.join(removed)}"
            _with_notice(response, text, "quota")
        return response

    def _apis(self) -> Iterator[pb.Api]:
        api = self._state.cloud.api
        for meter in api.meters():
            quota = pb.Quota(**data_without_defaults(api.quota(meter.name), QuotaModel))
            yield message(pb.Api, meter, quota=quota)


def _sizes(item: Disk | DiskSnapshot) -> dict[str, int | None]:
    exact = item.size_bytes if item.size_bytes % GIB else None
    return {"size_gib": ceil(item.size_gib), "size_bytes": exact}


def _waits_for(store: Store, item: Attachment | DiskSnapshot) -> str | None:
    if item.pending is None:
        return None
    return format_wait(item.pending.remaining(store.now_seconds))


def _with_messages(response: Any, messages: Iterable[Message]) -> Any:
    """Log messages, and add them to a response."""
    for item in messages:
        label = "notice: " if item.severity is NOTICE else ""
        logging.getLogger(__name__).warning("%s%s", label, item)
        item.add_to(response)
    return response


def _with_notice(response: Any, text: str, key: str = "") -> Any:
    return _with_messages(response, [Message(key, text, NOTICE)] if text else [])


def _new_resource_fields(request: Any) -> dict[str, Any]:
    """Return the fields of an Add request, treating empty strings as unset."""
    return {key: value for key, value in scenario_fields(request).items() if value != ""}


def _interface_count(request: Any) -> int:
    required(request, "instance")
    count: int = validate(InterfaceCount, request.count, "count")
    if request.id and count > 1:
        raise InvalidInput(("count",), f"must be 1 when id is set, got {count}")
    return count if request.HasField("count") and not request.id else 1
