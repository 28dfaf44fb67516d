"""The controller's journal shows that the client of a relayed call timed out."""

from tests.waiting import TIMEOUT_SECONDS, with_short_deadline


def test_relayed_call_that_timed_out_matches_deadline_exceeded(cluster):
    cluster.start()
    node = cluster.agent("a")
    cluster.control.faults.add("NodeGetInfo", no_answer=True)

    def time_out(seconds):
        assert node.begin("NodeGetInfo", timeout=seconds).code().name == "DEADLINE_EXCEEDED"
        calls = cluster.control.calls("NodeGetInfo", code="DEADLINE_EXCEEDED")
        assert cluster.control.calls("NodeGetInfo").count, "the call expired before it arrived"
        assert calls.wait(timeout_seconds=TIMEOUT_SECONDS)[0].timed_out

    with_short_deadline(time_out)
