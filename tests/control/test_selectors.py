from tests.control.live_server import run_live_server


def test_faults_and_expectations_log_a_warning_for_an_unknown_node(tmp_path, caplog):
    with run_live_server(tmp_path) as live:
        for node in ("i-1", "i-*", "typo"):
            live.call("Faults.CreateFault", fault={"rpc": "*", "node_id": node, "delay": "1s"})
            live.call("Journal.ExpectCalls", filter={"node_id": node}, never=True)

    assert [text.partition(";")[0] for text in caplog.messages if "unknown node" in text] == [
        'CreateFault: fault.node_id: unknown node "typo"',
        'ExpectCalls: filter.node_id: unknown node "typo"',
    ]
