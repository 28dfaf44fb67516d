"""The controller's journal shows that the client of a relayed call timed out."""


def test_relayed_call_that_timed_out_matches_deadline_exceeded(cluster):
    cluster.start()
    node = cluster.agent("a")
    cluster.control.faults.add("NodeGetInfo", no_answer=True)

    future = node.begin("NodeGetInfo", timeout=2)

    assert future.code().name == "DEADLINE_EXCEEDED"
    [call] = cluster.control.calls("NodeGetInfo", code="DEADLINE_EXCEEDED").wait()
    assert call.timed_out
