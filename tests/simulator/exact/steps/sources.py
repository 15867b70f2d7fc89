"""Ingresses, Services and routes share a few hostnames."""

from dataclasses import replace
from typing import Final

from tests.simulator.exact import manifests
from tests.simulator.exact.installation import ADDRESSES, SOURCE_KINDS, SOURCE_NAMES
from tests.simulator.exact.model import SHARED_ROUTE, Entry, Source
from tests.simulator.exact.run import PROMPT_S, Run, step
from tests.simulator.exact.tenancy import OWNER, Grant
from tests.simulator.generated.dice import Dice
from tests.simulator.site import OTHER_TEAM, SHOP
from tests.support.gateway_move import route_status, without

TARGET_GRACE_S: Final = 300.0
"""How long the records stay when a load balancer loses its address."""


def draw_target(dice: Dice) -> str:
    return dice.pick_weighted("target", dict.fromkeys(ADDRESSES, 1.0) | {"2001:db8::8": 1.5, "lb.example.net": 2.0})


def apply_source(run: Run, name: str, source: Source) -> None:
    run.note(f"  set {name} to {source}")
    run.model.sources[name] = source
    for each in manifests.source_objects(run.cluster, run.main, name, source):
        run.cluster.apply({field: value for field, value in each.items() if field != "status"})
        if each["kind"] == "HTTPRoute":  # Its Gateway accepts each generation.
            stored = run.cluster.get(each) or {}
            each["status"]["parents"][0]["conditions"][0]["observedGeneration"] = stored["metadata"]["generation"]
        run.cluster.apply({field: value for field, value in each.items() if field != "spec"}, subresource="status")


def remove_source(run: Run, name: str) -> None:
    run.note(f"  delete {name}")
    source = run.model.sources.pop(name)
    objects = manifests.source_objects(run.cluster, run.main, name, source)
    run.cluster.delete(*(objects[1:] if source.kind == SHARED_ROUTE else objects))


def _check(run: Run, *, has_several_writes: bool = False) -> None:
    run.check(allows_gaps=run.main.provider == "webhook", has_several_writes=has_several_writes)


@step(7, in_use=4)
def create_source(run: Run, dice: Dice) -> None:
    is_internal = run.model.view is not None and dice.chance("internal", 0.2)
    source = Source(
        author=OWNER if is_internal else dice.pick_weighted("author", {SHOP: 5, OTHER_TEAM: 1}),
        kind="ingress" if is_internal else dice.pick("kind", SOURCE_KINDS),
        name=dice.pick("name", SOURCE_NAMES),
        target=draw_target(dice),
        ttl_s=dice.pick("TTL", (None, 60, 70)),
        is_declared=dice.chance("declared", 0.2),
        is_internal=is_internal,
    )
    apply_source(run, run.new_name(), source)
    _check(run)


@step(6, in_use=2)
def edit_source(run: Run, dice: Dice) -> None:
    name = dice.pick("source", run.model.sources)
    changes = {
        "target": draw_target(dice),
        "name": dice.pick("name", SOURCE_NAMES),
        "ttl_s": dice.pick("TTL", (60, 62)),
    }
    field = dice.pick_weighted("field", {"target": 3, "name": 1, "ttl_s": 1})
    apply_source(run, name, replace(run.model.sources[name], **{field: changes[field]}))  # type: ignore[arg-type]
    _check(run, has_several_writes=field == "name")  # Each hostname has its own RecordSet.


@step(5, in_use=1)
def delete_source(run: Run, dice: Dice) -> None:
    remove_source(run, dice.pick("source", run.model.sources))
    _check(run)


def _sole_sources(run: Run) -> list[str]:
    """Return the sources that do not share their hostname."""
    names = [each.name for each in run.model.sources.values()]
    return [name for name, each in run.model.sources.items() if names.count(each.name) == 1]


@step(1.5, contested=1)
def replace_source(run: Run, dice: Dice) -> None:
    """The old object goes first, as in a Helm upgrade, and the name keeps resolving."""
    name = dice.pick("source", _sole_sources(run))
    source = run.model.sources[name]
    remove_source(run, name)
    run.world.sleep(2.0)
    apply_source(run, run.new_name(), source)
    _check(run)


@step(0.8, contested=1)
def lose_load_balancer(run: Run, dice: Dice) -> None:
    """The records outlast a short loss of the address, but not a long one."""
    sources = {name: run.model.sources[name] for name in _sole_sources(run)}
    with_own_balancer = (name for name, each in sources.items() if not each.is_declared and each.kind != SHARED_ROUTE)
    name = dice.pick("source", with_own_balancer)
    manifest = manifests.source_objects(run.cluster, run.main, name, sources[name])[0]
    run.note(f"  {name} loses its address")
    del manifest["spec"]
    run.cluster.apply(manifest | {"status": {}}, subresource="status")
    run.world.sleep(TARGET_GRACE_S - 30.0)
    run.check(within_s=0.0)
    run.world.sleep(30.0)
    del run.model.sources[name]
    run.check()
    apply_source(run, name, sources[name])
    run.check()


def _set_grants(run: Run, grants: list[Grant]) -> None:
    run.main.tenancy.grants = grants
    run.set_zone(run.main, allowedRecordSets=manifests.grants(run.main))
    _check(run)


