"""The backend against BIND configurations that differ from the usual one."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import dns.tsig
import pytest

from controllers.probe.address import Address
from controllers.probe.client import NetworkDnsClient
from controllers.providers.rfc2136.backend import PrimaryBackend
from controllers.providers.rfc2136.client import AccessDeniedError, Primary
from controllers.providers.rfc2136.contract import Parameters
from controllers.providers.rfc2136.name_servers import find_unserved
from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteZone
from controllers.providers.shared.lifecycle.rrset import RRsetCodec
from kube.objects import ObjectKey
from tests.controllers.providers.rfc2136.servers import KEY, KEY_NAME, ZONE_TEXT, Bind
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN
from tests.controllers.providers.shared.lifecycle.test_rrset import item
from tests.support.name_servers import HOST

pytestmark = [pytest.mark.slow, pytest.mark.real_process]


class BindWithViews(Bind):
    """The key selects the external view. Everyone else gets an internal one with the same zones."""

    def _configuration(self) -> str:
        options, _, zones = super()._configuration().partition('zone "')
        external = f'zone "{zones}'
        (self.folder / f"{DOMAIN}.internal").write_text(ZONE_TEXT)
        return f"""{options}
view external {{ match-clients {{ key "{KEY_NAME}"; }}; {external} }};
view internal {{ match-clients {{ any; }}; {external.replace(".zone", ".internal")} }};
"""


class BindTrustingLoopback(Bind):
    def _configuration(self) -> str:
        return super()._configuration().replace(f'{{ key "{KEY_NAME}"; }}', f"{{ {HOST}; }}")


@contextmanager
def running(server: Bind) -> Iterator[Bind]:
    try:
        server.add_zone(DOMAIN)
        yield server
    finally:
        server.stop()


async def connect(server: Bind, key: dns.tsig.Key | None) -> tuple[PrimaryBackend, RemoteZone]:
    primary = Primary(ObjectKey("dns", "bind"), Address(HOST, server.port), key)
    backend = PrimaryBackend(primary, Parameters(name_servers=(f"{HOST}:{server.port}",)), DOMAIN, NetworkDnsClient())
    zone = await backend.get_zone(DOMAIN)
    assert zone is not None
    return backend, zone


async def publish(server: Bind, key: dns.tsig.Key | None, record: Item) -> None:
    """Create a record, which must count as served afterwards and not before."""
    backend, zone = await connect(server, key)
    assert await backend.find_unserved(zone, [record])
    change = RRsetCodec().diff(record, [])
    assert change is not None
    await backend.apply(zone, [change])
    assert await backend.find_unserved(zone, [record]) == {}


async def test_a_view_that_only_the_key_selects_is_confirmed(tmp_path: Path) -> None:
    with running(BindWithViews(tmp_path)) as server:
        await publish(server, KEY, item())
        for key in (None, dns.tsig.Key(KEY_NAME, bytes(32))):
            assert await find_unserved(
                NetworkDnsClient(), [f"{HOST}:{server.port}"], Listing(()), DOMAIN, [item()], key
            )
        with pytest.raises(AccessDeniedError, match="the manager's address"):
            await connect(server, None)


async def test_unsigned_updates(tmp_path: Path) -> None:
    with running(BindTrustingLoopback(tmp_path)) as server:
        await publish(server, None, item())
