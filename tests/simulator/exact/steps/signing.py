"""Rollovers and changes of signing, with slow parents, slow secondaries, long TTLs and interruptions."""

from typing import Final

from tests.simulator import faults
from tests.simulator.exact.registry import Registry
from tests.simulator.exact.run import BrokenPromiseError, Run, require, step
from tests.simulator.exact.tenancy import OWNER, Spec
from tests.simulator.generated.dice import Dice

PHASE_TIMEOUT_S: Final = 3600.0
LONG_TTL_S: Final = 240
"""It exceeds every other wait."""
LAG_S: Final = 150.0


def _registry(run: Run, dice: Dice) -> Registry:
    require(run.registry, dice)
    assert run.registry is not None
    return run.registry


def _set(run: Run, **settings: object) -> None:
    run.set_class(run.main, parameters={"dnssec": settings})


def _wait_for_phase(run: Run, registry: Registry, phase: str | None) -> None:
    deadline = run.world.now + PHASE_TIMEOUT_S
    run.world.sleep(5.0)
    while registry.status.get("phase") != phase:
        if run.world.now > deadline:
            raise BrokenPromiseError(f"everything_converges: the phase is not {phase}: {registry.status}")
        run.world.sleep(5.0)
    run.check()
    if phase == "Secure":
        _check_cds(run, registry.status["ds"])


def _check_cds(run: Run, wanted: list[str]) -> None:
    answer = run.cluster.query("ns-0", run.main.domain, "CDS").answer
    found = {str(rdata).lower() for each in answer if each.rdtype.name == "CDS" for rdata in each}
    if found != {each.lower() for each in wanted}:
        raise BrokenPromiseError(f"signed_zone_validates: the CDS records are {found}, and not {wanted}")


def _leave_long_ttl_in_caches(run: Run, dice: Dice) -> None:
    """Sometimes resolvers have a record for longer than the zone's present TTLs suggest."""
    if dice.chance("long TTL", 0.35):
        claim = run.create(run.main, OWNER, ("lasting", "TXT"), Spec(frozenset({"cached"}), LONG_TTL_S))
        run.check()
        run.delete(run.main, claim)
        run.check()


def enable(run: Run, dice: Dice) -> None:
    registry = _registry(run, dice)
    _leave_long_ttl_in_caches(run, dice)
    _set(run, enabled=True, nsec3=dice.chance("nsec3", 0.5))
    _wait_for_phase(run, registry, "Secure")


def _interfere(run: Run, dice: Dice) -> None:
    """Do something in the middle of a procedure that must not shorten its waits."""
    run.world.sleep(dice.pick("after", (1.0, 30.0, 80.0, 120.0)))
    if dice.chance("restart", 0.4):
        with run.disturbed("kill the leader"):
            run.cluster.processes[run.cluster.leader].kill()


@step(3)
def roll_over(run: Run, dice: Dice) -> None:
    registry = _registry(run, dice)
    _leave_long_ttl_in_caches(run, dice)
    what = dice.pick("key", ("zsk", "ksk", "algorithm"))
    old = {each["tag"] for each in registry.status["keys"] if what in (each["role"].lower(), "algorithm")}
    is_lagging = dice.chance("lagging server", 0.3)
    with faults.delayed_watch(run.cluster, "ns-1" if is_lagging else "no one", "hostedzones"):
        if what == "algorithm":
            is_edwards = run.cluster.query("ns-0", run.main.domain, "DNSKEY").answer[0][0].algorithm.name == "ED25519"
            _set(run, algorithm="ECDSAP256SHA256" if is_edwards else "ED25519")
        else:
            run.note(f"  roll the {what} over")
            run.cluster.cli.run("dnssec", "rollover", f"{OWNER}/{run.main}", "--key", what)
        run.world.sleep(LAG_S if is_lagging else 0.0)
    _interfere(run, dice)
    _wait_for_phase(run, registry, "Secure")
    if kept := old & {each["tag"] for each in registry.status["keys"]}:
        raise BrokenPromiseError(f"command_does_what_it_says: the keys {kept} are still there after their rollover")


@step(1.5)
def switch_denial(run: Run, dice: Dice) -> None:
    _registry(run, dice)
    _set(run, nsec3=not run.cluster.query("ns-0", run.main.domain, "NSEC3PARAM").answer)
    run.check()


@step(0.7)
def disable_and_enable(run: Run, dice: Dice) -> None:
    registry = _registry(run, dice)
    _set(run, enabled=False)
    run.check()
    _check_cds(run, ["0 0 0 00"])  # RFC 8078 section 4.
    _interfere(run, dice)
    if dice.chance("to the end", 0.7):
        _wait_for_phase(run, registry, None)
    enable(run, dice)
