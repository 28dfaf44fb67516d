"""After a failed registration, the server recreates its registration socket.

This triggers a retry. Kubelets before 1.36 try each socket only once.
"""

from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from mockdriver.runtime import VirtualRuntime
from mockdriver.server.kubelet_registration import ATTEMPT_SECONDS, Registration, RegistrationSocket
from tests.server.in_process import make
from tests.server.kubelet import Kubelet, responds


class Node:
    def __init__(self, path):
        self.clock = VirtualRuntime()
        self.server = make()
        self.socket = RegistrationSocket(
            self.server, Registration(path, "i-1", "/csi.sock"), self.clock
        )
        self.socket.open()

    def register(self, *, succeeds):
        with Kubelet(self.socket.path) as kubelet:
            kubelet.get_info()
            kubelet.notify(registered=succeeds)

    def has_new_socket_after(self, seconds):
        before = self.socket.path.with_name("before")
        before.unlink(missing_ok=True)
        # Keep a hard link to the current socket, so that a new socket cannot reuse its inode.
        before.hardlink_to(self.socket.path)
        self.clock.advance(seconds)
        self.socket.maintain()
        return not before.samefile(self.socket.path)


@pytest.fixture
def node():
    with TemporaryDirectory(prefix="mockdriver-test-") as directory:
        node = Node(Path(directory, "d-reg.sock"))
        yield node
        node.socket.close()
        node.server.stop(0)


def test_registration_backoff_doubles_up_to_a_minute_and_resets_on_success(node):
    for backoffs in ([2, 4, 8, 16, 32, 60, 60], [2]):
        for seconds in backoffs:
            node.register(succeeds=False)
            assert not node.has_new_socket_after(seconds - 0.5)
            assert node.has_new_socket_after(0.5)
        node.register(succeeds=True)
        assert not node.has_new_socket_after(3600)


def test_failed_registration_recreates_the_socket_once(node):
    node.register(succeeds=False)

    assert node.has_new_socket_after(2)
    assert not node.has_new_socket_after(3600)
    assert responds(node.socket.path)


def test_registration_socket_is_kept_if_the_kubelet_retries_successfully(node):
    node.register(succeeds=False)
    node.register(succeeds=True)

    assert not node.has_new_socket_after(3600)


def test_registration_socket_is_kept_until_a_kubelet_retry_times_out(node):
    node.register(succeeds=False)
    assert responds(node.socket.path)

    assert not node.has_new_socket_after(ATTEMPT_SECONDS - 1)
    assert node.has_new_socket_after(1)
