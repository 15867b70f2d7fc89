"""Key rollovers, and turning DNSSEC on and off."""

from functools import partial
from typing import Final

from controllers.api.group import SECRETS, ZONES
from dns_api.standalone.store.record import Event
from lib.kube.leader_election import LEASES
from tests.simulator.cluster import Object
from tests.simulator.generated.checks import REGISTRY
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.findings import Finding
from tests.simulator.generated.installation import can_be_signed
from tests.simulator.generated.model import Zone
from tests.simulator.generated.run import Run, step
from tests.simulator.generated.steps import edits, zones

DAY_S: Final = 86400.0
PHASE_TIMEOUT_S: Final = 3600.0
_HIGHEST_TTL_S: Final = 300.0
"""That of a source's records. No step sets a higher one."""
_STALE_DS: Final = f"1 13 2 {'ab' * 32}"


def status_of(run: Run, zone: Zone) -> Object:
    stored = run.stored(zone) or {}
    return dict(stored.get("status", {}).get("provider", {}).get("data", {}).get("dnssec", {}))


def follow_ds_records(run: Run, event: Event) -> None:
    """Act as the registrar, which enters the DS records that the status of a top-level Zone asks for."""
    if event.record.key.plural not in (ZONES.plural, LEASES.plural):  # The renewals of a Lease serve as its clock.
        return
    for zone in run.model.zones:
        if zone.parent is not None or not can_be_signed(zone):
            continue
        status = status_of(run, zone)
        wanted = [] if status.get("phase") == "Disabling" else status.get("ds")
        is_new = wanted is not None and wanted != run.registered_ds.get(zone, [])
        if is_new and (wanted or status.get("phase") == "Disabling"):
            _register(run, zone, wanted or [])


def _register(run: Run, zone: Zone, records: list[str]) -> None:
    run.registered_ds[zone] = records
    ttl_s = run.installation.dice.about(zone).pick("DS TTL", (10, 150))
    run.cluster.primary.set_records(REGISTRY, zone.domain, "DS", ttl_s, *records)


def wait_for_phase(run: Run, zone: Zone, phase: str | None) -> bool:
    """Wait without faults for a phase, or with None for the end of signing. Return whether it has come."""
    run.calm_down()
    deadline = run.world.now + PHASE_TIMEOUT_S
    run.world.sleep(2.0)
    while status_of(run, zone).get("phase") != phase:
        if run.world.now > deadline:
            message = f"the phase is not {phase}: {status_of(run, zone)}"
            run.report(Finding("everything_converges", f"keys of {zone}", message, (zone,), "keys"))
            return False
        run.confirm_blocked_changes()
        run.world.sleep(5.0)
    return True


def signed_zones(run: Run) -> list[Zone]:
    """Return the signed zones whose keys may change now. A frozen child cannot change its DS records."""
    signed = [
        each for each in run.open_zones if "signed" in each.features and f"keys of {each}" not in run.checker.muted
    ]
    return [each for each in signed if _is_at_rest(run, each)]


def _is_at_rest(run: Run, zone: Zone) -> bool:
    is_frozen = zone.parent is not None and "revoked" in zone.parent.events and zone.namespace != zone.parent.namespace
    is_parent_usable = zone.parent is None or (zone.parent.is_open and zone.parent not in run.moves)
    return zone not in run.moves and is_parent_usable and not is_frozen


def _tags(run: Run, zone: Zone, role: str) -> set[int]:
    return {each["tag"] for each in status_of(run, zone).get("keys", ()) if each["role"] == role}


@step(7, "dnssec rollover")
def roll_over_key(run: Run, dice: Dice) -> None:
    zone = dice.pick("zone", signed_zones(run))
    role = dice.pick("key", ("KSK", "ZSK"))
    is_secure = status_of(run, zone).get("phase") == "Secure"
    old = _tags(run, zone, role)
    interruption = edits.draw_interruption(run, dice, edits.editable(run, [zone]), 1)
    result = run.zone_command(zone, "dnssec rollover", "--key", role.lower(), interruption=interruption)
    # Otherwise the rollover goes on during the next steps.
    if result.code == 0 and is_secure and dice.chance("watch", 0.3):
        run.calm_down()
        run.world.sleep(10.0)
        if wait_for_phase(run, zone, "Secure") and old & _tags(run, zone, role):
            message = f"the {role} {old} is still there after its rollover"
            run.report(Finding("command_does_what_it_says", f"keys of {zone}", message, (zone,), "keys"))


