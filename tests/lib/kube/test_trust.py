"""Which kubeconfig files, certificates and requests are trusted."""

import base64
import json
from pathlib import Path
from unittest.mock import Mock

import pytest

from lib.base.http_server import origin_error
from lib.kube.config import KubeconfigFiles, connect, find_files, is_cluster_configured, read_context
from lib.kube.errors import ConfigError

pytestmark = pytest.mark.real_process  # The simulator skips TLS.


def write(folder: Path, cluster: dict[str, str] | None = None, user: dict[str, str] | None = None) -> Path:
    document = {
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": "https://127.0.0.1:1", **(cluster or {})}}],
        "users": [{"name": "a", "user": user or {"token": "secret"}}],
    }
    path = folder / "kubeconfig"
    path.write_text(json.dumps(document))
    path.chmod(0o600)
    return path


def test_missing_kubeconfig_does_not_fall_back_to_another_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    assert is_cluster_configured()
    with pytest.raises(ConfigError, match="KUBECONFIG: file not found"):
        find_files(None, {"KUBECONFIG": str(tmp_path / "missing")})


def test_file_without_a_current_context_selects_nothing(tmp_path: Path) -> None:
    (tmp_path / "config").write_text("kind: Config")
    with pytest.raises(ConfigError, match="current-context is missing"):
        read_context(KubeconfigFiles((tmp_path / "config",), "test"), None)


def test_discovered_file_must_be_private_and_static(tmp_path: Path) -> None:
    path = write(tmp_path)
    chosen, discovered = KubeconfigFiles((path,), "test"), KubeconfigFiles((path,), "test", discovered=True)
    assert read_context(discovered, None) == read_context(chosen, None)
    write(tmp_path, user={"tokenFile": "/etc/shadow"})
    with pytest.raises(ConfigError, match="more than a server and token"):
        read_context(discovered, None)
    path.chmod(0o666)
    with pytest.raises(ConfigError, match="another user could have written it"):
        read_context(discovered, None)
    assert read_context(chosen, None).user == {"tokenFile": "/etc/shadow"}


@pytest.mark.parametrize(
    ("cluster", "error"),
    [
        ({"server": "127.0.0.1:1"}, "must be http://HOST:PORT"),
        ({"certificate-authority-data": base64.b64encode(b"\xff").decode()}, "base64-encoded PEM"),
        ({"certificate-authority-data": base64.b64encode(b"\xff").decode(), "tls-server-name": "a"}, "PEM"),
    ],
)
async def test_unusable_cluster_entry_is_refused(tmp_path: Path, cluster: dict[str, str], error: str) -> None:
    with pytest.raises(ConfigError, match=error):
        await connect(write(tmp_path, cluster)).__aenter__()


async def test_cluster_without_a_ca_is_verified_with_the_system_roots(tmp_path: Path) -> None:
    async with connect(write(tmp_path)) as client:
        assert client.ssl_context is not None
        assert client.ssl_context.check_hostname


@pytest.mark.parametrize(("local_address", "is_allowed"), [(("192.0.2.1", 80), True), (None, False)])
def test_foreign_host_needs_a_known_address_outside_loopback(local_address: object, is_allowed: bool) -> None:
    request = Mock(headers={"Host": "attacker.example"}, get_extra_info=lambda _: local_address)
    assert (origin_error(request) is None) == is_allowed
