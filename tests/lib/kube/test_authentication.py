"""Tests for credentials that change while a client is open, and for clients that are derived from it."""

import asyncio
import json
import os
import signal
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from lib.base import system
from lib.kube.config import KubeconfigFiles, connect
from lib.kube.errors import ConfigError, KubeError, Unauthorized
from lib.kube.exec_plugin import PluginResult
from lib.kube.objects import ResourceRef
from tests.lib.kube.fake_api import FakeApi, error_response
from tests.lib.kube.kubeconfigs import data, kubeconfig
from tests.lib.kube.recording_api import RecordingApi, recording_api
from tests.lib.kube.things import THINGS
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.polling import wait_until

VERSION = "client.authentication.k8s.io/v1beta1"
ZONES = ResourceRef("", "v1", "zones", "Zone")


@pytest.fixture
def server(tmp_path: Path) -> Iterator[RecordingApi]:
    with recording_api(tmp_path) as api:
        yield api


def write(server: RecordingApi, user: dict[str, Any], host: str = "127.0.0.1") -> Path:
    cluster = {"certificate-authority-data": data(server.folder / "ca.crt")}
    return kubeconfig(server.folder / "config", f"https://{host}:{server.port}", user, **cluster)


def shell_plugin(script: str) -> dict[str, Any]:
    return {"exec": {"apiVersion": VERSION, "command": "sh", "args": ["-c", script]}}


async def test_sign_in_of_minutes_is_shared_and_outlasts_timeouts(
    api: FakeApi, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    runs = 0

    async def sign_in(*_: object) -> PluginResult:
        nonlocal runs
        runs += 1
        await asyncio.sleep(300)
        return PluginResult({"token": str(runs)}, system.time() + 60)

    monkeypatch.setattr("lib.kube.authentication.run_plugin", sign_in)
    file = kubeconfig(tmp_path / "config", api.url, shell_plugin(""))
    async with connect(file) as client:
        file.unlink()
        await asyncio.sleep(59)
        await client.list(THINGS)
        await asyncio.sleep(2)
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(10):
                await client.list(THINGS)
        await asyncio.gather(client.list(THINGS), client.list(THINGS))
    assert [each.headers["Authorization"] for each in api.requests] == ["Bearer 1", "Bearer 2", "Bearer 2"]


@pytest.mark.slow
@pytest.mark.real_process
def test_unfinished_sign_in_can_clean_up_and_ends_with_the_command(tmp_path: Path) -> None:
    pid_file, cleaned_up = tmp_path / "pid", tmp_path / "cleaned-up"
    pid_file.touch()
    script = f"""
        trap 'sleep 0.1; touch {cleaned_up}' TERM
        head -c 1000000 /dev/zero  # This blocks until the client waits for the output.
        echo $$ > {pid_file}
        while true; do sleep 0.05; done
    """
    file = kubeconfig(tmp_path / "config", "http://127.0.0.1:1", shell_plugin(script))

    async def interrupt() -> None:
        opening = asyncio.create_task(connect(file).__aenter__())
        await wait_until(pid_file.read_text)
        os.kill(int(pid_file.read_text()), signal.SIGTERM)  # A background job could not trap SIGINT.
        opening.cancel()

    system.run(interrupt())
    assert cleaned_up.exists()
    with pytest.raises(ProcessLookupError):
        os.kill(int(pid_file.read_text()), 0)


@pytest.mark.real_process
@pytest.mark.parametrize("expiry", [None, "2001-01-01T00:00:00Z"])
async def test_certificate_of_a_plugin_is_replaced_at_expiry_or_after_401(
    server: RecordingApi, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, expiry: str | None
) -> None:
    def issue(name: str) -> None:
        status = {
            "clientCertificateData": (tmp_path / name / "tls.crt").read_text(),
            "clientKeyData": (tmp_path / name / "tls.key").read_text(),
            "expirationTimestamp": expiry,
        }
        (tmp_path / "output").write_text(json.dumps({"apiVersion": VERSION, "status": status}))

    temporary = tmp_path / "temporary"
    temporary.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    issue("alice")
    async with connect(write(server, shell_plugin(f"cat {tmp_path}/output"))) as client:
        await client.list(ZONES)
        issue("bob")
        server.failures = [] if expiry else [401]
        await client.list(ZONES)
        assert list(temporary.iterdir()) == []
    assert (server.requests[0], server.requests[-1]) == ("GET  CN=alice", "GET  CN=bob")


async def test_new_token_is_not_used_without_its_impersonation(api: FakeApi, tmp_path: Path) -> None:
    file = kubeconfig(tmp_path / "config", api.url, {"token": "viewer"})
    async with connect(file) as client:
        kubeconfig(file, api.url, {"token": "administrator", "as": "viewer"})
        api.fail_next(lambda: error_response(401, "Unauthorized"))
        with pytest.raises(Unauthorized):
            await client.list(THINGS)


async def test_open_client_ignores_a_new_current_context(api: FakeApi, tmp_path: Path) -> None:
    file = kubeconfig(tmp_path / "config", api.url, {"token": "secret"})
    async with connect(file) as client:
        file.write_text(file.read_text().replace("current-context: main", "current-context: anonymous"))
        api.fail_next(lambda: error_response(401, "Unauthorized"))
        with pytest.raises(Unauthorized):
            await client.list(THINGS)


@pytest.mark.real_process
async def test_token_session_inherits_no_identity(server: RecordingApi) -> None:
    user = {"client-certificate": "alice/tls.crt", "client-key": "alice/tls.key", "as": "admin", "as-groups": ["a"]}
    async with connect(write(server, user)) as owner, owner.for_user(token="guest") as guest:
        await guest.list(ZONES)
        with pytest.raises(ConfigError, match="field 'as'"):
            owner.for_user(headers=[("Impersonate-User", "other")])
    assert server.requests == ["GET  CN=; authorization: Bearer guest"]


@pytest.mark.real_process
@pytest.mark.parametrize("is_pod", [False, True])
async def test_service_account_and_local_server_ignore_proxy_variables(
    server: RecordingApi, monkeypatch: pytest.MonkeyPatch, is_pod: bool
) -> None:
    file = write(server, {"token": "secret"}, "0.0.0.0")
    file.chmod(0o600)
    (server.folder / "token").write_text("secret")
    monkeypatch.setattr("kubernetes.aio.config.incluster_config.SERVICE_TOKEN_FILENAME", f"{server.folder}/token")
    monkeypatch.setattr("kubernetes.aio.config.incluster_config.SERVICE_CERT_FILENAME", f"{server.folder}/ca.crt")
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "0.0.0.0")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(server.port))
    monkeypatch.setenv("HTTPS_PROXY", "http://127.0.0.1:1")
    async with connect(None if is_pod else KubeconfigFiles((file,), "local", discovered=True)) as client:
        assert (await client.list(ZONES)).items == []