@step(1)
def change_algorithm(run: Run, dice: Dice) -> None:
    zone = dice.pick("zone", signed_zones(run))
    setting = dice.pick("setting", ("algorithm", "nsec3"))
    manifest = zones.stored_class(run, zone)
    current = manifest["spec"]["parameters"]["dnssec"]
    value = not current["nsec3"] if setting == "nsec3" else "ED25519"
    run.note(f"  set {setting} of {zone} to {value}")
    run.retry(partial(run.cluster.patch, manifest, {"spec": {"parameters": {"dnssec": {setting: value}}}}))


def _unsigned_zones(run: Run) -> list[Zone]:
    unsigned = [each for each in run.open_zones if can_be_signed(each) and "signed" not in each.features]
    # A signed parent denies a child that it does not delegate.
    delegating = [each for each in unsigned if _has_all_delegations(run, each)]
    # The class names the servers that the parent had at first.
    with_known_parent = [each for each in delegating if each.parent is None or "move" not in each.parent.features]
    return [each for each in with_known_parent if _is_at_rest(run, each)]


def _has_all_delegations(run: Run, zone: Zone) -> bool:
    existing = [each for each in (zone, *run.model.children_of(zone)) if each.exists.target]
    return all(each.is_delegated_in(each.parent) for each in existing if each.parent is not None)


@step(2.5, "dnssec enable", "dnssec generate")
def enable_signing(run: Run, dice: Dice) -> None:
    zone = dice.pick("zone", _unsigned_zones(run))
    if "deleted" in zone.events:  # docs/guides/dnssec.md tells the user to wait for a recreated Zone's former TTLs.
        run.world.sleep(_HIGHEST_TTL_S)
    has_stale_ds = zone.parent is None and not status_of(run, zone) and dice.chance("stale DS", 0.4)
    zone.features.add("signed")
    if not has_stale_ds:
        run.insist(zone, "dnssec enable", "--force", interruption=edits.draw_interruption(run, dice, [], 1))
        return
    run.calm_down()
    run.checker.muted.add(f"signatures of {zone}")  # The DS record of an earlier operator breaks validation.
    _register(run, zone, [_STALE_DS])
    run.zone_command(zone, "dnssec enable", "--force", "--timeout", "10s")
    if run.insist(zone, "dnssec generate"):
        _resume_validation(run, zone)


def _resume_validation(run: Run, zone: Zone) -> None:
    if wait_for_phase(run, zone, "Secure"):
        run.checker.muted.discard(f"signatures of {zone}")
        run.checker.empty_caches(zone)


@step(1.5, "dnssec disable", "dnssec confirm-no-ds")
def disable_signing(run: Run, dice: Dice) -> None:
    zone = dice.pick("zone", signed_zones(run))
    if not run.insist(zone, "dnssec disable", "--force", interruption=edits.draw_interruption(run, dice, [], 1)):
        return
    zone.features.discard("signed")
    if dice.chance("confirm", 0.5):
        run.zone_command(zone, "dnssec confirm-no-ds")  # It must not cut short the wait for a DS record that is known.
    wait_for_phase(run, zone, None)


@step(1, "dnssec import", "dnssec reset")
def lose_keys(run: Run, dice: Dice) -> None:
    """The Secret is deleted. Its keys come back from an export, or the zone gets new ones."""
    zone = dice.pick("zone", (each for each in signed_zones(run) if each.parent is None))
    if not wait_for_phase(run, zone, "Secure"):
        return
    folder = run.cluster.folder / f"keys-{run.world.now}"
    if not run.insist(zone, "dnssec export", "--dir", str(folder)):
        return
    namespace, name = status_of(run, zone)["secret"].split("/")
    run.cluster.delete(run.cluster.find(SECRETS, namespace=namespace, name=name) or {})
    run.world.sleep(3.0)
    if dice.chance("import", 0.5):
        run.command("dnssec", "import", *map(str, sorted(folder.glob("*.key"))), "-n", zone.namespace)
        wait_for_phase(run, zone, "Secure")
    elif run.insist(zone, "dnssec reset"):
        run.world.sleep(2.0)  # Until then, the status asks the registrar for the old DS record.
        _register(run, zone, [])
        run.world.sleep(10.0)
        wait_for_phase(run, zone, "Secure")


@step(1)
def let_a_month_pass(run: Run, dice: Dice) -> None:
    """Signatures are renewed in time."""
    dice.pick("any", signed_zones(run))
    run.settle()
    for _ in range(3):
        run.world.suspend(12 * DAY_S)
        run.disturb()
        run.calm_down()
        run.checker.check_everything()
