"""A resource gets the same zone, type and limits whether it is declared, added or created."""

import pytest

from mockdriver.scenario.flags import Flags
from mockdriver.scenario.loader import load, loads
from mockdriver.validation.errors import ScenarioErrors
from tests.control.small_server import SmallServer
from tests.settings.probes import (
    control,
    create,
    field,
    label,
    labels,
    limit,
    observe,
    publish,
    then,
    volume,
)

IN_C = "projects/p/zones/us-central1-c/instances/n"
DISK_IN_A, DISK_IN_C = (f"projects/p/zones/us-central1-{zone}/disks/d" for zone in "ac")
PASTED = f"provider: gcp, instances: [{{id: {IN_C}}}, {{id: projects/p/zones/us-central1-b/i/m}}]"
JOINING = ", instance_template: {auto_join: a}, disks: [v]"
IN_1B = "provider: aws, instances: {id: a, zone: us-east-1b}"
LIMITED = (
    "default_disk_type: ssd, disk_types: {ssd: {}}, "
    "instance_types: {t: {disk_types: {ssd: 1}}}, disks: [{id: v, type: ssd}]"
)
GCP = "provider: gcp, disks: [{id: v, type: pd-standard}]"
E2 = GCP + ", instances: {id: a, type: e2-medium, published: 15}"
FULL = "RESOURCE_EXHAUSTED"

region = field(control("Cloud.GetCloud"), lambda cloud: cloud.region)


def after(rpc, probe, **fields):
    return then(control(f"Cloud.{rpc}", **fields), probe)


def hyperdisks(name):
    return field(
        control("Cloud.GetInstanceType", name=name),
        lambda type_: type_.disk_types["hyperdisk-balanced"],
    )


