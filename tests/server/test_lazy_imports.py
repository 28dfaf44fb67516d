"""A server imports no module after startup, because imports fail when file descriptors run out."""

import grpc

from mockdriver.client import ControlClient
from mockdriver.endpoint import grpc_target
from tests.go.recorded_calls import SCENARIO, Recorder, make_calls


def test_no_module_is_imported_after_the_server_is_ready(serve):
    variables = {"PYTHONPROFILEIMPORTTIME": "1", "PYTHONIOENCODING": "utf-8"}
    server = serve("--state", "state.db", scenario=SCENARIO, variables=variables)
    at_startup = server.log().count("import time:")

    with grpc.insecure_channel(grpc_target(server.path)) as channel:
        make_calls(Recorder(channel), server.directory)
    with ControlClient(server.path) as control:
        control.faults.add("Probe", delay="1ms", optional=True)
        control.cloud.attach("i-1", "vol-new")
        assert control.calls("CreateSnapshot").last().code == "OK"
        control.journal.VerifyRules()
        control.journal.ExpectNoLeaks()
        control.cloud.ListInstances()
        control.state.SaveSnapshot(name="saved")
        control.state.LoadScenario(yaml=control.state.ExportScenario().yaml)
        control.state.Reset()

    imports = [line for line in server.log().splitlines() if line.startswith("import time:")]
    assert at_startup > 0
    assert imports[at_startup:] == []
