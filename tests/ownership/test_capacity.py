"""The division of a nearly full snapshot between tenants."""

import asyncio

import pytest

from lib.zonemodel.name import Fqdn
from ownership import capacity
from ownership.capacity import EntryChange, find_excess
from ownership.codec.encoding import MAX_VALUE_BYTES
from ownership.entry import TENANT_KEY, build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.state import ZoneState

OWNER = OwnerID("prod")


def add(tenant: str, number: int) -> EntryChange:
    name = Fqdn(f"{tenant}-{number}.example.com")
    entry = build_entry(OWNER, name, Member(MemberType.A, "192.0.2.1"), {TENANT_KEY: tenant})
    return EntryChange(frozenset({entry}), frozenset())


async def test_largest_tenant_is_refused_and_other_tasks_run_meanwhile(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(capacity, "MAX_ENTRIES", 12)
    large = [add("large", number) for number in range(32)]
    others_ran = asyncio.Event()
    asyncio.get_running_loop().call_soon(others_ran.set)

    empty = ZoneState(Fqdn("example.com"), {}, (), ())
    excess = await find_excess(empty, OWNER, [*large, add("small", 0)], MAX_VALUE_BYTES)

    assert set(excess) == set(large[8:])
    assert others_ran.is_set()