@pytest.mark.parametrize(
    ("cloud", "probe", "expected"),
    [
        ("provider: aws, instances: {zone: eu-west-2b}", region, "eu-west-2"),
        ("provider: aws, zones: [us-west-2-lax-1a]", region, "us-west-2"),
        ("provider: aws, region: us-east-1, zones: [eu-west-2b]", region, "us-east-1"),
        ("provider: gcp, instance_template: {zones: europe-west4-a}", region, "europe-west4"),
        ("provider: azure, default_zone: westus2-1", region, "westus2"),
        ("provider: azure, default_zone: zone-1", region, "eastus"),
        ("provider: alibaba, zones: [cn-beijing-h]", region, "cn-beijing"),
        ("provider: aws, instances: {id: a, zone: eu-west-2b}, disks: [v]", publish(), "OK"),
        (f"provider: gcp, instances: {{id: {IN_C}}}", label("zone", IN_C), "us-central1-c"),
        (f"provider: gcp, instances: {{id: {IN_C}}}, disks: [v]", publish(node=IN_C), "OK"),
        (
            f"provider: gcp, instances: {{id: {IN_C}, zone: us-central1-a}}",
            label("zone", IN_C),
            "us-central1-a",
        ),
        (f"provider: gcp, zones: [z], instances: {{id: {IN_C}}}", label("zone", IN_C), "z"),
        ("provider: gcp", after("AddInstance", label("zone", IN_C), id=IN_C), "us-central1-c"),
        (PASTED + JOINING, publish(node=IN_C), "OK"),
        (PASTED + JOINING, publish(), "OK"),
        (PASTED + JOINING + ", default_zone: us-central1-b", label("zone"), "us-central1-b"),
        (
            "provider: aws, instances: {count: 1, zones: us-east-1b}" + JOINING,
            label("zone"),
            "us-east-1a",
        ),
        (
            f"provider: gcp, instances: {{id: {IN_C}, zone: us-central1-c}}" + JOINING,
            label("zone"),
            "us-central1-a",
        ),
        (
            PASTED + ", instance_template: {zones: us-central1-a}, disks: [v]",
            labels(volume()),
            ["us-central1-a"],
        ),
        (PASTED.replace("1-b", "1-a") + JOINING, label("zone"), "us-central1-a"),
        ("provider: aws, instances: {zone: us-east-1b}" + JOINING, label("zone"), "us-east-1a"),
        (
            "disks: {id: d, zone: z1}",
            after("AddDisk", after("AddInstance", publish(), id="a"), id="v"),
            "OK",
        ),
        (IN_1B + ", disks: [v]", publish(), "OK"),
        (IN_1B + ", disks: [v], region: us-east-1", publish(), "OK"),
        (IN_1B + ", disks: [v], default_zone: us-east-1a", labels(volume()), ["us-east-1a"]),
        (IN_1B, after("AddDisk", publish(), id="v"), "OK"),
        ("instances: {zone: z1}", after("AddInstance", label("zone"), id="a"), "z1"),
        (
            "instances: {id: 'n{n}', count: 2, count_from: 5, zones: [x, w, z]}",
            label("zone", "n5"),
            "x",
        ),
        ("instances: [{zone: z1}, {id: a}]", label("zone"), "region-1a"),
        ("instances: [{id: a, zone: z1}, {}], disks: [v]", publish(), "OK"),
        (
            f"provider: gcp, instances: [{{id: a}}, {{zone: us-central1-b}}], disks: {DISK_IN_A}",
            publish(DISK_IN_A),
            "OK",
        ),
        (f"provider: gcp, instances: {{id: a}}, disks: {DISK_IN_C}", publish(DISK_IN_C), "OK"),
        (
            f"provider: gcp, instances: {{published: {DISK_IN_C}}}",
            labels(volume(DISK_IN_C)),
            ["us-central1-c"],
        ),
        (
            "provider: gcp",
            after("AddInstance", label("zone"), id="a", published=[DISK_IN_C]),
            "us-central1-c",
        ),
        (
            (
                f"provider: gcp, disks: {DISK_IN_C}, "
                f"instances: [{{zone: us-central1-a, attached: {DISK_IN_C}}}, {{id: {IN_C}}}]"
            ),
            label("zone", IN_C),
            "us-central1-c",
        ),
        (
            "provider: gcp, instances: {zone: us-east1-b}",
            labels(create(parameters={"replication-type": "regional-pd"})),
            ["us-east1-b", "us-east1-c"],
        ),
        ("instance_template: {zones: [z1, z2]}", labels(create()), ["z1"]),
        ("instance_template: {zones: [z1, z2]}, disks: [v]", labels(volume()), ["z1"]),
        ("provider: aws, instance_template: {zones: us-east-1b}", labels(create()), ["us-east-1b"]),
        ("instances: {id: a, zone: z1}", after("AddDisk", publish(), id="v"), "OK"),
        (LIMITED + ", instances: {id: a, type: t, published: 1}", publish(), FULL),
        (LIMITED + ", instances: {id: a, type: t, published: 3}", publish(), FULL),
        (LIMITED + ", instances: {id: a, type: t, attached: 1}", publish(), "OK"),
        (LIMITED, after("AddInstance", publish(), id="a", type="t", published=["p"]), FULL),
        (
            LIMITED + ", instances: {id: a, type: t}",
            after("Attach", publish(), instance="a", disk="p", published=True),
            FULL,
        ),
        (GCP + ", instances: {id: a, type: n4-standard-4, published: [p]}", publish("p"), "OK"),
        ("instances: {attached: 3f2a9c1e-7b1d}", labels(volume("3f2a9c1e-7b1d")), ["region-1a"]),
        (
            "provider: azure, disks: {id: v, type: Premium_ZRS}",
            after("ChangeDisk", labels(volume()), id="v", type="Premium_LRS"),
            ["eastus-1"],
        ),
        (E2, publish(), FULL),
        (E2 + ", instance_types: {e2-medium: {slots: 20}}", publish(), "OK"),
        (E2, after("ChangeInstanceType", publish(), name="e2-medium", no_slots=True), "OK"),
        (GCP, hyperdisks("c3-standard-8"), 15),
        (GCP, hyperdisks("c3d-standard-30"), 31),
        (GCP, hyperdisks("h3-standard-88"), 7),
        (GCP, hyperdisks("a3-ultragpu-8g"), 127),
    ],
)
def test_derived_value_also_survives_an_export(cloud, probe, expected):
    server = SmallServer(f"cloud: {{{cloud}}}")
    exported = SmallServer(server.call("State.ExportScenario").yaml)
    assert observe(probe, server) == observe(probe, exported) == expected


@pytest.mark.parametrize(
    ("provider", "typed", "real"),
    [
        ("aws", "M7i.24xlarge", "m7i.24xlarge"),
        ("aws", "m7i-flex-large", "m7i-flex.large"),
        ("gcp", "n2_standard_8", "n2-standard-8"),
        ("azure", "Standard D4s v3", "Standard_D4s_v3"),
    ],
)
def test_suggestion_is_the_same_instance_type(provider, typed, real):
    with pytest.raises(ScenarioErrors, match=f'did you mean "{real}"'):
        loads(f"cloud: {{provider: {provider}, instances: {{type: {typed}}}}}")


def test_typo_causes_no_error_about_the_zone_of_another_instance():
    instances = f"[{{id: {IN_C}, attached: d}}, {{type: n2standard4}}]"
    disk = "{id: d, zone: us-central1-c}"
    with pytest.raises(ScenarioErrors) as raised:
        loads(f"cloud: {{provider: gcp, instances: {instances}, disks: {disk}}}")
    assert [error.path for error in raised.value.errors] == ["cloud.instances[1].type"]


