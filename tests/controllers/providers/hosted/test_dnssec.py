"""The signer and the key state machine, on a simulated clock."""

from __future__ import annotations

import random
from dataclasses import replace
from typing import Any

import pytest

from controllers.providers.hosted.dnssec.keys import (
    ABANDON_ANNOTATION,
    NO_DS_ANNOTATION,
    RETIRE_ANNOTATION,
    STANDBY_ENTRY,
    STATE_ENTRY,
    CacheBound,
    KeyRing,
    Role,
    build_secret,
    ds_record,
    load_private_key,
    merge_keys,
    parse_ring,
)
from controllers.providers.hosted.dnssec.rollover import ParentDS, add_keys, advance
from controllers.providers.hosted.dnssec.signer import SigningConfig, ZoneSigner
from controllers.providers.hosted.parameters import DAY_S, DnssecPolicy, Parameters, build_header
from controllers.providers.hosted.zoneunit.snapshot import RecordKey, SnapshotEntry, changed_keys
from kube.objects import ObjectKey, ObjectMeta
from zonemodel import rdtype
from zonemodel.hosted_zone import HostedRecordSet
from zonemodel.name import Fqdn

DOMAIN, NOW = Fqdn("z.test"), 1_800_000_000
HEADER = build_header(
    Parameters.model_validate({"nameServers": [{"name": "a.b.z.test", "addresses": ["192.0.2.9"]}]}), DOMAIN
)
BODIES = {"A": {"addresses": ["192.0.2.1"]}, "NS": {"nameServers": ["ns.test"]}, "TXT": {"values": ["x"]}}


def new_signer(**policy: Any) -> ZoneSigner:
    ring, pems = add_keys(KeyRing((), policy=DnssecPolicy(enabled=True, **policy)), (), NOW)
    private = {key.entry: loaded for key in ring.keys if (loaded := load_private_key(key, pems[key.entry]))}
    return ZoneSigner(HEADER, SigningConfig.build(DOMAIN, ring, private))


def entries(*names: str, kind: str = "A", ttl: int = 60) -> dict[RecordKey, SnapshotEntry]:
    records = (
        HostedRecordSet.model_validate({"name": name, "type": kind, "ttl": ttl, kind.lower(): BODIES[kind]})
        for name in names
    )
    return {entry.key: entry for entry in map(SnapshotEntry.from_record, records)}


def signatures(signer: ZoneSigner) -> set[bytes]:
    return {rdata for rrset in signer.rrsets() if rrset.rdtype == rdtype.RRSIG for rdata in rrset.rdatas}


@pytest.mark.parametrize("nsec3", [False, True])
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


def test_refresh_is_spread_out_and_leaves_two_weeks() -> None:
    signer, zone = new_signer(), entries(*map(str, range(200)))
    signed = signer.update(zone, NOW)
    while (now_s := signer.refresh_s) < NOW + 40 * DAY_S:
        assert signer.expiration_s - now_s > 14 * DAY_S
        before, signed = signed, signer.update(zone, now_s)
        assert 0 < len(changed_keys(before, signed)) < 30


class Timeline:
    """A key ring with a zone TTL of 100, a DNSKEY TTL of 10 and a DS TTL of 50. It is reloaded every second."""

    def __init__(self) -> None:
        self.now_s = NOW
        self.ring = KeyRing((), 1, DnssecPolicy(enabled=True), CacheBound(100), CacheBound(10))
        self.answers: set[frozenset[str]] = {frozenset()}
        self.retire: list[str] = []
        assert self.run(100) == "KSK Published, ZSK Active"
        assert self.run(5) == "KSK Ready, ZSK Active"
        self.answers = {self.offered()}
        assert self.run(1) == "KSK Active, ZSK Active"

    def offered(self) -> frozenset[str]:
        return frozenset(ds_record(DOMAIN, key) for key in self.ring.offered)

    def run(self, seconds: int) -> str:
        for _ in range(seconds):
            self.now_s += 1
            parent = (
                ParentDS(DOMAIN, frozenset(self.answers), 50 * any(self.answers), self.now_s) if self.answers else None
            )
            ring = advance(self.ring, parent, self.now_s, 0)
            stored = parse_ring((add_keys(ring, self.retire, self.now_s)[0] if ring.policy.enabled else ring).encode())
            assert stored is not None
            self.ring = stored
        return ", ".join(f"{key.role} {key.state}" for key in self.ring.keys)