def _change_address(run: Run, dice: Dice, name: str) -> None:
    source = run.model.sources[name]
    apply_source(run, name, replace(source, target=dice.pick("address", set(ADDRESSES) - {source.target})))
    _check(run)


@step(2.5, in_use=2)
def add_ungranted_entry(run: Run, dice: Dice) -> None:
    """A DNSEndpoint asks for a type that the Zone does not grant, at the hostname of another source."""
    tenancy = run.main.tenancy
    rdtype, value = dice.pick("record", (("TXT", "verified"), ("MX", "10 mail.example.net.")))
    sources = {name: run.model.sources[name] for name in _sole_sources(run)}
    without_grant = (name for name, each in sources.items() if not tenancy.is_granted(each.author, each.name, rdtype))
    name = dice.pick("source", without_grant)
    source, entry_name = sources[name], run.new_name()
    entry = run.model.entries[entry_name] = Entry(source.author, source.name, rdtype, value)
    manifest = manifests.dns_endpoint(run.main, entry_name, entry)
    run.note(f"  set {entry_name} to {entry}")
    run.ask_for(run.main, entry.name, rdtype)
    run.cluster.apply(manifest)
    _check(run)
    _change_address(run, dice.about("while refused"), name)

    grants = tenancy.grants
    sequel = dice.pick("sequel", ("grant for a while", "revoke the address", "replace the source", "delete the source"))
    if sequel == "grant for a while":
        _set_grants(run, [*grants, Grant(entry.author, ((entry.name, (rdtype,)),))])
        _set_grants(run, grants)
        _change_address(run, dice.about("while revoked"), name)
    elif sequel == "revoke the address":
        # The revoked address outlasts its source while the refused entry stays. It goes when the grant returns.
        _set_grants(run, [])
        remove_source(run, name)
        _check(run)
        _set_grants(run, grants)
    elif sequel == "replace the source":
        # The refused entry must not shorten the delay before the address is deleted.
        remove_source(run, name)
        run.world.sleep(2.0)
        apply_source(run, name, source)
        _check(run)
    else:
        # The address goes with its source, and returns with it, although the refused entry stays.
        remove_source(run, name)
        _check(run)
        apply_source(run, name, source)
        _check(run)

    run.note(f"  delete {entry_name}")
    del run.model.entries[entry_name]
    run.cluster.delete(manifest)
    _check(run)


@step(1.5, contested=2)
def add_unwilling_parent(run: Run, dice: Dice) -> None:
    """A route also names a listener or Gateway that does not accept it. Its records follow the first parent alone."""
    routes = (name for name, each in run.model.sources.items() if each.kind in ("gateway", SHARED_ROUTE))
    name = dice.pick("route", routes)
    source = run.model.sources[name]
    _, route = manifests.source_objects(run.cluster, run.main, name, source)
    unwilling = replace(source, kind="gateway", target="192.0.2.98")
    gateway, _ = manifests.source_objects(run.cluster, run.main, "unwilling", unwilling)
    refs = {
        "removed listener": route["spec"]["parentRefs"][0] | {"sectionName": "removed"},
        "second Gateway": {"name": "unwilling"},
        "missing Gateway": {"name": "missing"},
    }
    parent = dice.pick("parent", refs)
    statuses = dice.pick("first status", ("True", "Unknown", None)), dice.pick("status", ("False", "Unknown", None))
    run.note(f"  {name} also names a {parent}, and has the statuses {statuses}")
    route["spec"]["parentRefs"].append(refs[parent])
    run.cluster.apply(without(gateway, "status"), without(route, "status"))
    run.cluster.apply(without(gateway, "spec"), route_status(route, *statuses), subresource="status")
    run.world.sleep(TARGET_GRACE_S + 30.0)
    _check(run)
    apply_source(run, name, source)
    run.cluster.delete(gateway)
    _check(run)


def _edit_source_settings(run: Run, sources: dict[str, object]) -> None:
    """Edit the main Zone, and confirm the removal of the names that this freezes. The model has only the end result."""
    run.set_zone(run.main, sources=sources)
    run.world.sleep(PROMPT_S)
    stored = run.cluster.get(manifests.view_of(run.cluster, run.main).zone()) or {}
    if "blockedChange" in stored["status"]:
        run.command("zone", "confirm", f"{OWNER}/{run.main.name}", "--yes", "--no-wait")
    _check(run)


@step(1)
def exclude_addresses(run: Run, _dice: Dice) -> None:
    main = run.main
    main.excluded_network = None if main.excluded_network else "198.18.0.0/30"
    _edit_source_settings(run, {"excludeNetworks": main.excluded_network and [main.excluded_network]})


@step(1)
def filter_sources(run: Run, dice: Dice) -> None:
    """The Zone gets a default TTL, and leaves out the sources with a certain annotation."""
    main = run.main
    main.source_ttl_s = dice.pick("default TTL", (None, 90))
    selectors = None
    if run.model.view is None:  # With a selector, the Zone would take the view's sources too.
        main.filtered_ttl_s = dice.pick("filtered TTL", (60, 70, 80))
        requirement = {"key": manifests.TTL_ANNOTATION, "operator": "NotIn", "values": [str(main.filtered_ttl_s)]}
        selectors = [{"annotations": {"matchExpressions": [requirement]}}]
    _edit_source_settings(run, {"select": selectors, "defaults": {"ttl": main.source_ttl_s}})
