"""Sets up the installation of a seed, and takes its steps."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final

from tests.simulator import faults
from tests.simulator.exact import manifests
from tests.simulator.exact.installation import ADDRESSES, SOURCE_NAMES, TENANTS
from tests.simulator.exact.model import ADDRESS_PREFIX, CHILD, HOSTED, Zone
from tests.simulator.exact.registry import Registry
from tests.simulator.exact.run import STEPS, Run
from tests.simulator.exact.steps import derived, hostnames, ownership, providers, records, signing
from tests.simulator.generated.dice import Dice, NoCandidateError
from tests.simulator.site import create_namespaces, wait_until_programmed
from tests.simulator.world import LOOPBACK

FAULT_CHANCE: Final = 0.08


def set_up(run: Run, dice: Dice) -> None:
    cluster, model, main = run.cluster, run.model, run.main
    run.note(run.installation.describe())
    create_namespaces(cluster)
    cluster.apply(*map(manifests.namespace, TENANTS))
    if run.installation.is_contested:
        hostnames.set_up(run, dice)
        return
    if run.installation.is_in_use:
        ownership.set_up(run, dice)
        return
    if "signed" in run.installation.options:
        run.registry = Registry(cluster, main, run.seen, dice, run.report_bogus)
    if main.provider != HOSTED:
        providers.prepare(run, dice)
    for zone in model.zones:
        _create_zone(run, zone)
    _add_questions(run)
    if model.delegation is not None:
        cluster.apply(*manifests.child_objects(cluster, main, model.delegation))
    run.start_watching()
    if main.provider != HOSTED:
        providers.watch_writes(run)
    derived.add_first_records(run, dice)
    run.check(allows_gaps=True)  # A PTR record stays with the zone that had the address first.
    records.add_first_records(run, dice)
    run.check(allows_gaps=True)
    if run.registry is not None:
        run.registry.start()
        signing.enable(run, dice)


def _create_zone(run: Run, zone: Zone) -> None:
    view, model = manifests.view_of(run.cluster, zone), run.model
    zone_class, manifest = view.zone_class(), view.zone()
    zone_class["spec"]["ttl"] = {"default": zone.default_ttl_s}
    manifest["spec"]["allowedRecordSets"] = manifests.grants(zone)
    if zone.provider == HOSTED:
        zone_class["spec"]["parameters"]["transfer"] = {"allow": [LOOPBACK]}
    if zone is run.main:
        if run.registry is not None:
            zone_class["spec"]["parameters"] |= run.registry.parameters
        if zone.owner_id is not None:
            zone_class["spec"]["parameters"] |= manifests.tracking(zone.owner_id)
    elif zone is model.view:
        sources = {"select": [{"ingressClasses": ["internal"]}]}
        manifest["spec"] |= {"include": {"name": run.main.name}, "sources": sources}
    elif zone is model.reverse:
        is_named = run.main in model.forward and run.main.provider != HOSTED
        manifest["spec"]["reverse"] = {"zones": [each.name for each in model.forward]} if is_named else {}
    run.cluster.apply(zone_class, manifest)
    wait_until_programmed(run.cluster, manifest)
    run.ask_for(zone, "z", "A")


def _add_questions(run: Run) -> None:
    for name in SOURCE_NAMES:
        run.ask_for(run.main, name, "AAAA")
    if run.model.delegation is not None:
        run.ask_for(run.main, CHILD, "NS")
    if run.model.reverse is not None:
        run.seen.questions[run.model.reverse.name] = {(each.removeprefix(ADDRESS_PREFIX), "PTR") for each in ADDRESSES}


def take_step(run: Run, dice: Dice, number: int) -> None:
    """Take the first kind of step that applies, in an order that follows their weights."""
    all_weights = {name: each.weight_in(run.installation) for name, each in STEPS.items()}
    weights = {name: weight for name, weight in all_weights.items() if weight}
    while True:
        name = dice.pick_weighted("step", weights)
        run.begin_step(number, name)
        notes = len(run.transcript)
        with _fault_for(run, dice, name), suppress(NoCandidateError):
            STEPS[name].take(run, dice.about(name))
        if len(run.transcript) > notes:
            return
        run.transcript.pop()
        del weights[name]


@contextmanager
def _fault_for(run: Run, dice: Dice, name: str) -> Iterator[None]:
    """Sometimes kill the leader in the middle of a step, or break its next request. The result must be the same."""
    cluster, provider = run.cluster, run.main.provider
    if not STEPS[name].tolerates_faults or not dice.chance("fault", FAULT_CHANCE):
        yield
    elif provider != HOSTED and dice.chance("at the provider", 0.6):
        how = dice.pick("how", ("request", "response"))
        with run.disturbed(f"lose the next {how}"):
            faults.break_next_provider_write(cluster, provider, how)
            yield
            providers.write_once(run)
    else:
        writes = dice.pick("writes", range(1, 9))
        with run.disturbed(f"kill the leader at write {writes}"), faults.kill_at_write(cluster, cluster.leader, writes):
            yield
