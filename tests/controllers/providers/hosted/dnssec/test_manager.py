"""The decisions of the key manager: when keys are made, kept, replaced and deleted."""

from copy import deepcopy
from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest
from prometheus_client import REGISTRY

from controllers.api.delegation import read_cds
from controllers.providers.hosted.dnssec.inputs import ActivePlace, PublishedZone
from controllers.providers.hosted.dnssec.keys import KeyRing, ds_record
from controllers.providers.hosted.dnssec.manager import RETRY_S
from controllers.providers.hosted.dnssec.rollover import add_keys
from controllers.providers.hosted.dnssec.secret import (
    ABANDON_ANNOTATION,
    NO_DS_ANNOTATION,
    RESTORE_HINT,
    RETIRE_ANNOTATION,
    STATE_ENTRY,
    build_secret,
    merge_keys,
    secret_name,
)
from controllers.providers.hosted.parameters import DAY_S, DnssecPolicy
from controllers.providers.hosted.zoneunit.publisher import EXPIRATION_ANNOTATION
from controllers.providers.hosted.zoneunit.snapshot import RecordKey
from lib.kube.errors import Conflict, Forbidden
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.records import RecordType
from tests.controllers.providers.hosted.builders import DOMAIN, KEY, build_items, manifest, unit
from tests.controllers.providers.hosted.dnssec.rig import (
    DNSKEY_TTL_S,
    DS_TTL_S,
    FOREIGN_DS,
    SECRET,
    SECURE,
    SIGNING,
    START_S,
    ZONE_TTL_S,
    Rig,
    zone_unit,
)
from tests.controllers.providers.hosted.harness import item

WAITING = "WaitingForDS: KSK Ready, ZSK Active"
DISABLING = "Disabling: KSK Active, ZSK Active"
BROKEN = "Error: KSK Active, ZSK Active"
UNSIGN_S = DS_TTL_S + DNSKEY_TTL_S + 1
FORBIDDEN = Forbidden("forbidden", code=403)


def imported_secret() -> tuple[dict[str, Any], str]:
    """Return a Secret as `dns-api dnssec import` writes it, and the DS record of its KSK."""
    ring, pems = add_keys(KeyRing(()), (), START_S)
    return build_secret(SECRET, ring, pems), ds_record(DOMAIN, ring.keys[0])


async def test_keys_move_only_while_all_name_servers_serve_them(rig: Rig) -> None:
    rig.is_served = False
    await rig.run()
    assert await rig.run(DAY_S) == SIGNING
    assert "all name servers" in rig.action
    rig.is_served = True
    await rig.run()
    assert await rig.run(ZONE_TTL_S) == SIGNING
    assert await rig.run(1) == WAITING


async def test_rollout_of_earlier_keys_starts_no_wait(secure: Rig) -> None:
    served = secure.inputs
    secure.annotate(RETIRE_ANNOTATION, secure.ids[1:])
    for _ in range(2):
        zone = await secure.manager.reconcile(served)
    assert zone is not None
    assert [key.due_s for key in zone.ring.keys] == [None, None, None]


async def test_phases_of_a_ksk_rollover(secure: Rig) -> None:
    secure.annotate(RETIRE_ANNOTATION, secure.ids[:1])
    assert await secure.run() == "RollingOver: KSK Active, ZSK Active, KSK Published"
    assert await secure.run(DNSKEY_TTL_S + 1) == "WaitingForDS: KSK Retired, ZSK Active, KSK Ready"
    assert secure.ds is not None
    secure.ds += secure.status["ds"]
    assert await secure.run() == "WaitingForDS: KSK Retired, ZSK Active, KSK Active"
    secure.ds = secure.status["ds"]
    assert await secure.run() == "RollingOver: KSK Retired, ZSK Active, KSK Active"
    assert await secure.run(UNSIGN_S) == "Secure: ZSK Active, KSK Active"
    assert secure.api.secrets[SECRET]["data"].keys() == {STATE_ENTRY, *(key.entry for key in secure.ring.keys)}


