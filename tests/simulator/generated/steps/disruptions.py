"""Faults. Most last beyond their step, so that the next steps meet them."""

from dataclasses import replace

from tests.simulator import faults
from tests.simulator.backends import REAL_PENDING_S, Route53Backend
from tests.simulator.cluster import API, GATEWAY, MANAGERS, NAME_SERVERS
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.findings import Finding
from tests.simulator.generated.model import ABSENT, Record
from tests.simulator.generated.run import Run, step
from tests.simulator.generated.steps import edits
from tests.simulator.paths import PATHS
from tests.simulator.site import Change, Site


@step(5)
def kill_at_write(run: Run, dice: Dice) -> None:
    kill_component(run, dice, max_writes=12)
    edits.edit(run, dice, edits.editable(run))


def kill_component(run: Run, dice: Dice, *, max_writes: int) -> None:
    component = dice.pick("component", (API, GATEWAY, "leader", *MANAGERS, *NAME_SERVERS))
    if component == "leader":
        component = run.cluster.leader if run.cluster.leader in MANAGERS else API
    writes = dice.pick("writes", range(1, max_writes + 1))
    if component in MANAGERS:
        edits.allow_unsaved_health(run)
    run.start_fault(f"kill {component} at write {writes}", faults.kill_at_write(run.cluster, component, writes), 10.0)


@step(3)
def delay_watch(run: Run, dice: Dice) -> None:
    component = dice.pick("component", (GATEWAY, *MANAGERS, *NAME_SERVERS))
    plural = "hostedzones"
    if component not in NAME_SERVERS:
        plural = dice.pick("resource", ("recordsets", "zones", "zoneunits", "hostedzones"))
    fault = faults.delayed_watch(run.cluster, component, plural)
    run.start_fault(f"delay {plural} to {component}", fault, dice.pick("duration", (0.1, 2.0, 20.0)))


@step(2.5)
def pause_leader(run: Run, dice: Dice) -> None:
    """The leader stops in the middle of a change, and wakes up after another has taken over."""
    leaders = [each for each in MANAGERS if each == run.cluster.leader and not run.has_fault("pause")]
    leader = run.cluster.processes[dice.pick("leader", leaders)]
    delay_s = dice.pick("delay", range(50)) / 1000
    edits.allow_unsaved_health(run)
    fault = faults.paused(leader)
    run.cluster.user.loop.call_later(delay_s, run.start_fault, f"pause {leader.name}", fault, faults.TAKEOVER_S)
    edits.edit(run, dice, edits.editable(run))
    run.world.sleep(delay_s)


def _update_must_succeed(run: Run, dice: Dice, reason: str) -> None:
    """Send a dynamic update for a hosted zone, in which nothing else can hold it up."""
    hosted = [each for each in edits.editable(run) if each.writer == "key" and each.zone.place.group is not None]
    plain = [each for each in hosted if "guard" not in each.zone.features and each.history.is_certain]
    record = dice.pick("record", plain)
    version = record.history.propose(edits.new_answer(run, record))
    change = Change(record.author, record.label, min(version.answer), record.type)
    version.is_acknowledged = PATHS["update"].publish(Site.of(run.view(record.zone)), change)
    if not version.is_acknowledged:
        message = f"a dynamic update fails {reason}"
        run.report(Finding("isolated_server_blocks_nothing", f"update of {record}", message, (record.zone,)))


@step(2)
def cut_off_name_server(run: Run, dice: Dice) -> None:
    was_calm = run.is_calm
    server = dice.pick("server", NAME_SERVERS)
    run.start_fault(f"cut off {server}", faults.cut_off(run.cluster, server), 120.0)
    if was_calm and dice.chance("update", 0.5):
        run.world.sleep(60.0)
        _update_must_succeed(run, dice, f"without {server}")


@step(1)
def lose_gateway_node(run: Run, dice: Dice) -> None:
    was_calm = run.is_calm
    leader = run.cluster.leading_gateway
    gateway = dice.pick("gateway", [leader] if leader in run.cluster.processes and not run.has_fault("lose") else [])
    run.start_fault(f"lose the node of {gateway}", faults.lost_node(run.cluster, gateway), 60.0)
    if was_calm:
        _update_must_succeed(run, dice, f"without {gateway}")