def test_state_that_cannot_sign_the_zone_is_invalid() -> None:
    ring = Timeline().ring
    assert [parse_ring(replace(ring, keys=(key,)).encode()) for key in ring.keys] == [None, None]


def test_obsolete_requests_are_dropped() -> None:
    ring = Timeline().ring
    ksk = ring.keys[0].id
    requests = {ABANDON_ANNOTATION: "KSK-gone", NO_DS_ANNOTATION: ksk, RETIRE_ANNOTATION: f"{ksk} ZSK-gone"}
    old = ObjectMeta.parse({"metadata": {"name": "z", "annotations": requests}})
    assert build_secret(old.key, ring, {}, old)["metadata"]["annotations"] == {RETIRE_ANNOTATION: ksk}


def test_restore_repairs_the_state_but_never_displaces_trusted_keys() -> None:
    rings = Timeline().ring, Timeline().ring, add_keys(KeyRing((), 1), (), NOW)[0]
    saved, trusted, fresh = (build_secret(ObjectKey("keys", "z"), ring, {})["data"] for ring in rings)
    assert merge_keys({STATE_ENTRY: "AAAA"}, saved) == saved
    assert merge_keys(trusted, saved) == trusted
    assert merge_keys(fresh, saved) == fresh | {STANDBY_ENTRY: saved[STATE_ENTRY]}


def test_scheduled_zsk_rollover_waits_for_a_ttl_that_was_lowered() -> None:
    zone = Timeline()
    zone.now_s += 90 * DAY_S
    assert zone.run(10) == "KSK Active, ZSK Active, ZSK Published"
    zone.ring = replace(zone.ring, zone_ttl=zone.ring.zone_ttl.observe(10, zone.now_s))
    assert zone.run(100) == "KSK Active, ZSK Retired, ZSK Active"
    assert zone.run(5) == "KSK Active, ZSK Active"


@pytest.mark.parametrize("new_algorithm", [False, True])
def test_ksk_rollover_waits_for_every_parent_server_and_the_ds_ttl(new_algorithm: bool) -> None:
    zone = Timeline()
    old = zone.offered()
    if new_algorithm:
        zone.ring = replace(zone.ring, policy=DnssecPolicy(enabled=True, algorithm="ED25519"))
    else:
        zone.retire = [key.id for key in zone.ring.select(Role.KSK)]
    zone.run(100 if new_algorithm else 10)
    assert zone.offered() == old
    zone.run(5)
    new = zone.offered()
    for answers, seconds in (({new}, 30), ({old, new}, 200), ({old | new}, 200), (set(), 200), ({new}, 60)):
        zone.answers = answers
        assert zone.run(seconds).startswith("KSK Retired, ZSK Active")
    assert sorted(zone.run(5).split(", ")) == ["KSK Active", "ZSK Active"]
    assert {key.algorithm for key in zone.ring.keys} == {15 if new_algorithm else 13}


def test_disabling_waits_until_the_ds_has_expired_everywhere() -> None:
    zone = Timeline()
    ds, empty = zone.offered(), frozenset[str]()
    zone.ring = replace(zone.ring, policy=DnssecPolicy())
    for answers, seconds in (({empty}, 30), (set(), 200), ({ds, empty}, 200), ({empty}, 60)):
        zone.answers = answers
        assert zone.run(seconds)
    assert not zone.run(5)