async def test_steady_zone_writes_nothing(secure: Rig) -> None:
    writes = secure.api.writes
    secure.restart()
    assert await secure.run(DAY_S) == SECURE
    assert secure.api.writes == writes


@pytest.mark.parametrize(("allow", "delay_s"), [((), 300), (("192.0.2.0/24",), 300 + 7200)])
async def test_default_propagation_delay_allows_for_secondaries(rig: Rig, allow: tuple[str, ...], delay_s: int) -> None:
    header = rig.inputs.header
    assert header is not None
    header = replace(header, transfer=Transfer(allow=allow), soa=header.soa.model_copy(update={"refresh": 7200}))
    rig.inputs = replace(rig.inputs, header=header)
    rig.configure(propagation_delay=None)
    await rig.run()
    assert rig.ring.keys[0].due_s == rig.now_s + ZONE_TTL_S + delay_s


async def test_disabling_deletes_the_secret_last(secure: Rig) -> None:
    secure.inputs = replace(secure.inputs, policy=DnssecPolicy())  # The parent's address goes with the block.
    assert await secure.run() == DISABLING
    assert await secure.run(DAY_S) == DISABLING
    assert "confirm-no-ds" not in secure.action
    secure.ds = []
    assert await secure.run() == DISABLING
    assert await secure.run(UNSIGN_S) == "Unsigned"
    assert not secure.api.secrets


async def test_enabling_again_cancels_the_wait_for_unsigning(secure: Rig) -> None:
    secure.ds = []
    for enabled in (False, True, False):
        secure.configure(enabled=enabled)
        await secure.run(UNSIGN_S - 10)
    assert await secure.run(20) == "Disabling: KSK Ready, ZSK Active"


async def test_silent_parent_needs_confirmation_which_counts_only_while_disabled(secure: Rig) -> None:
    secure.ds = None
    await secure.run()
    secure.annotate(NO_DS_ANNOTATION, secure.ids)
    assert await secure.run() == SECURE
    secure.annotate(NO_DS_ANNOTATION, [])
    secure.configure(enabled=False)
    await secure.run()
    assert await secure.run(DAY_S) == DISABLING
    assert f"confirm-no-ds {KEY}" in secure.action
    secure.annotate(NO_DS_ANNOTATION, secure.ids)
    await secure.reconcile()
    assert "confirm-no-ds" not in secure.action
    await secure.run()
    assert await secure.run(UNSIGN_S) == "Unsigned"


async def test_confirmation_is_not_suggested_while_signing_is_enabled(secure: Rig) -> None:
    secure.ds = []
    await secure.run()
    secure.ds = None
    assert await secure.run() == WAITING
    assert "gave no authoritative answer" in secure.action
    assert "confirm-no-ds" not in secure.action


@pytest.mark.parametrize("state", [None, b"damaged"], ids=["imported", "damaged"])
async def test_secret_with_private_keys_is_never_deleted(rig: Rig, state: bytes | None) -> None:
    rig.api.secrets[SECRET], _ = imported_secret()
    if state:
        rig.set_entry(STATE_ENTRY, state)
    rig.configure(enabled=False)
    assert await rig.run() == "Unsigned"
    assert SECRET in rig.api.secrets


async def test_recreated_zone_stays_signed_although_its_class_is_not(secure: Rig) -> None:
    secure.inputs = replace(secure.inputs, published=None, reports_keys=False)
    secure.restart()
    secure.configure(enabled=False)
    assert await secure.run() == DISABLING


async def test_frozen_zone_keeps_its_keys(secure: Rig) -> None:
    secure.inputs = replace(secure.inputs, policy=None)
    secure.annotate(RETIRE_ANNOTATION, secure.ids)
    assert await secure.run() == SECURE