def _at_providers(run: Run) -> list[Record]:
    remote = [each for each in edits.editable(run) if each.zone.place.group is None]
    return [each for each in remote if each.zone.place.provider != "external"]


@step(5)
def break_provider(run: Run, dice: Dice) -> None:
    provider = dice.pick("record", _at_providers(run)).zone.place.provider
    how = dice.pick("how", ("request", "response", "half", "outage"))
    if how != "outage":
        run.note(f"  break the next write to {provider}: {how}")
        faults.break_next_provider_write(run.cluster, provider, how)
        run.disturb()
    elif not run.has_fault("outage"):
        run.start_fault("outage", run.cluster.backends[provider].outage(), dice.pick("duration", (2.0, 30.0)))
    edits.edit(run, dice, _at_providers(run))


@step(1)
def edit_at_provider(run: Run, dice: Dice) -> None:
    """Someone changes or deletes a managed record at the provider, and dns-api restores it."""
    records = [each for each in _at_providers(run) if each.type == "A"]
    record = dice.pick("record", records)
    run.settle()
    declared = record.history.latest
    if not declared:
        return
    stray = ABSENT if dice.chance("delete", 0.5) else frozenset({"203.0.113.99"})
    record.history.propose(stray)
    record.history.declare(declared)
    run.note(f"  set {record} to {set(stray) or 'nothing'} at the provider")
    run.cluster.backends[record.zone.place.provider].set_addresses(record.zone.domain, record.name, *stray)
    run.settle()


@step(1.5, "record set")
def wait_for_route53(run: Run, dice: Dice) -> None:
    """Route 53 lists a record at once, but its name servers have it only when the change is INSYNC."""
    records = [each for each in edits.by_manifest(run) if each.zone.place.provider == "route53"]
    record = dice.pick("record", records)
    backend = run.cluster.backends["route53"]
    assert isinstance(backend, Route53Backend)
    edits.write(run, dice, record, edits.new_answer(run, record))  # It meets a fault that waits for the next write.
    run.settle()
    earlier = backend.changes()
    version = record.history.propose(edits.new_answer(run, record))
    version.is_acknowledged = run.command("record", "set", *edits.target_of(record), *version.answer).code == 0
    has_waited = any(is_in_sync for change, is_in_sync in backend.changes().items() if change not in earlier)
    if version.is_acknowledged and not has_waited:
        message = "`record set` has succeeded while the change is PENDING"
        run.report(Finding("command_does_what_it_says", f"change of {record}", message, (record.zone,)))


@step(1.5)
def edit_while_pending(run: Run, dice: Dice) -> None:
    """Route 53 gets each edit before the one before it can be INSYNC."""
    zone = dice.pick(
        "zone", (each for each in run.open_zones if each.place.provider == "route53" and each.move is None)
    )
    records = [each for each in edits.by_manifest(run) if each.zone is zone and each.is_pinned]
    first = dice.pick("record", records)
    edits.write(run, dice, first, edits.new_answer(run, first))  # It meets a fault that waits for the next write.
    run.settle()
    for record in (first, dice.pick("second record", records), first):
        edits.write(run, dice, record, edits.new_answer(run, record))
        run.world.sleep(min(REAL_PENDING_S))
        if "guard" in zone.features:
            continue  # The change guard may hold the edit.
        for each in run.checker.divergences(run.probes_of(zone, record), is_settled=False):
            run.report(replace(each, promise="pending_change_delays_no_other"))


@step(1.5)
def blind_health_checks(run: Run, dice: Dice) -> None:
    """Answers stay while the managers cannot reach any checked server."""
    dice.pick("any", (each for each in run.open_records if each.writer == "health"))
    run.settle()
    with faults.dropped_health_checks(run.cluster):
        run.world.sleep(20.0)
    run.world.sleep(10.0)


@step(4)
def wait_for_convergence(run: Run, _dice: Dice) -> None:
    run.settle()
