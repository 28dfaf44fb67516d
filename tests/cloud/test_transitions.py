"""When an attach or detach completes: at once, after a time or some reads, or on release."""

from __future__ import annotations

import pytest

from mockdriver.cloud import AttachmentState, Transition, Transitions
from mockdriver.cloud.errors import InstanceNotFound
from tests.cloud.small_region import SmallRegion

HELD = Transition(held=True)
TWO_SECONDS = Transition(after_seconds=2)
FINAL_STATES = {"attaching": "attached", "detaching": "gone"}

each_state = pytest.mark.parametrize("state", list(FINAL_STATES))
each_resource = pytest.mark.parametrize("resource", ["instance", "disk"])


def region_with(state: str, transition: Transition) -> SmallRegion:
    """Return a region in which `vol` is attaching to or detaching from `i-1`."""
    region = SmallRegion(**{state.removesuffix("ing"): transition})  # type: ignore[arg-type]
    region.add_instance()
    region.publish(region.add_disk("vol"))
    if state == "detaching":
        region.unpublish("vol")
    return region


def read(region: SmallRegion, resource: str = "instance") -> str:
    """Describe the instance or the disk; return the state of `vol`, or `gone`."""
    if resource == "instance":
        found = region.describe().attachments
    else:
        found = region.api.describe_disks(["vol"], region.caller)[0].attachments
    return found[0].state.value if found else "gone"


@pytest.mark.parametrize(
    "transition", [Transition(), Transition(after_seconds=0), Transition(after_reads=0)]
)
def test_immediate_attach_returns_an_attached_attachment(transition: Transition) -> None:
    region = SmallRegion(attach=transition)
    region.add_instance()
    attachment = region.publish(region.add_disk("vol"))
    assert (attachment.state.value, attachment.pending) == ("attached", None)


def test_new_transition_settings_do_not_affect_running_transitions() -> None:
    region = region_with("attaching", HELD)
    assert region.operator.set_transitions(attach=Transition()) == Transitions()
    assert region.states() == {"vol": "attaching"}


@each_state
@each_resource
def test_timed_transition_ends_exactly_at_its_due_time(state: str, resource: str) -> None:
    region = region_with(state, TWO_SECONDS)
    assert read(region, resource) == state
    region.runtime.advance(1.999)
    assert read(region, resource) == state
    region.runtime.advance(0.001)
    assert read(region, resource) == FINAL_STATES[state]


@each_state
@each_resource
@pytest.mark.parametrize("reads", [1, 2, 7])
def test_transition_ends_after_the_configured_number_of_reads(
    state: str, resource: str, reads: int
) -> None:
    region = region_with(state, Transition(after_reads=reads))
    assert [read(region, resource) for _ in range(reads)] == [state] * reads
    assert read(region, resource) == FINAL_STATES[state]


def test_describing_the_disk_or_the_instance_both_advance_a_transition() -> None:
    region = region_with("attaching", Transition(after_reads=2))
    assert [read(region, resource) for resource in ("disk", "instance", "disk")] == [
        "attaching", "attaching", "attached",
    ]  # fmt: skip


def test_duplicate_ids_in_one_call_count_as_one_read() -> None:
    region = region_with("attaching", Transition(after_reads=2))
    twice = region.api.describe_instances(["i-1", "i-1"], region.caller)
    assert [item.attachments[0].state.value for item in twice] == ["attaching", "attaching"]
    assert [read(region), read(region)] == ["attaching", "attached"]


def test_failed_describe_does_not_count_as_a_read() -> None:
    region = region_with("attaching", Transition(after_reads=1))
    with pytest.raises(InstanceNotFound):
        region.api.describe_instances(["i-1", "i-unknown"], region.caller)
    assert read(region) == "attaching"


def test_operator_queries_do_not_count_as_reads() -> None:
    region = region_with("attaching", Transition(after_reads=1))
    for _ in range(2):
        assert region.states() == {"vol": "attaching"}
    assert [read(region), read(region)] == ["attaching", "attached"]


@each_state
def test_attach_and_detach_calls_do_not_count_as_reads(state: str) -> None:
    region = region_with(state, Transition(after_reads=1))
    for _ in range(3):
        region.publish("vol") if state == "attaching" else region.unpublish("vol")
    assert read(region) == state


# ------------------------------------------------------------------------------- held and released


def test_held_attach_ends_only_when_released() -> None:
    region = region_with("attaching", HELD)
    region.runtime.advance(1_000_000)
    assert [read(region) for _ in range(20)] == ["attaching"] * 20
    assert region.operator.release() == 1
    assert read(region) == "attached"


def test_release_can_be_filtered_by_instance_and_disk() -> None:
    region = SmallRegion(attach=HELD)
    region.add_disk("both", max_attachments=2)
    for name in ("i-1", "i-2"):
        region.add_instance(name)
        region.attach_new(2, name, prefix=name)
        region.publish("both", name)
    assert region.operator.release(instance="i-1", disk="both") == 1
    assert region.states("i-1")["both"] == "attached"
    assert region.states("i-2")["both"] == "attaching"
    assert [region.operator.release(), region.operator.release()] == [5, 0]


@pytest.mark.parametrize("transition", [TWO_SECONDS, Transition(after_reads=2)])
def test_releasing_transitions_affects_only_held_transitions(transition: Transition) -> None:
    region = region_with("attaching", transition)
    assert region.operator.release() == 0
    assert region.states() == {"vol": "attaching"}


# -------------------------------------------------------------------------- overlapping transitions


@pytest.mark.parametrize("attach", [HELD, TWO_SECONDS, Transition(after_reads=1)])
def test_detaching_an_attaching_disk_takes_the_full_detach_time(attach: Transition) -> None:
    region = SmallRegion(attach=attach, detach=Transition(after_seconds=10))
    region.add_instance()
    region.publish(region.add_disk("vol"))
    region.runtime.advance(1)
    region.unpublish("vol")
    region.runtime.advance(5)
    assert region.unpublish("vol") is not None  # A repeated detach does not restart the timer.
    region.runtime.advance(4.9)
    assert region.states() == {"vol": "detaching"}
    region.runtime.advance(0.2)
    assert region.states() == {}


@pytest.mark.parametrize("new_state", [None, "attached", "busy"])
def test_timer_of_an_interrupted_attach_has_no_effect(new_state: str | None) -> None:
    region = region_with("attaching", TWO_SECONDS)
    if new_state:
        region.operator.change_attachment("vol", "i-1", state=AttachmentState(new_state))
    else:
        region.unpublish("vol")
    region.runtime.advance(2)
    assert region.states().get("vol") == new_state


def test_listing_snapshots_counts_as_a_read() -> None:
    region = SmallRegion(snapshot=Transition(after_reads=1))
    region.operator.take_snapshot("snap", region.add_disk("vol"))
    pages = [region.api.list_snapshots(0, 1, region.caller) for _ in range(2)]
    assert [item.pending is None for page in pages for _, item in page.items] == [False, True]
