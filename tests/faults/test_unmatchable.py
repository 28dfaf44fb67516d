"""A condition that can never match is refused or gets a warning, whose advice can be followed."""

import json
import re
from random import Random

import pytest

from mockdriver.control.v1 import journal_pb2
from mockdriver.faults.node_references import node_references
from mockdriver.faults.unmatchable import unmatchable
from mockdriver.journal.filters import CallFilter
from mockdriver.play import play
from mockdriver.story.load import loads
from mockdriver.validation.errors import InvalidInput
from tests.driver.scenario_driver import ScenarioDriver
from tests.seeds import seeds

SIZE = "capacity_range.required_bytes"
PATHS = {
    "CreateVolume": (
        *(SIZE, "name", "parameters.iops", "parameters", "volume_capabilities[0].access_type"),
        *("volume_capabilities[*].access_mode.mode", "volume_capabilities[0].mount.mount_flags[0]"),
        *("accessibility_requirements.requisite[0].segments.zone", "secrets.key"),
    ),
    "ControllerPublishVolume": ("readonly", "volume_context.size"),
    "ListVolumes": ("max_entries",),
}
INTEGERS = (SIZE, "max_entries")
OPERATORS = ("<", "<=", ">", ">=")
FOREIGN_OPERATORS = ("!=", "==", "=", "=>", "=<", "<>", "!", "=~", "~=", ">>")


def complaint(rpc, path, value):
    """Return the refusal of a filter's condition or the warning about it, or ""."""
    try:
        CallFilter(rpc=rpc, request={path: value})
    except InvalidInput as invalid:
        return str(invalid.problems[0][1])
    selector = journal_pb2.CallFilter(rpc=rpc, request={path: value})
    return "".join(warning.text for warning in unmatchable(selector))


def random_comparisons(seed):
    """Yield comparisons with the operator in the value, or where `PATH>=VALUE` would put it."""
    random = Random(seed)
    for rpc, paths in PATHS.items():
        for path in paths:
            for operator in (*OPERATORS, *FOREIGN_OPERATORS):
                space, number = random.choice(["", " "]), str(random.randrange(1, 10_000))
                if not (path in INTEGERS and operator in OPERATORS):
                    yield rpc, path, f"{operator}{space}{number}"
                key, equals, value = f"{path}{space}{operator}{number}".partition("=")
                if equals and key.strip() != path:
                    yield rpc, key, value


def suggestions(path, value, message):
    """Yield each condition that a message suggests. None stands for any value."""
    for suggested in re.findall(
        r"(?:the path(?: as)?|a path such as) (\S+(?: ?[^ ]*\"\])?)", message
    ):
        path, value = suggested, None
        yield path, value
    for advice in re.findall(r'(?:such as|write it as|counts as|expected) ("[^;]*)', message):
        for text in re.findall(r'"[^"]*"', advice):
            yield path, json.loads(text)


@pytest.mark.parametrize("seed", seeds(10))
def test_every_comparison_that_cannot_work_is_reported(seed):
    for condition in random_comparisons(seed):
        message = complaint(*condition)

        assert re.search(r'<, <=, > and >=|secret|"\*" \(set\)', message), condition


@pytest.mark.parametrize("seed", seeds(10))
def test_every_suggested_form_is_accepted_without_a_warning(seed):
    others = [
        (rpc, path + suffix, value)
        for rpc, paths in PATHS.items()
        for path in paths
        for suffix in ("", ".x", "[0]", "[x]")
        for value in ("", "1*Gi", ">1*")
    ]
    followed = set()
    for rpc, path, value in (*random_comparisons(seed), *others):
        message = complaint(rpc, path, value)
        for new_path, new_value in suggestions(path, value, message):
            assert not complaint(rpc, new_path, "*" if new_value is None else new_value), message
            followed.add((new_path, new_value))

    assert len(followed) > 50


@pytest.mark.parametrize(
    ("rpc", "path", "value", "expected"),
    [
        ("CreateVolume", SIZE, "", 'omitted required_bytes counts as "0"; in a shell'),
        ("CreateVolume", "volume_capabilities[0].access_mode.mode", "", 'counts as "UNKNOWN"'),
        ("ControllerPublishVolume", "readonly", "y*", "none of the values: true, false"),
        ("ControllerPublishVolume", "readonly", "", 'counts as "false"'),
        ("CreateVolume", SIZE, "1*Gi", "matches no number"),
        ("CreateVolume", SIZE, ">1*", "matches no number"),
        ("CreateVolume", "volume_capabilities[0].access_mode.mode", "RW*", "matches none"),
        ("CreateVolume", "volume_capabilities[0].access_type", "file*", "mount"),
        ("", "parameters.type", "!gp2", "matched literally"),
    ],
)
def test_other_conditions_that_cannot_match_get_a_warning(rpc, path, value, expected):
    assert expected in complaint(rpc, path, value)


