"""Credentials from a kubeconfig or a ServiceAccount, against an HTTP server on loopback."""

import asyncio
import json
import tempfile
from contextlib import aclosing, asynccontextmanager

import pytest

from mockdriver.sidecar import api_session
from mockdriver.sidecar.api_session import ApiSession
from mockdriver.sidecar.errors import ConfigurationError

# kr8s does not close the temporary files that it writes.
pytestmark = pytest.mark.filterwarnings("ignore::ResourceWarning")


class Server:
    """An API server that accepts only the bearer token in `token`.

    For a URL that contains `/held`, it withholds the response body until `release` is set.
    """

    def __init__(self, directory):
        self.kubeconfig = directory / "kubeconfig"
        self.token, self.rejected, self.port = "old", 0, 1
        self.release = asyncio.Event()

    def configure(self, user):
        config = {
            "current-context": "c",
            "clusters": [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{self.port}"}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c"}}],
            "users": [{"name": "c", "user": user}],
        }
        self.kubeconfig.write_text(json.dumps(config))
        return str(self.kubeconfig)

    async def handle(self, reader, writer):
        request = (await reader.readuntil(b"\r\n\r\n")).decode()
        status = 200 if f"Bearer {self.token}\r\n" in request else 401
        self.rejected += status == 401
        writer.write(f"HTTP/1.1 {status} \r\nConnection: close\r\n\r\n".encode())
        if "/held" in request:
            await self.release.wait()
        writer.write(b"body")
        writer.close()

    @asynccontextmanager
    async def session(self, user):
        async with await asyncio.start_server(self.handle, "127.0.0.1", 0) as listener:
            self.port = listener.sockets[0].getsockname()[1]
            async with aclosing(await ApiSession.open(self.configure(user))) as session:
                yield session


@pytest.fixture
def server(tmp_path, monkeypatch):
    monkeypatch.setattr(api_session, "_RELOAD_INTERVAL_SECONDS", 0)
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    return Server(tmp_path)


def plugin(script):
    version = "client.authentication.k8s.io/v1"
    return {"exec": {"apiVersion": version, "command": "sh", "args": ["-c", script]}}


def credential(token):
    return json.dumps({"status": {"token": token}})


async def status(session):
    async with session.call_api("GET", version="v1", namespace=None, url="nodes") as response:
        return response.status_code


def test_concurrent_401s_reload_credentials_once_without_closing_a_watch(server, tmp_path):
    file, runs = tmp_path / "credential", tmp_path / "runs"
    file.write_text(credential("old"))

    async def rotate():
        async with (
            server.session(plugin(f"echo run >> {runs}; cat {file}")) as session,
            session.call_api("GET", version="v1", namespace=None, url="held", stream=True) as watch,
        ):
            server.token = "new"
            file.write_text(credential("new"))
            statuses = await asyncio.gather(*(status(session) for _ in range(8)))
            server.release.set()
            return statuses, await watch.aread()

    assert asyncio.run(rotate()) == ([200] * 8, b"body")
    assert runs.read_text().split() == ["run", "run"]


def test_failed_credential_renewal_is_logged_and_retried(server, tmp_path, caplog):
    file = tmp_path / "credential"
    file.write_text(credential("old"))

    async def rotate():
        async with server.session(plugin(f"cat {file}")) as session:
            server.token = "new"
            file.unlink()
            failed = await status(session)
            file.write_text(credential("new"))
            return failed, await status(session)

    assert asyncio.run(rotate()) == (401, 200)
    assert "the credential plugin failed" in caplog.text


def test_plugin_path_is_relative_to_the_kubeconfig(server, tmp_path):
    (tmp_path / "login").symlink_to("/bin/sh")
    user = plugin(f"echo '{credential('old')}'")
    user["exec"]["command"] = "./login"

    async def request():
        async with server.session(user) as session:
            return await status(session)

    assert asyncio.run(request()) == 200


def test_rotated_token_file_is_used_before_the_old_token_is_rejected(server, tmp_path):
    file = tmp_path / "token"
    file.write_text("old\n")

    async def rotate():
        async with server.session({"tokenFile": "token", "token": "ignored"}) as session:
            await status(session)
            server.token = "new"
            for content in ("new\n", ""):
                file.write_text(content)
                await status(session)
            file.unlink()
            return await status(session)

    assert (asyncio.run(rotate()), server.rejected) == (200, 0)


def test_service_account_token_is_read_for_every_request(tmp_path, monkeypatch):
    async def default_verification(self):
        return True

    monkeypatch.setattr("kr8s._auth.KubeAuth.ssl_context", default_verification)
    monkeypatch.setattr(api_session, "_SERVICE_ACCOUNT", tmp_path)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "not-writable"))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "::1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "6443")
    (tmp_path / "token").write_text("old")

    client = asyncio.run(api_session._load(None))
    (tmp_path / "token").write_text("new")

    assert client.http.base_url == "https://[::1]:6443"
    assert client.authorization() == {"Authorization": "Bearer new"}


@pytest.mark.parametrize("certificate", [{}, {"client-certificate-data": "-----invalid"}])
def test_no_private_key_is_left_in_the_temporary_directory(
    server, tmp_path, monkeypatch, certificate
):
    temporary = tmp_path / "tmp"
    temporary.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    key = "-----not parsed without a certificate"

    async def load():
        try:
            async with server.session({"client-key-data": key} | certificate) as session:
                return await status(session), list(temporary.iterdir())
        except ConfigurationError:
            return None, list(temporary.iterdir())

    assert asyncio.run(load()) == (None if certificate else 401, [])
    assert tempfile.tempdir == str(temporary)


@pytest.mark.parametrize(
    ("user", "message"),
    [
        (plugin("echo please log in >&2; exit 3"), "plugin failed: .* code 3: please log in"),
        ({"tokenFile": "missing"}, "No such file or directory: .*missing"),
        ({"token": "hunter2\nhunter2"}, "the token must be one line of ASCII text"),
    ],
)
def test_unusable_credentials_are_reported(server, user, message):
    with pytest.raises(ConfigurationError, match=message) as caught:
        asyncio.run(ApiSession.open(server.configure(user)))
    assert "hunter2" not in str(caught.value)
