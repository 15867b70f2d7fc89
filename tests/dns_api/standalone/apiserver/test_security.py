"""TLS, authentication and file permissions of the embedded API."""

import os
import shutil
import stat
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import aiohttp
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from dns_api.standalone.apiserver.security import load_or_create_ca
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store.errors import DataDirUnusableError
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from tests.dns_api.standalone.rest_client import RestClient, authenticated_session
from tests.dns_api.standalone.widget import NAMESPACES, config_map, config_maps

pytestmark = pytest.mark.real_process  # The simulator skips TLS.

DATABASE_FILES = ("objects.sqlite", "objects.sqlite-wal", "objects.sqlite-shm")
PRIVATE_FILES = (*DATABASE_FILES, "token", "ca.key", "ca.crt", "server.pem", "kubeconfig")
on_every_address = pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0"])


@pytest.fixture(autouse=True)
def _permissive_umask() -> Iterator[None]:
    previous = os.umask(0)
    yield
    os.umask(previous)


def modes(directory: Path) -> dict[str, int]:
    return {path.name: stat.S_IMODE(path.stat().st_mode) for path in directory.iterdir() if path.name != "lock"}


@on_every_address
async def test_every_request_needs_the_token(tmp_path: Path, host: str) -> None:
    async with ApiServer(tmp_path, host) as server, authenticated_session(tmp_path) as session:
        rest = RestClient(session, server.url)
        (await rest.get(NAMESPACES)).ok()
        valid = session.headers.pop("Authorization")
        for path in ("/api/v1/secrets", "/version", "/readyz", "/openapi/v3", "/unknown"):
            (await rest.get(path)).assert_error(401, "Unauthorized")
        for wrong in ("", "Bearer ", valid[:-1], f"{valid}x"):
            session.headers["Authorization"] = wrong
            (await rest.post(config_maps("default"), config_map("a"))).assert_error(401, "Unauthorized")


@on_every_address
async def test_only_tls_with_the_private_ca_is_served(tmp_path: Path, host: str) -> None:
    async with ApiServer(tmp_path, host) as server, aiohttp.ClientSession() as session:
        with pytest.raises(aiohttp.ClientConnectorCertificateError):
            await session.get(server.url)
        with pytest.raises(aiohttp.ClientError):
            await session.get(f"http://127.0.0.1:{server.port}/version")


@on_every_address
@pytest.mark.parametrize(
    ("header", "value", "status"),
    [
        ("Origin", "https://attacker.test", 403),
        ("Origin", "http://localhost:3000", 403),
        ("Origin", "null", 403),
        ("Sec-Fetch-Site", "cross-site", 403),
        ("Sec-Fetch-Site", "same-origin", 403),
        ("Sec-Fetch-Site", "none", 200),
        ("Host", "attacker.test:6443", 403),
        ("Host", "localhost.attacker.test", 403),
        ("Host", "127.0.0.1.attacker.test", 403),
        ("Host", "[::1", 403),
        ("Host", "", 403),
        ("Host", "[::1]:6443", 200),
        ("Host", "192.0.2.1:6443", 200),
        ("Host", "LOCALHOST", 200),
        ("Host", "dns-api.localhost:1", 200),
    ],
)
async def test_browser_requests_are_rejected_even_with_the_token(
    tmp_path: Path, host: str, header: str, value: str, status: int
) -> None:
    async with ApiServer(tmp_path, host) as server, authenticated_session(tmp_path) as session:
        session.headers[header] = value
        assert (await RestClient(session, server.url).get(NAMESPACES)).code == status


async def test_credentials_persist_until_their_files_are_deleted(tmp_path: Path) -> None:
    async with ApiServer(tmp_path) as server:
        first = server.security
    async with ApiServer(tmp_path) as server:
        assert (server.security.token, server.security.ca_pem) == (first.token, first.ca_pem)
    for name in ("token", "ca.key", "ca.crt"):
        (tmp_path / name).unlink()
    async with ApiServer(tmp_path) as server, authenticated_session(tmp_path) as session:
        assert server.security.ca_pem != first.ca_pem
        session.headers["Authorization"] = f"Bearer {first.token}"
        (await RestClient(session, server.url).get(NAMESPACES)).assert_error(401, "Unauthorized")


@pytest.mark.parametrize("name", ["token", "ca.key", "ca.crt"])
@pytest.mark.parametrize("content", [b"", b"\xff\x00"])
async def test_corrupt_credentials_prevent_startup(tmp_path: Path, name: str, content: bytes) -> None:
    load_or_create_ca(tmp_path)
    (tmp_path / name).write_bytes(content)
    with pytest.raises(DataDirUnusableError, match=f"{name} .*; delete"):
        await ApiServer(tmp_path).start()


async def test_ca_without_a_key_identifier_is_refused_unchanged(tmp_path: Path) -> None:
    ca, now, day = load_or_create_ca(tmp_path), datetime.now(UTC), timedelta(days=1)
    name = ca.certificate.subject
    old_pem = (
        x509.CertificateBuilder(name, name, ca.key.public_key(), 1, now - day, now + day)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .sign(ca.key, hashes.SHA256())
        .public_bytes(serialization.Encoding.PEM)
    )
    (tmp_path / "ca.crt").write_bytes(old_pem)
    with pytest.raises(DataDirUnusableError, match=r"ca.crt .*subject key identifier.*; delete"):
        await ApiServer(tmp_path).start()
    assert (tmp_path / "ca.crt").read_bytes() == old_pem


async def test_files_are_private_from_creation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    os.chmod(tmp_path, 0o755)
    with monkeypatch.context() as patch:
        patch.setattr(Path, "chmod", lambda path, mode: pytest.fail(f"{path} was briefly readable"))
        async with ApiServer(tmp_path) as server:
            write_kubeconfig(tmp_path / "kubeconfig", server.url)
            assert modes(tmp_path) == dict.fromkeys(PRIVATE_FILES, 0o600)


async def test_a_new_data_directory_is_private(tmp_path: Path) -> None:
    async with ApiServer(tmp_path / "data"):
        assert modes(tmp_path) == {"data": 0o700}


@pytest.mark.parametrize("symlinked", [False, True])
async def test_existing_files_are_tightened(tmp_path: Path, symlinked: bool) -> None:
    live, crashed = tmp_path / "live", tmp_path / "crashed"
    async with ApiServer(live) as server:
        write_kubeconfig(live / "kubeconfig", server.url)
        shutil.copytree(live, crashed, copy_function=shutil.copyfile)
    assert modes(crashed) == dict.fromkeys(PRIVATE_FILES, 0o666)
    data_dir = tmp_path if symlinked else crashed
    if symlinked:
        (data_dir / "objects.sqlite").symlink_to(crashed / "objects.sqlite")
    async with ApiServer(data_dir) as server:
        write_kubeconfig(data_dir / "kubeconfig", server.url)
        assert {modes(crashed)[name] for name in (DATABASE_FILES if symlinked else PRIVATE_FILES)} == {0o600}


async def test_a_leftover_temporary_file_is_removed_and_does_not_expose_a_secret(tmp_path: Path) -> None:
    path = tmp_path / ".token.0123abcd.new"
    with path.open("w+b") as leftover:
        async with ApiServer(tmp_path):
            assert leftover.read() == b""
    assert (path.exists(), modes(tmp_path)["token"]) == (False, 0o600)
