"""The backend against BIND configurations that differ from the usual one."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import dns.tsig
import pytest

from controllers.probe.address import Address
from controllers.probe.client import NetworkDnsClient
from controllers.providers.rfc2136.account import open_account
from controllers.providers.rfc2136.backend import PrimaryBackend
from controllers.providers.rfc2136.client import AccessDeniedError, Primary
from controllers.providers.rfc2136.contract import Parameters
from controllers.providers.rfc2136.name_servers import find_unserved
from controllers.providers.shared.account import ExternalDnsFlags
from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteZone
from controllers.providers.shared.lifecycle.rrset import RRsetCodec
from lib.base import system
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from ownership.backends.rfc2136 import Rfc2136Backend
from ownership.entry import Entry, build_entry, sorted_entries
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.publish import Publisher
from ownership.state import read_state
from tests.controllers.providers.rfc2136.forwarder import forwarding
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY, KEY_NAME, SECRET, ZONE_TEXT, Bind
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN
from tests.controllers.providers.shared.lifecycle.rrsets import item
from tests.ownership import golden
from tests.support.name_servers import HOST

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

PROD, TEST = OwnerID("prod"), OwnerID("test")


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


def entries(owner: OwnerID, count: int) -> tuple[Entry, ...]:
    """Build entries that hardly compress."""
    members = (Member(MemberType.TXT, golden.sha(b"%d" % number)) for number in range(count))
    return sorted_entries(build_entry(owner, Fqdn(f"{owner}.{DOMAIN}"), member) for member in members)


async def connect(server: Bind, key: dns.tsig.Key | None) -> tuple[PrimaryBackend, RemoteZone]:
    primary = Primary(ObjectKey("dns", "bind"), Address(HOST, server.port), key)
    backend = PrimaryBackend(primary, Parameters(), DOMAIN, NetworkDnsClient())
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
                NetworkDnsClient(), {"BIND": Address(HOST, server.port)}, Listing(()), DOMAIN, [item()], key
            )
        with pytest.raises(AccessDeniedError, match="the manager's address"):
            await connect(server, None)


async def test_unsigned_updates(tmp_path: Path) -> None:
    with running(BindTrustingLoopback(tmp_path)) as server:
        await publish(server, None, item())


@pytest.mark.parametrize("upstream_text", [None, "dnsweaver-state=v1:of-another-zone"])
async def test_forwarded_answers_are_not_ownership_records(tmp_path: Path, upstream_text: str | None) -> None:
    with running(Bind(tmp_path)) as server, forwarding(server.port) as forwarder:
        forwarder.upstream_text = upstream_text
        flags = {"host": HOST, "port": str(forwarder.port), "zone": DOMAIN, "tsig-keyname": KEY_NAME}
        flags |= {"tsig-secret": SECRET, "tsig-secret-alg": ALGORITHM}
        async with open_account(ExternalDnsFlags({f"rfc2136-{k}": [v] for k, v in flags.items()}), "dns") as account:
            backend = (await account.zones[0].read()).ownership
        state = await read_state(backend, [PROD])
        assert (state.listing, forwarder.transfers) == ((), 1)

        await Publisher(backend, PROD).update(entries(PROD, 1), (), state)
        assert forwarder.transfers == 2

        state = await read_state(Rfc2136Backend(DOMAIN, HOST, forwarder.port, KEY, system=system), [PROD])
        assert (state.get_entries(PROD), state.ambiguities) == (entries(PROD, 1), ())


async def test_revision_from_an_outdated_transfer_keeps_the_other_owner(tmp_path: Path) -> None:
    with running(Bind(tmp_path)) as server:
        first, second = [await connect(server, KEY) for _ in range(2)]
        for (backend, zone), owner in ((first, PROD), (second, TEST)):
            result = await Publisher(backend.ownership_backend(zone), owner).publish(entries(owner, 1))
        assert [result.state.get_entries(owner) for owner in (PROD, TEST)] == [entries(PROD, 1), entries(TEST, 1)]


async def test_pages_of_a_large_revision_share_one_transfer(tmp_path: Path) -> None:
    with running(Bind(tmp_path)) as server, forwarding(server.port) as forwarder:
        primary = Primary(ObjectKey("dns", "bind"), Address(HOST, forwarder.port), KEY)
        backend = PrimaryBackend(primary, Parameters(), DOMAIN, NetworkDnsClient())
        zone = await backend.get_zone(DOMAIN)
        assert zone is not None
        publisher = Publisher(backend.ownership_backend(zone), PROD)
        large = await publisher.publish(entries(PROD, 1500))
        assert large.pages_written > 20
        assert forwarder.transfers == 3

        emptied = await publisher.publish(())
        assert (emptied.cleanup.pages, emptied.cleanup.incomplete_reason) == (large.pages_written, "")
        assert len([each for each in server.records(DOMAIN) if each[1] == "TXT"]) == 1
