"""Which answers count as evidence of the parent's DS records."""

from __future__ import annotations

from unittest.mock import AsyncMock, Mock

import dns.message
import pytest

from controllers.probe.address import Address
from controllers.probe.delegation import DelegationResolver
from controllers.probe.round import Server
from controllers.providers.hosted.dnssec.parent import ParentMonitor, ParentRequest

OWN, PUBLIC = Address("192.0.2.1"), Address("192.0.2.2")
NO_DS = dns.message.from_text("flags QR AA\n;AUTHORITY\ntest. 1 IN SOA . . 1 1 1 1 1")
DS = dns.message.from_text(f"flags QR AA\n;ANSWER\nz.test. 1 IN DS 1 13 2 {'0' * 64}")


@pytest.mark.parametrize(
    ("public_name", "replies", "confirmed", "absent"),
    [
        ("own.test", {OWN: NO_DS}, False, True),
        ("other.test", {OWN: NO_DS}, False, False),
        ("other.test", {OWN: NO_DS}, True, True),
        ("other.test", {PUBLIC: DS}, True, False),
        ("own.test", {OWN: NO_DS, PUBLIC: DS}, True, False),
    ],
)
async def test_silent_servers(
    monkeypatch: pytest.MonkeyPatch, public_name: str, replies: dict[Address, object], confirmed: bool, absent: bool
) -> None:
    discovered = "test", (Server(public_name, (PUBLIC,)),)
    monkeypatch.setattr(DelegationResolver, "discover_parent", AsyncMock(return_value=discovered))
    network = Mock(query=AsyncMock(side_effect=lambda address, *_, **__: replies.get(address)))
    request = ParentRequest(
        frozenset(), frozenset(), (), (), (Server("pod", (OWN,)),), 1, waiting=True, confirmed_absent=confirmed
    )
    found = await ParentMonitor(Mock(), network, Mock()).observe("z.test", request, ["own.test"])
    assert (not isinstance(found, str) and not any(found.answers)) == absent
