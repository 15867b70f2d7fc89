"""Which answers count as evidence of the parent's DS records."""

from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock, Mock

import dns.message
import pytest

from controllers.api.zone_unit import ZoneUnit
from controllers.probe.address import Address
from controllers.probe.delegation import DelegationResolver
from controllers.probe.round import Server
from controllers.providers.hosted.dnssec.parent import Incomplete, ParentCheck, ParentMonitor, ParentRequest, parse_ds
from lib.kube.informer import Change
from tests.controllers.providers.hosted.dnssec.rig import FOREIGN_DS, FakeUnits, zone_unit
from tests.controllers.providers.hosted.harness import item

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
    request = ParentRequest(frozenset(), (), (), (Server("pod", (OWN,)),), 1, waiting=True, confirmed_absent=confirmed)
    found = await ParentMonitor(network, Mock()).observe("z.test", request, ["own.test"])
    assert (not isinstance(found, Incomplete) and not any(found.answers)) == absent


@pytest.mark.parametrize(
    ("text", "records"),
    [
        (f"flags QR AA\n;ANSWER\nz.test. 1 IN DS {FOREIGN_DS}", {FOREIGN_DS}),
        ("rcode NXDOMAIN\nflags QR AA\n;AUTHORITY\ntest. 1 IN SOA . . 1 1 1 1 1", set()),
        (f"flags QR\n;ANSWER\nz.test. 1 IN DS {FOREIGN_DS}", None),
        (f"flags QR AA\n;ANSWER\nother.test. 1 IN DS {FOREIGN_DS}", None),
        ("flags QR AA\n;ANSWER\nz.test. 1 IN CNAME other.test.", None),
        ("flags QR AA\n;AUTHORITY\nz.test. 1 IN SOA . . 1 1 1 1 1", None),
        ("flags QR AA\n;AUTHORITY\ntest. 1 IN NS ns.test.", None),
        ("rcode SERVFAIL\nflags QR AA\n;AUTHORITY\ntest. 1 IN SOA . . 1 1 1 1 1", None),
    ],
    ids=["ds", "nxdomain", "cached", "other-name", "other-type", "from-child", "referral", "error"],
)
def test_only_authoritative_answers_from_a_parent_count(text: str, records: set[str] | None) -> None:
    answer = parse_ds(dns.message.from_text(text), "z.test")
    assert (answer[0] if answer else None) == records


REQUEST = ParentRequest(
    frozenset({FOREIGN_DS}),
    (),
    (),
    (Server("pod", (OWN,)),),
    1,
    waiting=True,
    confirmed_absent=False,
)
HOSTED = {"zone": {"nameServers": ["own.test"]}}
CHILD = zone_unit("z.test")


def delegation(*servers: str, name: str = "z", **more: Any) -> dict[str, Any]:
    return item(name, type="NS", a=None, ns={"nameServers": list(servers)}, **more)


def ds_item(record_set: str) -> dict[str, Any]:
    return item("z", claim=record_set, type="DS", a=None, rdata=[FOREIGN_DS])


class Parents:
    """A monitor for the zone `child`. Our servers answer that there is no DS record, and public ones that there is."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.units, self.child = FakeUnits(), CHILD
        self.public = AsyncMock(return_value=("", (Server("public.test", (PUBLIC,)),)))
        monkeypatch.setattr(DelegationResolver, "discover_parent", self.public)
        network = Mock(query=AsyncMock(side_effect=lambda address, *_, **__: {OWN: NO_DS, PUBLIC: DS}[address]))
        self.monitor = ParentMonitor(network, Mock(informers=Mock(zone_units=self.units)))

    async def check(self, *parents: ZoneUnit, request: ParentRequest = REQUEST) -> ParentCheck:
        self.units.units = [self.child, *parents]
        check = self.monitor.request(self.child.key, request)
        await self.monitor.check(self.child.key)
        return check


@pytest.fixture
async def parents(monkeypatch: pytest.MonkeyPatch) -> Parents:
    return Parents(monkeypatch)


@pytest.mark.parametrize(
    ("parent", "child", "asks_own_servers"),
    [
        (zone_unit("test", status=HOSTED), CHILD, True),
        (zone_unit("test", status=HOSTED, namespace="other"), CHILD, False),
        (
            zone_unit("test", status=HOSTED, namespace="other"),
            zone_unit("z.test", zone={"parentRefs": [{"namespace": "other", "name": "test"}]}),
            True,
        ),
        (zone_unit("test", status=HOSTED, provider={"name": "cloud.test", "version": "v1"}), CHILD, False),
    ],
    ids=["same-namespace", "created-later-by-another-tenant", "consented", "other-provider"],
)
async def test_our_servers_answer_only_for_a_trusted_hosted_parent(
    parents: Parents, parent: ZoneUnit, child: ZoneUnit, asks_own_servers: bool
) -> None:
    parents.child = child
    found = (await parents.check(parent)).found
    assert found is not None
    assert any(found.answers) != asks_own_servers


async def test_absence_is_no_evidence_while_a_declared_ds_is_being_published(parents: Parents) -> None:
    assert (await parents.check(zone_unit("test", ds_item("ds"), status=HOSTED))).found is None
    assert (await parents.check(zone_unit("test", ds_item("ds")))).found is not None


async def test_result_is_dropped_when_the_request_changes(parents: Parents) -> None:
    await parents.check()
    assert parents.monitor.request(CHILD.key, REQUEST).found is not None
    assert parents.monitor.request(CHILD.key, replace(REQUEST, ds=frozenset())).found is None


async def test_only_changed_delegations_trigger_a_check(parents: Parents) -> None:
    await parents.check()
    empty, delegating = zone_unit("test", item("z")), zone_unit("test", delegation("own.test"))
    for old, new, expected in ((empty, delegating, [CHILD.key]), (delegating, delegating, []), (None, empty, [])):
        assert list(parents.monitor.zones_for_parent(Change(new.key, old, new))) == expected


async def test_ds_record_is_noticed_although_another_server_is_silent(parents: Parents) -> None:
    parents.public.return_value = "", (Server("public.test", (PUBLIC,)), Server("silent.test", ()))
    check = await parents.check()
    assert (check.found, check.saw_ds) == (None, True)


async def test_our_servers_do_not_answer_for_a_parent_in_another_server_group(parents: Parents) -> None:
    parent = zone_unit("test", status=HOSTED, zone={"serverGroup": "inside"})
    found = (await parents.check(parent)).found
    assert found is not None
    assert any(found.answers)


async def test_silent_parent_is_asked_less_often_until_something_changes(parents: Parents) -> None:
    async def intervals(count: int, request: ParentRequest) -> list[float]:
        parents.monitor.request(CHILD.key, request)
        requeues = [await parents.monitor.check(CHILD.key) for _ in range(count)]
        return [each.after_s / request.interval_s for each in requeues if each]

    parents.units.units = [CHILD]
    answering, parents.public.return_value = parents.public.return_value, ("", ())
    assert await intervals(5, REQUEST) == [2, 4, 8, 10, 10]

    rollover = replace(REQUEST, ds=frozenset({"new"}), waiting=True)
    assert await intervals(2, rollover) == [2, 4]
    parents.public.return_value = answering
    assert await intervals(2, rollover) == [1, 1]
