"""Signatures and waiting periods under a clock that jumps."""

from dataclasses import replace

import pytest

from controllers.providers.hosted.dnssec.keys import CacheBound, ClockMargin
from controllers.providers.hosted.dnssec.secret import ABANDON_ANNOTATION, RETIRE_ANNOTATION
from controllers.providers.hosted.dnssec.signer import ZoneSigner
from controllers.providers.hosted.parameters import DAY_S
from lib.kube.errors import Forbidden
from tests.controllers.providers.hosted.dnssec.rig import DNSKEY_TTL_S, SECURE, SIGNING, START_S, ZONE_TTL_S, Rig
from tests.controllers.providers.hosted.dnssec.signing import HEADER, NOW, entries, new_signer, signatures, validate

PUBLISHING = "RollingOver: KSK Active, ZSK Active, ZSK Published"


async def set_clock(rig: Rig, error_s: int, *, restart: bool = False) -> str:
    rig.clock_error_s = error_s
    if restart:
        rig.restart()
    return await rig.run(0)


def covers(rig: Rig, time_s: int) -> bool:
    """Return whether a signature that is made now is valid at a time."""
    assert rig.zone is not None
    assert rig.zone.signing.config is not None
    validity = rig.zone.signing.config.new_validity(rig.now_s)
    return validity.inception_s <= time_s < validity.expiration_s


@pytest.mark.parametrize("restart", [False, True], ids=["running", "restarted"])
@pytest.mark.parametrize("days", [20, -45, -20_000])
async def test_wrong_clock_signs_for_the_true_time_too(secure: Rig, days: int, restart: bool) -> None:
    true_s = secure.now_s
    assert await set_clock(secure, days * DAY_S, restart=restart) == SECURE
    assert ("clockWarning" in secure.status) == (days < 0 or not restart)
    assert covers(secure, secure.now_s)
    assert covers(secure, true_s)
    assert await set_clock(secure, 0) == SECURE
    assert (secure.ring.clock_margin, secure.status.get("clockWarning")) == (ClockMargin(), None)


async def test_margin_survives_restarts_and_ends_with_the_validity(secure: Rig) -> None:
    await set_clock(secure, -45 * DAY_S)
    await secure.run(2 * DAY_S)
    assert "clockWarning" not in secure.status
    secure.restart()
    await secure.run()
    assert secure.ring.clock_margin.future_s == 45 * DAY_S
    await secure.run(29 * DAY_S)
    assert secure.ring.clock_margin == ClockMargin()


async def test_partial_correction_keeps_the_true_time_covered(secure: Rig) -> None:
    true_s = secure.now_s
    for days in (40, 20, -50):
        await set_clock(secure, days * DAY_S)
        assert covers(secure, true_s)


@pytest.mark.parametrize("restart", [False, True], ids=["running", "restarted"])
@pytest.mark.parametrize("days", [1, -45])
async def test_jump_neither_shortens_nor_stalls_a_rollover(secure: Rig, days: int, restart: bool) -> None:
    secure.annotate(RETIRE_ANNOTATION, secure.ids[1:])
    await secure.run()
    for error_s in (days * DAY_S, 0):
        assert await set_clock(secure, error_s, restart=restart) == PUBLISHING
    assert await secure.run(DNSKEY_TTL_S) == PUBLISHING
    assert await secure.run(1) == "RollingOver: KSK Active, ZSK Retired, ZSK Active"


async def test_jump_does_not_unsign_a_zone_early(secure: Rig) -> None:
    secure.configure(enabled=False)
    secure.ds = []
    await secure.run()
    for days in (-45, 0, 20):
        assert (await set_clock(secure, days * DAY_S)).startswith("Disabling")


async def test_jump_that_cannot_be_stored_ends_no_wait(rig: Rig) -> None:
    await rig.run()
    rig.api.error = Forbidden("forbidden")
    await set_clock(rig, DAY_S)
    rig.api.error = None
    assert await rig.run() == SIGNING


async def test_wait_for_unsigned_answers_moves_with_the_clock(rig: Rig) -> None:
    await set_clock(rig, 100 * DAY_S)
    assert rig.inputs.published is not None
    rig.inputs = replace(rig.inputs, published=replace(rig.inputs.published, unsigned_until_s=rig.now_s + DAY_S))
    await rig.run(0)
    await set_clock(rig, 0)
    assert rig.ring.zone_ttl == CacheBound(ZONE_TTL_S, START_S + DAY_S)


async def test_key_from_the_far_future_is_rolled_over_on_schedule(secure: Rig) -> None:
    true_s = secure.now_s
    await set_clock(secure, 3650 * DAY_S)
    assert not covers(secure, true_s)
    await set_clock(secure, 0)
    assert max(key.created_s for key in secure.ring.keys) == true_s


async def test_lost_secret_is_not_recreated_by_a_jump(secure: Rig) -> None:
    secure.api.secrets.clear()
    await set_clock(secure, DAY_S)
    assert not secure.api.secrets


def test_signer_replaces_signatures_that_are_not_valid_yet() -> None:
    signer = new_signer()
    signer.update(entries("www"), NOW + 2 * 3600)
    signer.update(entries("www"), NOW)
    assert validate(signer, NOW)


def test_margin_always_changes_the_snapshot() -> None:
    signer = new_signer()
    signer.update(entries("www"), NOW)
    after_jump = ZoneSigner(HEADER, replace(signer.config, clock_margin=ClockMargin(0, 60, NOW)), signer.rrsets())
    after_jump.update(entries("www"), NOW + 1)  # Within the same second, signing again gives the same signatures.
    assert 0 < len(signatures(after_jump) - signatures(signer)) < len(signatures(signer))


async def test_jump_does_not_end_a_reset_early(secure: Rig) -> None:
    abandoned = secure.ids
    secure.api.secrets.clear()
    secure.annotate(ABANDON_ANNOTATION, abandoned)
    secure.ds = []
    await secure.run()
    await set_clock(secure, DAY_S)
    assert secure.ids == abandoned