@pytest.mark.parametrize("lost", ["secret", "private key", "secret and hosted zone", "secret and its copy"])
async def test_lost_keys_are_replaced_only_after_a_reset(secure: Rig, lost: str) -> None:
    old = secure.ids
    if lost == "private key":
        secure.set_entry(secure.ring.keys[1].entry, b"damaged")
    else:
        secure.api.secrets.clear()
    if lost == "secret and hosted zone":
        secure.inputs = replace(secure.inputs, published=None)
    if lost == "secret and its copy":
        secure.inputs = replace(secure.inputs, published=PublishedZone(is_signed=True))
    secure.ds = []
    writes = secure.api.writes
    await secure.run()
    assert await secure.run(100 * DAY_S) == BROKEN
    assert (secure.ids, secure.reason, secure.api.writes) == (old, "ExternalResourceNotFound", writes)
    assert f"{RESTORE_HINT}, or run `dns-api dnssec reset " in secure.action
    assert REGISTRY.get_sample_value("dns_api_dnssec_error", {"zone": str(KEY)}) == 1

    secure.annotate(ABANDON_ANNOTATION, old)
    await secure.run()
    if secure.ids == old:  # The DS TTL is known, so it is waited for.
        assert "becomes unsigned" in secure.action
        await secure.run(UNSIGN_S)
    assert await secure.run() == SIGNING
    assert set(old).isdisjoint(secure.ids)
    assert REGISTRY.get_sample_value("dns_api_dnssec_error", {"zone": str(KEY)}) == 0


async def test_reset_waits_for_the_ds_record_to_go(secure: Rig) -> None:
    secure.api.secrets.clear()
    secure.annotate(ABANDON_ANNOTATION, secure.ids)
    await secure.run()
    assert await secure.run(DAY_S) == BROKEN


async def test_damaged_secret_is_not_overwritten_with_first_keys(rig: Rig) -> None:
    rig.api.secrets[SECRET], _ = imported_secret()
    rig.set_entry(STATE_ENTRY, b"damaged")
    assert await rig.run() == "Error: "
    assert rig.api.writes == 0


async def test_older_state_in_the_secret_is_overridden_and_repaired(rig: Rig) -> None:
    await rig.run()
    old = deepcopy(rig.api.secrets[SECRET]["data"])
    await rig.secure()
    rig.api.secrets[SECRET]["data"] = old
    rig.ds = None
    rig.restart()
    assert await rig.run() == SECURE
    assert rig.api.secrets[SECRET]["data"] != old


async def test_keys_restored_into_an_unsigned_zone_wait_before_offering_a_ds(secure: Rig) -> None:
    secure.inputs = replace(secure.inputs, published=PublishedZone(is_signed=False))
    secure.ds = []
    assert await secure.run() == SIGNING


async def test_mismatch_of_a_signed_zone_names_the_ds_record_to_publish(secure: Rig) -> None:
    (ds,) = secure.status["ds"]
    secure.ds = [FOREIGN_DS]
    await secure.run()
    assert secure.zone is not None
    assert secure.zone.failure is not None
    assert ds in secure.zone.failure.message


async def test_signed_standby_keeps_signing_before_the_active_place_has_reported(secure: Rig) -> None:
    secure.inputs = replace(secure.inputs, is_moving=True, follows=ActivePlace(is_current=False))
    assert await secure.run() == SECURE
    assert secure.reason is None


async def test_standby_without_a_policy_waits_for_the_keys_of_a_signed_active_place(rig: Rig) -> None:
    rig.configure(enabled=False)
    rig.inputs = replace(rig.inputs, is_moving=True, follows=ActivePlace(dnskeys=frozenset({"257 3 13 AAAA"})))
    await rig.reconcile()
    assert rig.zone is not None
    assert rig.zone.signing.error is not None


async def test_standby_of_an_unsigned_active_place_is_unsigned(rig: Rig) -> None:
    rig.configure(enabled=False)
    rig.inputs = replace(rig.inputs, is_moving=True, follows=ActivePlace(dnskeys=frozenset(), is_current=True))
    await rig.reconcile()
    assert rig.zone is None


