"""The key life cycle and its stored form, on a simulated clock."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from controllers.providers.hosted.dnssec.keys import (
    CacheBound,
    KeyRing,
    KeyState,
    Role,
    ds_record,
    generate_key,
    load_private_key,
    parse_ring,
)
from controllers.providers.hosted.dnssec.rollover import TRANSITIONS, ParentDS, add_keys, advance
from controllers.providers.hosted.dnssec.secret import (
    ABANDON_ANNOTATION,
    NO_DS_ANNOTATION,
    RETIRE_ANNOTATION,
    STANDBY_ENTRY,
    STATE_ENTRY,
    build_secret,
    merge_keys,
)
from controllers.providers.hosted.parameters import DAY_S, DnssecPolicy
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.name import Fqdn

DOMAIN, NOW = Fqdn("z.test"), 1_800_000_000
GUIDE = Path(__file__).parents[5] / "docs/reference/dnssec.md"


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
    assert merge_keys(build_secret(ObjectKey("keys", "z"), KeyRing((), 1), {})["data"], saved) == saved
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
@pytest.mark.slow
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


def test_guide_shows_the_transition_table() -> None:
    rows = [
        f"| {row.role} | {', '.join(f'`{state}`' for state in row.states)} | {row.evidence.value} | {row.wait.value} "
        f"| {f'`{row.target}`' if row.target else 'Removed'} |"
        for row in TRANSITIONS
    ]
    assert re.findall(r"^\| [KZ]SK \| .*", GUIDE.read_text(), re.MULTILINE) == rows


def test_ksk_is_active_only_while_every_parent_server_has_its_ds() -> None:
    zone = Timeline()
    ds = zone.offered()
    for answers, state in ((set(), "Active"), ({ds, frozenset()}, "Ready"), (set(), "Ready"), ({ds}, "Active")):
        zone.answers = answers
        assert zone.run(1) == f"KSK {state}, ZSK Active"


def test_ds_that_is_published_early_does_not_shorten_a_rollover() -> None:
    zone = Timeline()
    zone.retire = [zone.ring.keys[0].id]
    zone.run(1)
    zone.answers = {frozenset(ds_record(DOMAIN, key) for key in zone.ring.select(Role.KSK))}
    assert zone.run(10) == "KSK Active, ZSK Active, KSK Published"


def test_retired_ksk_stays_until_the_parent_has_its_successor() -> None:
    zone = Timeline()
    zone.retire = [zone.ring.keys[0].id]
    zone.run(15)
    zone.answers = {frozenset()}
    assert zone.run(100) == "KSK Retired, ZSK Active, KSK Ready"


def test_retired_ksk_is_removed_only_on_an_answer_from_after_its_wait() -> None:
    zone = Timeline()
    zone.retire = [zone.ring.keys[0].id]
    zone.run(15)
    zone.answers = {zone.offered()}
    zone.run(1)
    stale = ParentDS(DOMAIN, frozenset(zone.answers), 50, zone.now_s)
    for parent in (stale, None):
        assert advance(zone.ring, parent, zone.now_s + DAY_S, 0).keys == zone.ring.keys


@pytest.mark.parametrize("everywhere", [False, True])
def test_imported_ksk_is_active_at_once_if_the_whole_parent_refers_to_it(everywhere: bool) -> None:
    ring, _ = add_keys(KeyRing((), policy=DnssecPolicy(enabled=True)), (), NOW)
    ds = frozenset({ds_record(DOMAIN, ring.keys[0], "SHA384")})
    parent = ParentDS(DOMAIN, frozenset({ds, ds if everywhere else frozenset()}), 1, NOW)
    assert advance(ring, parent, NOW, 0).keys[0].state is (KeyState.ACTIVE if everywhere else KeyState.PUBLISHED)


def test_several_imported_zsks_all_keep_signing() -> None:
    zone = Timeline()
    second = replace(generate_key(Role.ZSK, 13, NOW, ())[0], state=KeyState.ACTIVE)
    zone.ring = replace(zone.ring, keys=(*zone.ring.keys, second))
    assert zone.run(200) == "KSK Active, ZSK Active, ZSK Active"


def test_each_role_has_one_rollover_at_a_time() -> None:
    zone = Timeline()
    zone.retire = [key.id for key in zone.ring.keys]
    assert zone.run(2) == "KSK Active, ZSK Active, KSK Published, ZSK Published"
    zone.ring = replace(zone.ring, policy=DnssecPolicy(enabled=True, algorithm="ED25519"))
    assert zone.run(200) == "KSK Retired, KSK Ready, ZSK Active"
    assert {key.algorithm for key in zone.ring.keys} == {13}


def test_zsk_rollover_leaves_the_keys_of_an_earlier_algorithm_alone() -> None:
    zone = Timeline()
    zone.ring = replace(zone.ring, policy=DnssecPolicy(enabled=True, algorithm="ED25519"))
    zone.run(1)
    old, new = zone.ring.select(Role.ZSK)
    zone.retire = [old.id]
    assert zone.run(1) == "KSK Active, ZSK Active, KSK Published, ZSK Active"
    zone.retire = [new.id]
    assert zone.run(20) == "KSK Active, ZSK Active, KSK Published, ZSK Retired, ZSK Active"


def test_only_active_keys_with_a_lifetime_are_rolled_over_on_schedule() -> None:
    zone = Timeline()
    zone.ring = replace(zone.ring, policy=DnssecPolicy(enabled=True, zsk_lifetime=0, ksk_lifetime=365 * DAY_S))
    zone.answers = {frozenset()}
    zone.now_s += 400 * DAY_S
    assert zone.run(1) == "KSK Ready, ZSK Active"


def test_default_policy_never_needs_a_new_ds_record() -> None:
    zone = Timeline()
    zone.now_s += 3650 * DAY_S
    assert zone.run(120) == "KSK Active, ZSK Active"
    assert zone.answers == {zone.offered()}


def test_scheduled_ksk_rollover_finishes_after_its_schedule_is_removed() -> None:
    zone = Timeline()
    zone.ring = replace(zone.ring, policy=DnssecPolicy(enabled=True, ksk_lifetime=DAY_S))
    zone.now_s += DAY_S
    assert zone.run(1) == "KSK Active, ZSK Active, KSK Published"
    zone.ring = replace(zone.ring, policy=DnssecPolicy(enabled=True))
    assert zone.run(20) == "KSK Retired, ZSK Active, KSK Ready"
    zone.answers = {zone.offered()}
    assert zone.run(70) == "ZSK Active, KSK Active"


def test_standby_keys_are_dropped_once_the_parent_refers_to_the_current_ones() -> None:
    standby, pems = add_keys(KeyRing(()), (), NOW)
    entries = {STANDBY_ENTRY: standby.encode().encode(), **pems}
    trusted, fresh = Timeline().ring, add_keys(KeyRing((), 1), (), NOW)[0]
    assert build_secret(ObjectKey("keys", "z"), fresh, entries)["data"].keys() == {STATE_ENTRY, *entries}
    assert build_secret(ObjectKey("keys", "z"), trusted, entries)["data"].keys() == {STATE_ENTRY}


def test_private_key_must_belong_to_its_public_key() -> None:
    (key, pem), (_, other) = (generate_key(Role.KSK, 13, NOW, ()) for _ in range(2))
    assert [load_private_key(key, each) is not None for each in (pem, other, b"junk")] == [True, False, False]
