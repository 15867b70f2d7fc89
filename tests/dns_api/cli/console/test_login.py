"""The login of `dns-api up`: restarts, revocation and TLS."""

import asyncio
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import Mock

import aiohttp
import pytest
from yarl import URL

from dns_api.standalone.apiserver.security import create_server_context, load_or_create_ca
from dns_api.standalone.up import console_login
from dns_api.standalone.up.console_login import LOGIN_FILE, LoginStore, read_login
from tests.dns_api.cli.command import Cli, spawn

pytestmark = pytest.mark.real_process  # The simulator skips TLS.

ORIGIN = "http://127.0.0.1:1"


def issue_certificate(directory: Path) -> ssl.SSLContext:
    """Write server.pem with a new CA, and return a client context that trusts only that CA."""
    (directory / "ca.key").unlink(missing_ok=True)
    authority = load_or_create_ca(directory)
    create_server_context(authority, directory, ["127.0.0.1", "dns.example"])
    return ssl.create_default_context(cadata=authority.pem.decode())


@contextmanager
def run_up(directory: Path) -> Iterator[URL]:
    tls = [f"--console-{each}={directory}/server.pem" for each in ("certificate", "key")]
    addresses = [f"--{each}=127.0.0.1:0" for each in ("api", "dns", "console")]
    with spawn("up", f"--data-dir={directory}/data", *addresses, *tls, environment={"HOME": str(directory)}) as process:
        yield URL(process.stdout.read_until("  console ").split()[1])


@pytest.mark.slow
async def test_login_survives_a_restart_until_it_is_revoked(tmp_path: Path) -> None:
    trust, cli = issue_certificate(tmp_path), Cli({"KUBECONFIG": f"{tmp_path}/data/kubeconfig"})
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as http:

        async def status(url: URL | str, **headers: str) -> int:
            async with http.get(url, ssl=trust, headers=headers) as response:
                return response.status

        with run_up(tmp_path) as first:
            assert first.scheme == "https"
            async with http.get(first, ssl=trust) as response:
                home = response.url.path
            assert [each["secure"] for each in http.cookie_jar] == [True]
        with run_up(tmp_path) as url:
            assert url.query == first.query
            assert await status(url.with_path(home), Host="dns.example") == 200
            assert await status(url.with_path(home), Origin=f"http://{url.authority}") == 403
            assert (await asyncio.to_thread(cli.ok, "console", "--url")).strip() == str(url)

            trust = issue_certificate(tmp_path)
            replaced = (await asyncio.to_thread(cli.ok, "console", "--revoke")).strip()
            assert [await status(each) for each in (url.with_path(home), url, replaced)] == [401, 401, 200]
    assert (tmp_path / "data" / LOGIN_FILE).stat().st_mode & 0o777 == 0o600


def test_unusable_certificate_is_refused(tmp_path: Path) -> None:
    assert "both flags" in Cli({}).fails("up", "--console-key=key", code=2)
    assert "cannot use" in Cli({}).fails("up", "--console-key=key", f"--console-certificate={tmp_path}/none", code=2)


def test_signing_out_is_saved_and_deleting_the_file_revokes(tmp_path: Path) -> None:
    path = tmp_path / LOGIN_FILE
    store = LoginStore.open(path, ORIGIN)
    before = store.current()
    store.save(before.signed_out())
    restarted = LoginStore.open(path, ORIGIN).current()
    assert restarted.token == before.token
    assert restarted.session != before.session
    path.unlink()
    assert store.current().token != before.token
    assert read_login(path) == store.current()


@pytest.mark.parametrize("text", ["", "[]", "{}", '{"origin":"o","token":"","session":"s","csrf":"c","root":"r"}'])
def test_damaged_file_is_not_a_login(tmp_path: Path, text: str) -> None:
    (tmp_path / LOGIN_FILE).write_text(text)
    assert read_login(tmp_path / LOGIN_FILE) is None


def test_login_works_on_a_full_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    saved = LoginStore.open(tmp_path / "saved", ORIGIN)
    monkeypatch.setattr(console_login, "write_login", Mock(side_effect=OSError))
    for store in (saved, LoginStore.open(tmp_path / "new", ORIGIN)):
        signed_out = store.current().signed_out()
        store.save(signed_out)
        assert store.current() == signed_out