@pytest.mark.parametrize(
    ("path", "value"),
    [
        *((SIZE, value) for value in (">1Gi", " <=5", "0", "10*", "*")),
        *(("parameters.iops", value) for value in ("", "3000", "<none>", "a>b", "~/x", "*")),
        ('parameters["iops>"]', "3000"),
        ("parameters.csi.storage.k8s.io/pvc/name", "data"),
        ("capacity_range", ""),
        ("volume_capabilities[0].access_type", ""),
        ("name", ""),
        ("volume_capabilities[0].access_mode.mode", "SINGLE_*"),
        ("volume_capabilities[0].access_mode.mode", "single_node_writer"),
    ],
)
def test_ordinary_conditions_get_no_warning(path, value):
    assert complaint("CreateVolume", path, value) == ""


@pytest.mark.parametrize(
    ("fields", "count"),
    [
        ({"code": "UNAV*"}, 0),
        ({"response": {"ready": ""}}, 0),
        ({"rpc": "NotifyRegistrationStatus", "request": {"error": "*"}}, 0),
        ({"response": {"capabilities[*].rpc.type": "STAGE_*"}}, 0),
        ({"rpc": "Controller*", "response": {"capabilities[*].rpc.type": "STAGE_*"}}, 1),
    ],
)
def test_filter_gets_a_warning_only_if_none_of_its_rpcs_can_match(fields, count):
    assert len(list(unmatchable(journal_pb2.CallFilter(**fields)))) == count


def test_blank_node_field_names_no_node():
    assert not list(node_references(journal_pb2.CallFilter(request={"node_id": ""})))


IOPS = {"rpc": "CreateVolume", "request": {"parameters.iops": ">3000"}}


@pytest.mark.parametrize(
    ("rpc", "fields"),
    [
        ("Faults.CreateFault", {"fault": IOPS | {"code": "INTERNAL"}}),
        ("Journal.ListCalls", {"filter": IOPS}),
        ("Journal.CountCalls", {"filter": IOPS}),
        ("Journal.ExpectCalls", {"filter": IOPS, "never": True}),
        ("Journal.ExpectCalls", {"in_this_order": [IOPS]}),
    ],
)
def test_control_api_warns(rpc, fields):
    [warning] = ScenarioDriver().control(rpc, **fields).warnings

    assert '">3000" is matched literally' in warning


def test_code_pattern_that_matches_no_code_gets_a_warning():
    [warning] = ScenarioDriver().control("Journal.CountCalls", filter={"code": "Unav*"}).warnings

    assert warning == 'filter.code: "Unav*" matches no status code'


def test_filter_that_a_call_matches_literally_gets_no_warning():
    driver = ScenarioDriver()
    driver.create("a", parameters={"iops": ">3000"})

    response = driver.control("Journal.CountCalls", filter=IOPS)

    assert (response.count, response.warnings) == (1, [])


FAULT = IOPS | {"code": "INTERNAL", "optional": True}


@pytest.mark.parametrize(
    "part",
    [
        {"faults": [FAULT], "story": [{"advance": "1s"}]},
        {"story": [{"add_fault": FAULT}]},
        {"story": [{"create_fault": {"fault": FAULT}}]},
        {"story": [{"calls": IOPS | {"never": True}}]},
        {"story": [{"wait_for_calls": IOPS | {"timeout": "1s"}}]},
        {
            "story": [
                {
                    "add_fault": FAULT
                    | {"rpc": None, "cloud_api": "attach", "request": {"disk": ">3000"}}
                }
            ]
        },
    ],
    ids=["scenario", "fault", "nested fault", "filter", "wait", "cloud API"],
)
def test_file_warns_when_it_is_loaded_and_once_when_it_is_played(part):
    loaded = loads(json.dumps({"scenario": "s", **part}))
    [result] = play(loaded)

    for warnings in (loaded.warnings, result.warnings):
        assert ["is matched literally" in item.text for item in warnings] == [True]


@pytest.mark.parametrize(
    ("option", "names"),
    [("tls,iam", ["tls", "iam"]), ("port=1", ["port"]), ("-o tls", ["tls"]), ("x-*", [])],
)
def test_ignored_mount_option_that_cannot_be_a_name_gets_a_warning(option, names):
    def warnings(options):
        return loads(
            json.dumps({"scenario": "s", "driver": {"ignored_mount_options": options}})
        ).warnings

    [warning] = warnings([option])

    assert json.loads(warning.text.partition("; write ")[2] or "[]") == names
    assert warnings(names) == ()
