"""When a zone's first DS record is offered, and how signing ends if it never was."""

from dataclasses import replace

import dns.rcode
import pytest

from controllers.providers.hosted.dnssec.inputs import PublishedZone
from controllers.providers.hosted.dnssec.keys import ds_record
from tests.controllers.providers.hosted.builders import DOMAIN
from tests.controllers.providers.hosted.dnssec import rig as rig_module
from tests.controllers.providers.hosted.dnssec.rig import SIGNING, START_S, ZONE_TTL_S, Rig, ds_reply, zone_unit


@pytest.fixture
def undelegated(monkeypatch: pytest.MonkeyPatch) -> None:
    def reply(domain: str, records: list[str]) -> object:
        message = ds_reply(domain, records)
        message.set_rcode(dns.rcode.NXDOMAIN)
        return message

    monkeypatch.setattr(rig_module, "ds_reply", reply)


async def test_new_zone_of_an_unknown_domain_offers_its_ds_once_it_is_served(undelegated: None) -> None:
    rig = Rig()
    rig.is_served = False
    assert await rig.run() == SIGNING
    rig.is_served = True
    assert await rig.run() == "WaitingForDS: KSK Ready, ZSK Active"


@pytest.mark.parametrize("reason", ["was unsigned", "silent parent", "managed parent"])
async def test_ds_waits_if_an_unsigned_answer_can_be_cached(undelegated: None, reason: str) -> None:
    rig = Rig()
    if reason == "was unsigned":
        rig.inputs = replace(rig.inputs, published=PublishedZone(is_signed=False, unsigned_until_s=START_S + 500))
    elif reason == "silent parent":
        rig.ds = None
    else:
        rig.units.units.append(zone_unit(DOMAIN.partition(".")[2]))
    assert await rig.run() == await rig.run(ZONE_TTL_S - 1) == SIGNING
    assert rig.status["ds"] == []


@pytest.mark.parametrize("parent", [[], None])
async def test_signing_ends_at_once_if_no_ds_was_offered(parent: list[str] | None) -> None:
    rig = Rig()
    rig.ds = parent
    assert await rig.run() == SIGNING
    rig.restart()
    rig.configure(enabled=False)
    await rig.reconcile()
    assert "Remove the DS" not in rig.action
    assert await rig.run() == "Unsigned"


@pytest.mark.parametrize("how", ["offered", "computed from the key"])
async def test_signing_goes_on_if_a_ds_can_exist(how: str) -> None:
    rig = Rig()
    await rig.run()
    if how == "offered":
        await rig.run(ZONE_TTL_S + 1)
    else:
        rig.ds = [ds_record(DOMAIN, rig.ring.keys[0])]
    rig.configure(enabled=False)
    await rig.run()
    rig.ds = None
    assert (await rig.run(100_000)).startswith("Disabling")