@pytest.mark.parametrize(("release", "zone"), [("0.6.0", "a"), ("0.7.0", "c"), ("0.10.0", "c")])
def test_instance_in_an_export_keeps_the_zone_that_its_release_gave_it(release, zone):
    server = SmallServer(
        f"# Exported by mockdriver {release} from unnamed.\n"
        "cloud: {provider: gcp, zones: [us-central1-a, us-central1-c], "
        f"instances: {{id: a, published: {DISK_IN_C}}}}}"
    )
    assert observe(label("zone"), server) == f"us-central1-{zone}"


@pytest.mark.parametrize(
    ("cloud", "probe"),
    [
        ("instances: {id: a, published: 4}", publish()),
        ("instances: {id: a, published: 3}", publish()),
        ("instances: {id: a, attached: 3}, attachments: [{instance: a, disk: d}]", publish()),
        ("instance_template: {auto_join: a, attached: 4}", publish()),
        ("instances: []", after("AddInstance", publish(), id="a", published=list("wxyz"))),
    ],
)
def test_node_can_start_at_the_attach_limit_or_one_volume_over(cloud, probe):
    assert observe(probe, SmallServer(f"cloud: {{{cloud}, disks: [v]}}", flags=Flags(3))) == FULL


def test_disk_that_adds_the_default_zone_gets_a_notice():
    server = SmallServer("cloud: {disks: {id: d, zone: z1}}")
    assert not server.call("Cloud.AddDisk", id="a", zone="z2").notices
    [notice] = server.call("Cloud.AddDisk", id="b").notices
    assert notice.endswith('"region-1a" by default, which adds that zone')
    assert not server.call("Cloud.AddDisk", id="c").notices


def test_attach_limit_is_the_number_of_free_slots():
    store = loads("cloud: {provider: aws, instances: {id: a}}", flags=Flags(3)).start.store
    instance = store.instances["a"]
    assert store.type_of(instance).slots - store.slot_users(instance) == 3


@pytest.mark.parametrize("name", ["kep-6011-example", "gpu-uses-a-slot"])
def test_attach_limit_conflicts_with_the_limits_of_a_scenario(name):
    with pytest.raises(
        ScenarioErrors, match=r"--attach-limit and set cloud\.instance_types.*slots"
    ):
        load(name, Flags(3))


@pytest.mark.parametrize(
    ("type_", "probe", "expected"),
    [
        ("{}", field(control("Cloud.GetInstance", id="a"), lambda item: item.slots), 3),
        ("{}", after("RemoveNetworkInterface", limit(), instance="a"), 3),
        ("{}", after("AddNetworkInterface", limit(), instance="a"), 2),
        ("{gpus: 2}", limit(), 3),
        ("{gpus: 2}", field(control("Cloud.GetInstance", id="a"), lambda item: item.gpus), 2),
        (
            "{network_interfaces_share_slots: false}",
            after("AddNetworkInterface", limit(), instance="a"),
            3,
        ),
        (
            "{slots: 4, network_interfaces_share_slots: true, boot_disk_uses_slot: false}",
            limit(),
            3,
        ),
        (
            "{}",
            after(
                "AddInstanceType",
                after("AddInstance", limit("b"), id="b", type="u"),
                instance_type={"name": "u"},
            ),
            3,
        ),
    ],
)
def test_attach_limit_keeps_the_other_settings_of_a_type(type_, probe, expected):
    text = f"cloud: {{instance_types: {{t: {type_}}}, instances: {{id: a, type: t}}}}"
    assert observe(probe, SmallServer(text, flags=Flags(3))) == expected


def test_notice_for_a_type_assumes_no_boot_disk_without_a_provider():
    server = SmallServer("cloud: {instances: {id: a}}", flags=Flags(3))
    [notice] = server.call("Cloud.AddInstanceType", instance_type={"name": "t", "slots": 5}).notices
    assert notice.endswith("room for 5 volumes, but --attach-limit is 3")


@pytest.mark.parametrize(
    ("rpc", "fields", "room"),
    [
        ("AddInstance", {"id": "b", "type": "m5.large"}, 26),
        ("AddInstance", {"id": "b", "network_interface_count": 2}, 2),
        ("AddInstanceType", {"instance_type": {"name": "t", "no_slots": True}}, "any number of"),
        ("ChangeInstance", {"id": "a", "type": ""}, "any number of"),
        ("ChangeInstanceType", {"name": "attach-limit", "gpus": 1}, 2),
    ],
)
def test_request_that_overrides_the_attach_limit_gets_a_notice(rpc, fields, room):
    server = SmallServer("cloud: {provider: aws, instances: {id: a}}", flags=Flags(3))
    notice = server.call(f"Cloud.{rpc}", **fields).notices[0]
    assert notice.endswith(f"room for {room} volumes, but --attach-limit is 3")
    exported = server.call("State.ExportScenario").yaml
    assert server.call("State.LoadScenario", yaml=exported).warnings == []
