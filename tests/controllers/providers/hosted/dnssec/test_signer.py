"""Incremental signing, checked with dnspython's validator."""

import random
import threading
from dataclasses import replace

import dns.dnssec
import dns.name
import dns.rdata
import dns.rrset
import pytest

from controllers.providers.hosted.dnssec.denial import NsecChain
from controllers.providers.hosted.dnssec.signer import ZoneSigner
from controllers.providers.hosted.parameters import DAY_S
from controllers.providers.hosted.zoneunit.snapshot import RecordKey, SnapshotEntry, changed_keys
from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import HostedRecordSet
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.hosted.dnssec.signing import (
    BODIES,
    DOMAIN,
    HEADER,
    NOW,
    entries,
    new_signer,
    parse_zone,
    signatures,
    validate,
)


@pytest.mark.parametrize("nsec3", [False, True])
@pytest.mark.slow
def test_incremental_signing_equals_signing_from_scratch(nsec3: bool) -> None:
    signer, rng, zone = (
        new_signer(algorithm="ED25519", nsec3=nsec3),
        random.Random(1),
        entries(),
    )  # Deterministic signatures.
    for _ in range(150):
        name = rng.choice(["", "*."]) + ".".join(rng.choices("ab", k=rng.randint(1, 3)))
        zone = {key: entry for key, entry in zone.items() if rng.random() > 0.1}
        zone |= entries(name, kind=rng.choice(list(BODIES)), ttl=rng.randint(1, 2))
        assert signer.update(zone, NOW) == ZoneSigner(HEADER, signer.config).update(zone, NOW)


@pytest.mark.parametrize("nsec3", [False, True])
def test_edits_and_restarts_sign_only_what_changed(nsec3: bool) -> None:
    signer, zone = new_signer(nsec3=nsec3), entries(*map(str, range(50)))
    signer.update(zone, NOW)
    for edited, expected in ((zone | entries("new"), 3), (zone | entries("new", ttl=5), 1), (zone, 1)):
        before = signatures(signer)
        signed = signer.update(edited, NOW + 1)
        assert len(signatures(signer) - before) == expected
    assert ZoneSigner(HEADER, signer.config, signer.rrsets()).update(zone, NOW + DAY_S) == signed


@pytest.mark.slow
def test_refresh_is_spread_out_and_leaves_two_weeks() -> None:
    signer, zone = new_signer(), entries(*map(str, range(200)))
    signed = signer.update(zone, NOW)
    while (now_s := signer.refresh_s) < NOW + 40 * DAY_S:
        assert signer.expiration_s - now_s > 14 * DAY_S
        before, signed = signed, signer.update(zone, now_s)
        assert 0 < len(changed_keys(before, signed)) < 30


def generic(name: str, kind: str, rdata: str) -> dict[RecordKey, SnapshotEntry]:
    entry = SnapshotEntry.from_record(
        HostedRecordSet.model_validate({"name": name, "type": kind, "ttl": 60, "rdata": [rdata]})
    )
    return {entry.key: entry}


def test_only_authoritative_data_is_signed_and_chained() -> None:
    signer = new_signer()
    zone = entries("cut", "below.cut", "*.www") | entries("cut", kind="NS") | generic("www", "DNSKEY", "256 3 15 AAAA")
    signer.update(zone | generic("_s", "SRV", "0 0 1 Upper.Test."), NOW)
    signed = validate(signer, NOW)
    assert {key: flags for key, flags in signed.items() if key[1] != "NSEC"} == {
        ("@", "DNSKEY"): 257,
        ("@", "NS"): 256,
        ("_s", "SRV"): 256,
        ("a.b", "A"): 256,
        ("www", "DNSKEY"): 256,
        ("*.www", "A"): 256,
    }
    assert {name: str(rrset[0]) for (name, kind), rrset in parse_zone(signer).items() if kind == "NSEC"} == {
        "@": "_s.z.test. NS SOA RRSIG NSEC DNSKEY",
        "_s": "a.b.z.test. SRV RRSIG NSEC",
        "a.b": "cut.z.test. A RRSIG NSEC",
        "cut": "www.z.test. NS RRSIG NSEC",
        "www": "*.www.z.test. RRSIG NSEC DNSKEY",
        "*.www": "z.test. A RRSIG NSEC",
    }


def test_nsec3_chain_includes_empty_non_terminals() -> None:
    signer = new_signer(nsec3=True)
    signer.update(entries("cut", kind="NS"), NOW)
    validate(signer, NOW)
    types = {name: str(rrset[0]).split()[5:] for (name, kind), rrset in parse_zone(signer).items() if kind == "NSEC3"}
    expected = {"": "NS SOA RRSIG DNSKEY NSEC3PARAM", "b.": "", "a.b.": "A RRSIG", "cut.": "NS"}
    assert types == {
        dns.dnssec.nsec3_hash(f"{name}{DOMAIN}", None, 0, 1).lower(): text.split() for name, text in expected.items()
    }


def test_declared_key_records_at_the_apex_give_way_to_generated_ones() -> None:
    signer = new_signer()
    declared = generic("@", "DNSKEY", "256 3 15 AAAA") | entries("@")
    signer.update(declared, NOW)
    assert len(parse_zone(signer)["@", "DNSKEY"]) == 2
    assert ("@", "A") in validate(signer, NOW)


def test_lowering_the_validity_replaces_longer_signatures() -> None:
    signer = new_signer()
    signer.update(entries("www"), NOW)
    shorter = ZoneSigner(HEADER, replace(signer.config, validity_s=DAY_S), signer.rrsets())
    shorter.update(entries("www"), NOW)
    assert NOW < shorter.expiration_s <= NOW + DAY_S


def test_highest_ttl_follows_deletions_and_is_bounded_by_the_validity() -> None:
    signer = new_signer(signature_validity=DAY_S)
    for ttl_s, expected_s in ((2 * DAY_S, DAY_S), (5000, 5000), (1, HEADER.soa.ttl)):
        signer.update(entries("www", ttl=ttl_s), NOW)
        assert signer.max_ttl_s == expected_s


@pytest.mark.real_process  # The simulator has no threads.
async def test_only_small_edits_are_signed_on_the_event_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    signer = new_signer()
    signer.update({}, NOW)
    on_loop = []
    monkeypatch.setattr(
        signer, "update", lambda *_: on_loop.append(threading.current_thread() is threading.main_thread())
    )
    await signer.sign(entries("www"), NOW)
    await signer.sign(entries(*map(str, range(101))), NOW)
    await signer.sign(entries("www"), signer.refresh_s)
    assert on_loop == [True, False, False]


def test_nsec_chain_orders_escaped_names_by_their_octets() -> None:
    labels = ["a", "a\\000", "a\\032b", "a-b", "a\\046b", "a_", "az", "a\\255"]
    names = ["@", *(f"{label}._ipp._tcp" for label in labels)]
    origin = dns.name.from_text("t.example")
    records = NsecChain(Fqdn("t.example"), lambda _: {rdtype.TXT}).update(names)
    successors = [dns.name.from_wire(records[name] or b"", 0)[0] for name in names[:-1]]
    assert successors == sorted(dns.name.from_text(name, origin) for name in names[1:])