@pytest.mark.real_process
@pytest.mark.parametrize("identity", ["pod", "token", "certificate"])
async def test_rotated_ca_is_trusted_without_a_restart(
    server: RecordingApi, monkeypatch: pytest.MonkeyPatch, identity: str
) -> None:
    ca_file = server.folder / "ca.crt"
    (server.folder / "token").write_text("secret")
    monkeypatch.setattr("kubernetes.aio.config.incluster_config.SERVICE_TOKEN_FILENAME", f"{server.folder}/token")
    monkeypatch.setattr("kubernetes.aio.config.incluster_config.SERVICE_CERT_FILENAME", str(ca_file))
    environ = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(server.port)}
    user = {"token": "a"} if identity == "token" else {"client-certificate": "bob/tls.crt", "client-key": "bob/tls.key"}
    cluster = {"certificate-authority": str(ca_file)}
    file = kubeconfig(server.folder / "config", f"https://127.0.0.1:{server.port}", user, **cluster)
    old_pem, authority, pair = ca_file.read_bytes(), CertificateAuthority(), KeyPairFiles(server.folder)

    async with connect(None if identity == "pod" else file, environ=environ) as client:
        for unusable in (b"", old_pem[:100]):
            ca_file.write_bytes(unusable)
            await client.list(ZONES)
        authority.write(pair, 9, "127.0.0.1")
        server.tls.load_cert_chain(pair.certificate, pair.key)
        ca_file.write_bytes(old_pem)
        with pytest.raises(KubeError, match="certificate"):
            await client.list(ZONES)
        ca_file.write_bytes(authority.pem)
        await client.list(ZONES)

    assert len(server.requests) == 3
    assert len(set(server.requests)) == 1, "the client keeps its credentials"
