"""Changes whose effect is in other records: overrides in a view, aliases, PTR records, delegations and routing."""

from dataclasses import replace
from typing import Final

from tests.simulator.exact import manifests
from tests.simulator.exact.checks import EVENLY_SPLIT
from tests.simulator.exact.content import APEX, Key
from tests.simulator.exact.installation import ADDRESSES, draw_delegation
from tests.simulator.exact.model import ADDRESS_PREFIX, HOSTED, Zone
from tests.simulator.exact.run import Run, require, step
from tests.simulator.exact.steps import records
from tests.simulator.exact.tenancy import OWNER, Spec
from tests.simulator.generated.dice import Dice
from tests.simulator.site import TTL
from tests.simulator.web_servers import BACKUP, BLUE, BLUE_IPV6, GREEN, WEB_ADDRESSES, start_web_server

_OVERRIDDEN: Final = ("www", "api", "_acme-challenge.www", APEX)
"""The names of a view's own records. No delegation can be above them."""
_CHECKED: Final = Spec(frozenset({BLUE, GREEN}), TTL, is_checked=True)
_CHECKED_IPV6: Final = Spec(frozenset({BLUE_IPV6}), TTL, is_checked=True)
_WEB_SERVERS: Final = (*WEB_ADDRESSES, BLUE_IPV6)
_WEIGHTED: Final = Spec(frozenset({"192.0.2.1", "192.0.2.2"}), TTL, drained="192.0.2.1")


def add_first_records(run: Run, dice: Dice) -> None:
    if "health" in run.installation.options:
        run.web_servers = {each: start_web_server(run.world, each) for each in _WEB_SERVERS}
        run.model.healthy = _CHECKED.values | _CHECKED_IPV6.values
        run.create(run.main, OWNER, ("app", "A"), _CHECKED)
        run.create(run.main, OWNER, ("app", "AAAA"), _CHECKED_IPV6)
    if run.main.provider == HOSTED:
        run.create(run.main, OWNER, ("split", "A"), _WEIGHTED)
        run.create(run.main, OWNER, (EVENLY_SPLIT, "A"), replace(_WEIGHTED, drained=""))
    if run.model.others:
        front, edge = run.model.others
        run.create(edge, OWNER, ("pool", "A"), records.draw_spec(dice.about("pool"), "A"))
        run.check(allows_gaps=True)  # A PTR record stays with the zone that had the address first.
        run.create(front, OWNER, ("origin", "A"), records.draw_spec(dice.about("origin"), "A"))
        run.create(edge, OWNER, ("hop", "CNAME"), Spec(frozenset({"origin.front.test."}), TTL))
        run.create(front, OWNER, (APEX, "A"), Spec(frozenset(), TTL, alias="hop.edge.test"))


def _toggle(run: Run, dice: Dice, zone: Zone, key: Key, spec: Spec) -> None:
    """Create a RecordSet of the owner, or edit or delete the one that exists."""
    claim = next((each for each in records.editable(run, zone) if each.key == key), None)
    if claim is None:
        run.create(zone, OWNER, key, spec)
    elif dice.chance("edit", 0.3):
        # The choice for PTR records takes effect before the addresses do, so changing both shows a mixture.
        run.write(zone, claim, replace(spec, pointer=claim.spec.pointer))
    else:
        run.delete(zone, claim)


@step(9, tolerates_faults=True)
def override_in_view(run: Run, dice: Dice) -> None:
    view = run.model.view
    require(view, dice)
    assert view is not None
    names = {name: types for name, types in run.installation.names.items() if name in _OVERRIDDEN}
    keys = {(name, each): 1 for name, types in names.items() for each in types if each != "HTTPS"}
    key = dice.pick_weighted(
        "record", {("private", "A"): 1} | keys | {each.key: 4 for each in records.editable(run, view)}
    )
    _toggle(run, dice, view, key, records.draw_spec(dice, key[1]))
    run.check()


@step(2.5, tolerates_faults=True)
def override_pointer(run: Run, dice: Dice) -> None:
    reverse = run.model.reverse
    require(reverse, dice)
    assert reverse is not None
    keys = {(each.removeprefix(ADDRESS_PREFIX), "PTR"): 1 for each in ADDRESSES}
    key = dice.pick_weighted("record", keys | {each.key: 8 for each in reverse.tenancy.claims})
    _toggle(run, dice, reverse, key, records.draw_spec(dice, "PTR"))
    run.check(allows_gaps=True)


@step(8, tolerates_faults=True)
def change_alias_chain(run: Run, dice: Dice) -> None:
    """Change the alias, a CNAME on its way, or the addresses at the end."""
    require(run.model.others, dice)
    front, edge = run.model.others
    targets = ["origin.front.test", "any.wild.front.test"]
    if run.main.provider == HOSTED:
        hosts = [name for name, types in run.installation.names.items() if "A" in types and "*" not in name]
        targets += [run.main.absolute(each) for each in (*hosts, "app")]
    link = dice.pick("link", ("alias", "hop", "origin", "pool", "*.wild"))
    if link == "alias":
        alias = next(each for each in front.tenancy.claims if each.spec.alias)
        target = dice.pick_weighted("target", dict.fromkeys([*targets, "pool.edge.test"], 1) | {"hop.edge.test": 6})
        run.write(front, alias, replace(alias.spec, alias=target))
    elif link == "hop":
        hop = next(each for each in edge.tenancy.claims if each.type == "CNAME")
        run.write(edge, hop, replace(hop.spec, values=frozenset({f"{dice.pick('target', targets)}."})))
    else:
        _toggle(run, dice, edge if link == "pool" else front, (link, "A"), records.draw_spec(dice, "A"))
    run.check()


@step(3, tolerates_faults=True)
def change_child(run: Run, dice: Dice) -> None:
    """The delegation follows the name servers of the child, and their addresses."""
    require(run.model.delegation, dice)
    run.model.delegation = delegation = draw_delegation(dice)
    run.note(f"  set {delegation}")
    for each in manifests.child_objects(run.cluster, run.main, delegation):
        run.send(run.cluster.apply, each)
    run.check()


@step(4, tolerates_faults=True)
def stop_or_start_web_server(run: Run, dice: Dice) -> None:
    address = dice.pick("server", _WEB_SERVERS if "health" in run.installation.options else ())
    if address in run.web_servers:
        run.note(f"  stop {address}")
        run.web_servers.pop(address).kill()
    else:
        run.note(f"  start {address}")
        run.web_servers[address] = start_web_server(run.world, address)
    running = frozenset(run.web_servers)
    if running & _CHECKED.values:
        running -= {BACKUP}
    run.model.healthy = running or run.model.healthy
    run.world.sleep(24.0)  # The answer can be right before the checks have noticed anything.
    run.check()


@step(1)
def drain_member(run: Run, dice: Dice) -> None:
    claim = dice.pick("record", (each for each in run.main.tenancy.claims if each.spec.drained))
    (other,) = claim.spec.values - {claim.spec.drained}
    run.write(run.main, claim, replace(claim.spec, drained=other))
    run.check()