async def test_requested_rollover_waits_for_the_end_of_a_move(secure: Rig) -> None:
    secure.inputs = replace(secure.inputs, is_moving=True)
    secure.annotate(RETIRE_ANNOTATION, secure.ids[1:])
    await secure.run()
    assert len(secure.ids) == 2
    secure.inputs = replace(secure.inputs, is_moving=False)
    await secure.run()
    assert len(secure.ids) == 3


async def test_clock_jump_is_ignored_before_the_first_keys(rig: Rig) -> None:
    rig.ds = [FOREIGN_DS]  # No keys are generated while the parent has another DS record.
    await rig.run()
    rig.clock_error_s = DAY_S
    await rig.run()
    rig.ds = []
    assert await rig.run(DAY_S) == SIGNING
    assert "clockWarning" not in rig.status


async def test_status_has_the_signature_expiration_of_the_snapshot(secure: Rig) -> None:
    snapshot = manifest()
    snapshot = replace(snapshot, meta=replace(snapshot.meta, annotations={EXPIRATION_ANNOTATION: str(START_S)}))
    assert secure.zone is not None
    status = secure.manager.report(unit(), secure.zone, snapshot)["dnssec"]
    assert status["signaturesExpire"] == "2027-01-15T08:00:00Z"


async def test_mismatch_pauses_rollovers_and_outlasts_failed_checks(secure: Rig) -> None:
    ds = secure.ds
    secure.annotate(RETIRE_ANNOTATION, secure.ids[1:])
    await secure.run()
    secure.ds = [FOREIGN_DS]
    await secure.run()
    assert await secure.run(DAY_S) == "Error: KSK Ready, ZSK Active, ZSK Published"
    secure.ds = None
    await secure.run()
    assert secure.reason == "ExternalResourceMismatch"
    secure.ds = ds
    assert await secure.run() == "RollingOver: KSK Active, ZSK Active, ZSK Published"


@pytest.mark.parametrize("is_referenced", [False, True])
async def test_standby_keys_take_over_if_the_parent_refers_to_them(rig: Rig, is_referenced: bool) -> None:
    await rig.run()
    generated = rig.ids
    saved, ds = imported_secret()
    live = rig.api.secrets[SECRET]
    live["data"] = merge_keys(live["data"], saved["data"])
    rig.ds = [ds if is_referenced else FOREIGN_DS]
    assert await rig.run() == (SECURE if is_referenced else "Error: KSK Published, ZSK Active")
    assert (rig.ids != generated) == is_referenced


async def test_standby_keys_are_not_needed_if_the_parent_also_refers_to_the_current_ones(rig: Rig) -> None:
    await rig.run()
    generated = rig.ids
    saved, ds = imported_secret()
    live = rig.api.secrets[SECRET]
    live["data"] = merge_keys(live["data"], saved["data"])
    rig.ds = [ds, ds_record(DOMAIN, rig.ring.keys[0])]
    assert await rig.run() == SECURE
    assert rig.ids == generated


@pytest.mark.parametrize("fault", ["no namespace", "not synced", "watch fails", "cannot write"])
async def test_zone_is_not_signed_without_access_to_secrets(rig: Rig, fault: str) -> None:
    if fault == "no namespace":
        rig.restart(namespace="")
    if fault == "not synced":
        rig.synced.clear()
    if fault == "watch fails":
        rig.informer.persistent_error = FORBIDDEN
    if fault == "cannot write":
        rig.api.error = FORBIDDEN
    assert await rig.run() == "Error: "
    assert (rig.reason, rig.api.secrets) == ("ExternalResourceNotFound", {})


