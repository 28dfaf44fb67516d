"""Fixtures and hooks of `make attacher-suite`. Each test's docstring states its requirement."""

from contextlib import contextmanager
from dataclasses import replace

import pytest

from cluster.processes import UnexpectedExit
from e2e.kep_6011.attacher import results
from e2e.kep_6011.attacher.assumptions import FLAGS_AND_RBAC, NOTE_PREFIX
from e2e.kep_6011.attacher.harness import Harness
from e2e.kep_6011.attacher.mutations import MUTATIONS, Mutation
from e2e.reporting import environment_sections


def pytest_addoption(parser):
    group = parser.getgroup("attacher suite")
    group.addoption(
        "--mutations",
        action="store_true",
        help="run each bug of mutations.yaml against its tests, which must fail",
    )
    group.addoption(
        "--variant",
        choices=list(MUTATIONS),
        metavar="NAME",
        help="run the tests against this entry of mutations.yaml",
    )


def pytest_generate_tests(metafunc):
    if metafunc.config.getoption("mutations") and "kep" in metafunc.fixturenames:
        test = metafunc.function.__name__
        bugs = [name for name, mutation in MUTATIONS.items() if test in mutation.test_functions]
        metafunc.parametrize("mutation", bugs, indirect=True)


def pytest_collection_modifyitems(config, items):
    """With --mutations, keep only the cases that each bug names."""

    def is_named(item):
        name = item.callspec.params["mutation"]
        case = item.callspec.id.replace(name, "", 1).strip("-")
        return {item.originalname, f"{item.originalname}[{case}]"} & set(MUTATIONS[name].fails)

    if config.getoption("mutations"):
        items[:] = [item for item in items if "mutation" in item.fixturenames and is_named(item)]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    """Fail a test whose attacher has exited. With --mutations, the test must fail."""
    expects_failure = item.config.getoption("mutations")
    try:
        result = yield
        item.funcargs["environment"].processes.require_running()
    except AssertionError as error:
        crashed = isinstance(error, UnexpectedExit)
        if not expects_failure or crashed != item.funcargs["mutation"].crashes:
            raise
        item.user_properties.append((results.CAUGHT, str(error).partition("\n")[0]))
        return None
    if expects_failure:
        pytest.fail("the test passed despite the bug", pytrace=False)
    return result


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    requirement = results.Requirement(item.module.__doc__, item.originalname, item.obj.__doc__)
    report.user_properties.append((results.REQUIREMENT, tuple(requirement)))
    if report.failed and report.when == "call":
        notes = getattr(call.excinfo.value, "__notes__", [])
        report.user_properties.append((results.ASSUMPTION, " ".join(notes)))
        report.sections.insert(0, ("requirement", "\n".join([requirement.text, *notes])))
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)  # after pytest's own summary
def pytest_terminal_summary(terminalreporter):
    result = yield
    outcomes = ("passed", "skipped", "error", "failed")
    reports = [report for key in outcomes for report in terminalreporter.stats.get(key, ())]
    if lines := results.table(reports):
        terminalreporter.section("KEP-6011 requirements")
        terminalreporter.write_line("\n".join(lines))
    return result


@contextmanager
def attacher_environment(cluster, run, mutation=None):
    """Use the mutation if there is one, or else ATTACHER, or else the unchanged stand-in."""
    attacher = cluster.programs.attacher
    if mutation or not attacher:
        attacher = (mutation or Mutation()).write_attacher(run.path)
    with cluster.driver_environment(programs=replace(cluster.programs, attacher=attacher)) as made:
        yield made


@pytest.fixture(scope="session")
def working_attacher(cluster, run, request):
    """Stop the run if ATTACHER registers no node, because nearly every test would time out."""
    if not cluster.programs.gate:
        pytest.skip("GATE=off disables the controller-side flow")
    if cluster.programs.attacher is None:
        return
    with attacher_environment(cluster, run) as environment:
        kep = Harness(cluster, environment)
        node = kep.pending_node()
        attacher = kep.start_attacher("--retry-interval-start=1s", "--retry-interval-max=5m")
        try:
            # The updates let an attacher through that only overlooks nodes at startup.
            kep.wait("the driver in spec.drivers", lambda: touched_entry(kep, node))
            return
        except AssertionError as error:
            sections = [("error", str(error)), *environment_sections(environment)]
    request.session.shouldfail = reason = f"{attacher.name} cannot register any node"
    details = "".join(f"\n\n{title}:\n{text}" for title, text in sections)
    advice = f"{NOTE_PREFIX}{FLAGS_AND_RBAC}. See docs/kubernetes/test-an-attacher.md."
    pytest.fail(f"{reason}. {advice}{details}", pytrace=False)


def touched_entry(kep, node):
    if not kep.lookups(node):
        node.touch()
    return node.entry()


@pytest.fixture
def mutation(request):
    return MUTATIONS.get(getattr(request, "param", request.config.getoption("variant")))


@pytest.fixture
def environment(cluster, run, working_attacher, mutation):
    with attacher_environment(cluster, run, mutation) as environment:
        yield environment


@pytest.fixture
def kep(cluster, environment):
    return Harness(cluster, environment)