async def test_step_that_cannot_be_stored_is_not_published(secure: Rig) -> None:
    secure.annotate(RETIRE_ANNOTATION, secure.ids)
    secure.api.error = FORBIDDEN
    assert await secure.run() == BROKEN
    assert secure.reason is None
    secure.api.error = Conflict("conflict")
    with pytest.raises(Conflict):
        await secure.run()


async def test_undelegated_child_holds_back_the_first_ds_but_no_rollover(rig: Rig) -> None:
    other_provider = {"name": "other.test", "version": "v1"}
    rig.units.units += [zone_unit("unrelated.test"), zone_unit(f"cloud.{DOMAIN}", provider=other_provider)]
    rig.units.units.append(zone_unit(f"a.b.{DOMAIN}"))
    assert await rig.run() == SIGNING
    assert await rig.run(ZONE_TTL_S + 1) == "Error: KSK Published, ZSK Active"
    assert f"a.b.{DOMAIN}" in rig.action
    rig.inputs = replace(rig.inputs, record_keys={RecordKey("b", RecordType.NS)})
    assert await rig.run() == WAITING
    rig.inputs = replace(rig.inputs, record_keys=())
    rig.ds = rig.status["ds"]
    assert await rig.run() == BROKEN


@pytest.mark.parametrize(
    ("chars", "nsec3", "has_problem"), [(220, True, False), (221, True, True), (221, False, False)]
)
async def test_nsec3_needs_room_for_the_hash(rig: Rig, chars: int, nsec3: bool, has_problem: bool) -> None:
    rig.inputs = replace(rig.inputs, domain=("a" * 49 + ".") * 4 + "b" * (chars - 200))
    rig.configure(nsec3=nsec3)
    await rig.run()
    assert ("too long" in rig.action) == has_problem
    assert rig.ring.policy.nsec3 == (nsec3 and not has_problem)


async def test_zone_that_is_recreated_with_another_domain_gets_its_own_secret(secure: Rig) -> None:
    saved = deepcopy(secure.api.secrets[SECRET])
    secure.status = {}
    secure.inputs = replace(secure.inputs, domain="other.test", published=None, rollout=None, reports_keys=False)
    secure.ds = []
    assert await secure.run() == SIGNING
    assert secure.api.secrets[SECRET] == saved


async def test_managed_parent_keeps_its_ds_until_one_is_offered(rig: Rig) -> None:
    await rig.secure()
    assert read_cds(rig.data) == tuple(rig.status["ds"])
    rig.inputs = replace(rig.inputs, published=PublishedZone(is_signed=False))
    rig.ds = []
    assert await rig.run() == SIGNING
    assert read_cds(rig.data) is None
    rig.configure(enabled=False)
    await rig.run()
    assert read_cds(rig.data) == ()


async def test_parent_is_polled_often_only_while_a_step_waits_for_it(secure: Rig) -> None:
    async def interval_s() -> float:
        await secure.run()
        requeue = await secure.manager.parents.check(KEY)
        assert requeue is not None
        return requeue.after_s

    ds = secure.ds
    assert await interval_s() == 600
    secure.ds = None
    assert await interval_s() == 600  # After several failures.
    secure.ds = []
    assert await interval_s() == 60
    secure.ds = ds
    assert await interval_s() == 600
    secure.configure(enabled=False)
    assert await interval_s() == 60


async def test_next_reconcile_is_at_the_earliest_timed_step(rig: Rig) -> None:
    await rig.run()
    zone = rig.zone
    assert zone is not None
    assert rig.manager.wait_s(zone) == ZONE_TTL_S + 1
    rig.elapsed_s += ZONE_TTL_S + 1  # An overdue step waits for an event instead.
    assert rig.manager.wait_s(zone) == 90 * DAY_S - ZONE_TTL_S
    zone.signing.signer = Mock(refresh_s=rig.now_s + 50)
    assert rig.manager.wait_s(zone) == 50
    zone.problem = "A problem."
    assert rig.manager.wait_s(zone) == RETRY_S
    zone.problem, zone.signing.error = "", Mock()
    zone.signing.signer = Mock(refresh_s=rig.now_s)
    assert rig.manager.wait_s(zone) == RETRY_S


async def test_key_records_are_reserved_only_at_the_apex(secure: Rig) -> None:
    cds: dict[str, Any] = {"type": "CDS", "a": None, "rdata": ["0 0 0 00"]}
    colliding, harmless = build_items(item("@", **cds), item("@", claim="a")), build_items(item("www", **cds))
    assert secure.zone is not None
    checked = secure.zone.reject_reserved((colliding, harmless))
    assert [bool(each.error) for each in checked[0]] == [True, False]
    assert checked[1] is harmless


async def test_first_keys_wait_for_the_parent_to_have_no_ds(rig: Rig) -> None:
    rig.ds = [FOREIGN_DS]
    await rig.reconcile()
    assert (rig.reason, rig.status["phase"], rig.inputs.published) == ("ProviderChangePending", "Signing", None)
    for rig.ds in ([FOREIGN_DS], None):
        assert await rig.run() == "Error: "
        assert (rig.reason, rig.api.secrets) == ("ExternalResourceMismatch", {})
        assert f"dnssec generate {KEY}" in rig.action
        assert rig.inputs.published == PublishedZone(is_signed=False)
    rig.ds = []
    assert await rig.run() == SIGNING


async def test_first_keys_do_not_need_a_parent_that_answers(rig: Rig) -> None:
    rig.ds = None
    assert await rig.run() == SIGNING


async def test_abandoned_zone_without_a_state_stays_signed_while_it_has_a_ds(secure: Rig) -> None:
    secure.api.secrets.clear()
    secure.inputs = replace(secure.inputs, published=PublishedZone(is_signed=True))
    secure.annotate(ABANDON_ANNOTATION, secure.ids)
    assert await secure.run() == BROKEN
    assert secure.inputs.published == PublishedZone(is_signed=True)


def move_to_other_namespace(rig: Rig, *, moved_from: str | None) -> None:
    rig.status = {}
    successor = zone_unit(DOMAIN, namespace="other")
    rig.units.units = [successor]
    rig.inputs = replace(rig.inputs, key=successor.key, moved_from=moved_from, published=None, reports_keys=False)
    rig.restart()


@pytest.mark.parametrize("has_stale_keys", [False, True])
async def test_keys_move_to_another_namespace_with_consent(secure: Rig, has_stale_keys: bool) -> None:
    ids = secure.ids
    if has_stale_keys:
        ring, pems = add_keys(KeyRing((), revision=2 * START_S), (), START_S)
        target = ObjectKey(SECRET.namespace, secret_name("other", DOMAIN))
        secure.api.secrets[target] = build_secret(target, ring, pems)
    move_to_other_namespace(secure, moved_from=KEY.namespace)
    writes = secure.api.writes
    assert await secure.run() == SECURE
    assert secure.api.writes == writes + 1
    del secure.api.secrets[SECRET]
    secure.restart()
    assert await secure.run() == SECURE
    assert secure.ids == ids


async def test_another_namespace_gets_no_keys_without_consent(secure: Rig) -> None:
    move_to_other_namespace(secure, moved_from=None)
    assert await secure.run() == "Error: "
    assert list(secure.api.secrets) == [SECRET]


async def test_unused_keys_stay_behind_in_a_move(rig: Rig) -> None:
    rig.api.secrets[SECRET], ds = imported_secret()
    move_to_other_namespace(rig, moved_from=KEY.namespace)
    rig.ds = [ds]
    assert await rig.run() == "Error: "


async def test_status_keeps_earlier_keys_only_if_the_state_is_lost(secure: Rig) -> None:
    secure.api.secrets.clear()
    secure.status = {}
    assert await secure.run() == BROKEN
    secure.inputs = replace(secure.inputs, published=PublishedZone(is_signed=False))
    assert await secure.run() == "Error: "
