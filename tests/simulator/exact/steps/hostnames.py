"""Namespaces compete for hostnames, while the zone is split and information about their sources goes missing."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import CRDS, ZONE_UNITS
from controllers.apps.source.gateway_plan import GATEWAYS, HTTP_ROUTES
from lib.kube.objects import ResourceRef
from tests.product.harness import condition
from tests.simulator import faults
from tests.simulator.backends import CloudflareBackend, Rfc2136Backend, Route53Backend, WebhookBackend
from tests.simulator.cluster import Object
from tests.simulator.exact import manifests
from tests.simulator.exact.content import RRset, is_at_or_below
from tests.simulator.exact.installation import (
    ADDRESSES,
    CANARY,
    CAPPED,
    FOREIGN_CUT,
    FOREIGN_POOL,
    HAND_MADE,
    OWNER_ID,
    SECOND_OWNERS,
    SOURCE_KINDS,
    WILDCARD,
)
from tests.simulator.exact.model import CHILD, SHARED_ROUTE, Source, Zone
from tests.simulator.exact.run import PROMPT_S, RECOVERY_S, BrokenPromiseError, Run, require, step
from tests.simulator.exact.steps import ownership, records
from tests.simulator.exact.steps.providers import REJECTED
from tests.simulator.exact.steps.sources import TARGET_GRACE_S, apply_source, remove_source
from tests.simulator.exact.tenancy import ACME, HOST_TYPES, OWNER, Unmanaged
from tests.simulator.generated.dice import Dice
from tests.simulator.monitors import count_warnings
from tests.simulator.neighbor import run_neighbor
from tests.simulator.site import OTHER_TEAM, SHOP, TTL
from tests.support.gateway_move import route_status, without

_AUTHORS: Final = (SHOP, OTHER_TEAM, CAPPED)
_IPV6: Final = "2001:db8::8"
_HOSTNAME: Final = "lb.example.net"
_TARGETS: Final = (*ADDRESSES[:3], _IPV6, _HOSTNAME)
_COMPETITOR_ADDRESS: Final = ADDRESSES[-1]
"""No holder has this target, so a request for it is never an equal request."""


def set_up(run: Run, dice: Dice) -> None:
    with run_neighbor(run.cluster) as second_owner:  # Only its records matter here.
        ownership.adopt_zone(run, dice, second_owner)
    if _child(run).provider != run.main.provider:
        run.cleanup.enter_context(faults.after_provider_write(run.cluster, _child(run).provider, run.on_provider_write))
    _add_foreign(run, FOREIGN_CUT, "NS", "ns.example.net.")
    if run.main.provider == "route53":
        _add_foreign(run, FOREIGN_POOL, "A", "192.0.2.20", SetIdentifier="theirs", Weight="1")
    run.check(allows_gaps=True)
    run.holders.is_started = True
    for name in run.installation.source_names[:-1]:
        apply_source(run, run.new_name(), _draw_source(run, dice.about(name), SHOP, name))
    _check(run)


def _add_foreign(run: Run, name: str, rdtype: str, value: str, **more: str) -> None:
    main, backend = run.main, run.cluster.backends[run.main.provider]
    if isinstance(backend, Route53Backend | CloudflareBackend):
        backend.add_record(main.domain, main.absolute(name), rdtype, value, **more)
    else:
        assert isinstance(backend, Rfc2136Backend | WebhookBackend)
        backend.backend.set_records(main.domain, main.absolute(name), rdtype, TTL, value)
    main.tenancy.unmanaged[name, rdtype] = Unmanaged(RRset(TTL, frozenset({value})))


def _draw_source(run: Run, dice: Dice, author: str, name: str, *, has_routes: bool = True) -> Source:
    kinds = {"ingress": 4, "service": 1} | ({"gateway": 1, SHARED_ROUTE: 3} if has_routes else {})
    kind = dice.pick_weighted("kind", kinds)
    target = run.model.gateway_target if kind == SHARED_ROUTE else dice.pick("target", _TARGETS)
    return Source(author, kind, name, target, dice.pick("TTL", (None, 60, 70)))


def _add(run: Run, source: Source) -> str:
    name = run.new_name()
    apply_source(run, name, source)
    return name


def _holding(run: Run) -> dict[str, Source]:
    """Return the sources whose namespace holds their hostname."""
    held = {(each.author, each.name) for each in run.main.tenancy.published}
    return {name: each for name, each in run.model.sources.items() if (each.author, each.name) in held}


def _siblings(run: Run, source: Source) -> list[str]:
    """Return all sources that the namespace of a source has for its hostname."""
    return [
        name for name, each in run.model.sources.items() if (each.author, each.name) == (source.author, source.name)
    ]


def _draw_other_author(dice: Dice, held: Source) -> str:
    return dice.pick("rival", set(_AUTHORS) - {held.author})


# Checks


def _check_answers(run: Run) -> None:
    # A step can change several sources, so `HolderWatch` checks the answers in between.
    run.check(allows_gaps=True)


def _check(run: Run) -> None:
    """Check the answers, and that only holders and equal requests are reported as live."""
    _check_answers(run)
    tenancy = run.main.tenancy
    for claim in (each for each in tenancy.claims if each.writer == "source"):
        is_live = claim.published is not None or tenancy.is_equal_request(claim, tenancy.published)
        _await_state(run, claim.author, claim.name, "Live" if is_live else "Refused")


def _await_state(run: Run, author: str, name: str, state: str) -> None:
    """Wait until one of the sources that a namespace has for a name reports a state."""

    def problems() -> Iterator[str]:
        endpoints = (each for each in run.cluster.list(ENDPOINT_RECORD_SETS) if each["metadata"]["namespace"] == author)
        entries = (entry for each in endpoints for entry in each.get("status", {}).get("hostnames", ()))
        found = [each.get("publication", {}) for each in entries if each["hostname"] == run.main.absolute(name)]
        if all(each.get("state") != state for each in found):
            yield f"{name} of {author} is not {state}: {found}"

    run.wait_for("hostname_state_is_true", problems)


# Requests


@step(contested=7, tolerates_faults=True)
def request_hostname(run: Run, dice: Dice) -> None:
    name = dice.pick("name", run.installation.source_names)
    _add(run, _draw_source(run, dice, dice.pick("author", _AUTHORS), name))
    _check(run)


@step(contested=6, tolerates_faults=True)
def make_equal_request(run: Run, dice: Dice) -> None:
    held = run.model.sources[dice.pick("source", _holding(run))]
    for name in _siblings(run, held):
        _add(run, replace(run.model.sources[name], author=_draw_other_author(dice, held), ttl_s=61))
        _check(run)


def _retarget(run: Run, dice: Dice, names: Iterable[str]) -> None:
    name = dice.pick("source", (each for each in names if run.model.sources[each].kind != SHARED_ROUTE))
    source = run.model.sources[name]
    apply_source(run, name, replace(source, target=dice.pick("new target", set(_TARGETS) - {source.target})))


@step(contested=6, tolerates_faults=True)
def change_target(run: Run, dice: Dice) -> None:
    _retarget(run, dice, _holding(run) if dice.chance("holder", 0.7) else run.model.sources)
    _check(run)


@step(contested=3, tolerates_faults=True)
def withdraw_request(run: Run, dice: Dice) -> None:
    remove_source(run, dice.pick("source", run.model.sources))
    _check(run)


@step(contested=7, tolerates_faults=True)
def leave_hostname_to_others(run: Run, dice: Dice) -> None:
    wanted = {each.name for each in run.main.tenancy.claims if each.published is None}
    held = dice.pick("source", (each for each in _holding(run).values() if each.name in wanted))
    for name in _siblings(run, held):
        remove_source(run, name)
        _check(run)


@step(contested=2)
def intrude_with_record_set(run: Run, dice: Dice) -> None:
    """A RecordSet of any type gets no part of a hostname, and does not keep its holder from changing it."""
    name = dice.pick("source", (name for name, each in _holding(run).items() if each.name == "web"))
    rdtype = dice.pick("type", HOST_TYPES)
    claim = run.create(run.main, ACME, ("web", rdtype), records.draw_spec(dice, rdtype))
    _check(run)
    if run.model.sources[name].kind != SHARED_ROUTE:
        _retarget(run, dice, [name])
        _check(run)
    run.delete(run.main, claim)
    _check(run)


@step(contested=2)
def wait_with_unusable_request(run: Run, dice: Dice) -> None:
    """A successor that cannot be published does not keep the records of the holder that has left."""
    name, target = "old", dice.pick("target", (REJECTED, run.main.absolute("missing")))
    holder = _add(run, Source(SHOP, "ingress", name, ADDRESSES[0]))
    _check(run)
    successor = _add(run, Source(OTHER_TEAM, "ingress", name, target))
    _check(run)
    remove_source(run, holder)

    def problems() -> Iterator[str]:
        if (name, "A") in run.seen.listing(run.main):
            yield f"{name} keeps the address of a source that is gone"

    run.wait_for("holder_decides_the_answer", problems)
    run.main.at_provider[name, "A"] = None
    # A CNAME that leads nowhere is published only once it replaces nothing, so the name may lapse.
    run.holders.lapsing.add(name)
    _check_answers(run)
    run.main.at_provider.clear()
    remove_source(run, successor)
    _check(run)


@step(contested=4)
def share_weighted_name(run: Run, dice: Dice) -> None:
    """Of two namespaces that ask for a share, only the one whose grant lists the name gets it."""
    require(run.main.provider == "route53", dice)
    targets = dict(zip(_AUTHORS, ADDRESSES, strict=False))
    members: dict[str, str] = {}
    leaving = dice.pick("order", ((CAPPED, OTHER_TEAM, SHOP), (SHOP, OTHER_TEAM, CAPPED)))
    for author in (*_AUTHORS, *leaving):
        if author in members:
            remove_source(run, members.pop(author))
        else:
            members[author] = _add(run, Source(author, "ingress", CANARY, targets[author], TTL, weight=255))
        granted = frozenset(targets[each] for each in members if each != OTHER_TEAM)
        run.main.at_provider[CANARY, "A"] = RRset(TTL, granted) if granted else None
        _check_answers(run)
    run.main.at_provider.clear()


# The gate


@step(contested=4)
def intrude_on_someone_else(run: Run, dice: Dice) -> None:
    """The request needs no change to a foreign record, so only the gate stops it. It then reserves nothing."""
    requests = {
        Source(OTHER_TEAM, "ingress", each, _IPV6): 1 for each in (HAND_MADE, SECOND_OWNERS, f"x.{FOREIGN_CUT}")
    }
    if run.main.provider == "route53":
        requests[Source(OTHER_TEAM, "ingress", FOREIGN_POOL, ADDRESSES[0], weight=255)] = 2
    request = replace(dice.pick_weighted("request", requests), kind=dice.pick("kind", ("ingress", "gateway")))
    intruder = _add(run, request)
    _check(run)
    if request.name in (HAND_MADE, SECOND_OWNERS):
        author = dice.pick("author", (OWNER, CAPPED, SHOP))
        claim = run.create(run.main, author, (request.name, "AAAA"), records.draw_spec(dice, "AAAA"))
        _check(run)
        run.delete(run.main, claim)
        _check(run)
    remove_source(run, intruder)
    _check(run)


@step(contested=1.5)
def inherit_beside_someone_else(run: Run, dice: Dice) -> None:
    """An equal request is live, so the gate lets it inherit."""
    granted = Source(CAPPED, "ingress", dice.pick("name", (HAND_MADE, SECOND_OWNERS)), _IPV6)
    added = []
    for each in (granted, replace(granted, author=OTHER_TEAM)):
        added.append(_add(run, each))
        _check(run)
    for name in added:
        remove_source(run, name)
        _check(run)


@step(contested=2)
def take_over_hand_made_record(run: Run, dice: Dice) -> None:
    name = "taken"
    _add_foreign(run, name, "A", "192.0.2.20")
    _check_answers(run)
    source = _add(run, _draw_source(run, dice, SHOP, name, has_routes=False))
    _check(run)
    del run.main.tenancy.unmanaged[name, "A"]
    for takeovers in ([{"name": name, "namespace": SHOP}], None):
        run.set_zone(run.main, takeovers=takeovers)
        _check(run)
    remove_source(run, source)
    _check(run)


@step(contested=2)
def reinstall_in_another_namespace(run: Run, dice: Dice) -> None:
    """Under Retain, the records outlast their source, and the next request of any namespace replaces them."""
    main, name = run.main, "kept"
    parameters = (run.cluster.get(manifests.view_of(run.cluster, main).zone_class()) or {})["spec"]["parameters"]
    policies = {"recordDeletionPolicy", *parameters.keys() & {"zoneDeletionPolicy"}}
    run.set_class(main, parameters=dict.fromkeys(sorted(policies), "Retain"))
    old = _add(run, Source(SHOP, "ingress", name, ADDRESSES[0], TTL))
    _check(run)
    main.at_provider[name, "A"] = main.content[name, "A"]
    remove_source(run, old)
    run.world.sleep(dice.pick("pause", (10.0, 100.0)))
    _check(run)
    main.at_provider.clear()
    new = _add(run, _draw_source(run, dice, OTHER_TEAM, name, has_routes=False))
    _check(run)
    run.set_class(main, parameters={each: parameters.get(each) for each in sorted(policies)})
    _check(run)
    remove_source(run, new)
    _check(run)


# The shared Gateway


@step(contested=5)
def move_to_shared_gateway(run: Run, dice: Dice) -> None:
    old = dice.pick("source", (name for name, each in _holding(run).items() if each.kind == "ingress"))
    new, route = run.new_name(), replace(run.model.sources[old], kind=SHARED_ROUTE, target=run.model.gateway_target)
    order = dice.pick("order", ("route first", "Ingress first", "late acceptance"))
    run.note(f"  {order}")
    if order == "route first":
        apply_source(run, new, route)
        _check(run)
    elif order == "late acceptance":
        run.cluster.apply(without(manifests.source_objects(run.cluster, run.main, new, route)[-1], "status"))
    remove_source(run, old)
    run.world.sleep(20.0 if order == "late acceptance" else 2.0)
    apply_source(run, new, route)
    _check(run)


@step(contested=3, tolerates_faults=True)
def change_gateway_target(run: Run, dice: Dice) -> None:
    """The requests of several namespaces change at once, and each name keeps its holder."""
    model = run.model
    routes = [name for name, each in model.sources.items() if each.kind == SHARED_ROUTE]
    require(routes, dice)
    model.gateway_target = dice.pick("target", set(_TARGETS) - {model.gateway_target})
    for name in routes:
        apply_source(run, name, replace(model.sources[name], target=model.gateway_target))
    _check(run)
    _forget_turns(run, {model.sources[name].name for name in routes})


def _forget_turns(run: Run, names: set[str]) -> None:
    """The RecordSets for these names were all created at once, so their order is not defined."""
    for claim in run.main.tenancy.claims:
        claim.may_have_lost_turn |= claim.name in names


# A name passes between the sources of its holder, while another namespace waits for it


def _hold_against_competitor(run: Run, dice: Dice, kind: str, target: str) -> str:
    """Replace a holder's only source, and let another namespace wait for the hostname. Return the new source's name."""
    holding = _holding(run)
    # Only one namespace has a grant for the wildcard, so no other can wait for that name.
    candidates = (name for name, each in holding.items() if _siblings(run, each) == [name] and each.name != WILDCARD)
    old = dice.pick("source", candidates)
    held = holding[old]
    new = _add(run, replace(held, kind=kind, target=target))
    remove_source(run, old)
    _add(run, Source(_draw_other_author(dice, held), "ingress", held.name, _COMPETITOR_ADDRESS))
    _check(run)
    return new


def _objects_of(run: Run, name: str) -> list[Object]:
    return manifests.source_objects(run.cluster, run.main, name, run.model.sources[name])


@step(contested=4)
def lose_one_of_two_parents(run: Run, dice: Dice) -> None:
    """A route has the parents blue and green, and blue stops serving it. Perhaps blue comes back."""
    blue_target, green_target = _draw_blue_and_green(dice)
    blue = _hold_against_competitor(run, dice, "gateway", blue_target)
    # The model has a source for each parent, because parents are merged by the same rules as sources.
    green = run.new_name()
    run.model.sources[green] = replace(run.model.sources[blue], target=green_target)
    blue_gateway, route = _objects_of(run, blue)
    green_gateway, green_route = _objects_of(run, green)
    route["spec"]["parentRefs"] += green_route["spec"]["parentRefs"]

    def serve_with_both() -> None:
        run.note(f"  {blue} has the parents {blue} at {blue_target} and {green} at {green_target}")
        run.cluster.apply(*(without(each, "status") for each in (blue_gateway, green_gateway, route)))
        statuses = without(blue_gateway, "spec"), without(green_gateway, "spec"), route_status(route, "True", "True")
        run.cluster.apply(*statuses, subresource="status")

    serve_with_both()
    _check(run)
    loss = dice.pick("loss", ("is deleted", "loses its address", "rejects the route"))
    run.note(f"  the Gateway {blue} {loss}")
    if loss == "is deleted":
        run.cluster.delete(blue_gateway)
    elif loss == "loses its address":
        _clear_status(run, blue_gateway)
    else:
        run.cluster.apply(route_status(route, "False", "True"), subresource="status")
    lost = _await_switch(run, blue, green)
    if dice.chance("comes back", 0.5):
        _restore_as_first(run, blue, lost)
        serve_with_both()
        _check(run)
        del run.model.sources[blue]

    # Later steps expect each source of the model to have a route of its own.
    apply_source(run, green, run.model.sources[green])
    run.cluster.delete(route, blue_gateway)
    _check(run)


@step(contested=3)
def lose_one_of_two_sources(run: Run, dice: Dice) -> None:
    """The sources blue and green of one namespace have the same hostname, and blue loses its address for a while."""
    blue_target, green_target = _draw_blue_and_green(dice)
    blue = _hold_against_competitor(run, dice, dice.pick("kind of blue", SOURCE_KINDS), blue_target)
    green_kind = dice.pick("kind of green", SOURCE_KINDS)
    green = _add(run, replace(run.model.sources[blue], kind=green_kind, target=green_target))
    _check(run)
    run.note(f"  {blue} loses its address")
    _clear_status(run, _objects_of(run, blue)[0])
    lost = _await_switch(run, blue, green)
    if _can_replace(run.model.sources[green], lost):
        _restore_as_first(run, blue, lost)
    apply_source(run, blue, lost)
    _check(run)


def _draw_blue_and_green(dice: Dice) -> tuple[str, str]:
    blue = dice.pick_weighted("blue", {_HOSTNAME: 3, ADDRESSES[0]: 2, _IPV6: 1})
    green = dice.pick_weighted("green", {"green.example.net": 3, ADDRESSES[1]: 2, "2001:db8::9": 1})
    return blue, green


def _clear_status(run: Run, manifest: Object) -> None:
    run.cluster.apply(without(manifest, "spec") | {"status": {}}, subresource="status")


def _can_replace(remaining: Source, lost: Source) -> bool:
    """Return whether a source ends the grace period of another (docs/reference/sources.md)."""
    lost_family = "A" if lost.type == "CNAME" else lost.type  # A lost hostname counts as an IPv4 address.
    return remaining.type in (lost_family, "CNAME")


def _await_switch(run: Run, blue: str, green: str) -> Source:
    """Check that blue's lost target stays only if green cannot replace it. Remove blue from the model, and return it."""
    lost = run.model.sources[blue]
    if _can_replace(run.model.sources[green], lost):
        # At a slow provider, `check` would wait for as long as the grace period lasts.
        run.world.sleep(PROMPT_S)
        records = run.seen.listing(run.main).get((lost.name, lost.type))
        if records is not None and lost.target in {each.removesuffix(".") for each in records.values}:
            raise BrokenPromiseError(f"lost_address_gives_way: {lost.name} keeps {lost.target}, although {green} works")
    else:
        run.world.sleep(TARGET_GRACE_S - 30.0)
        _check_answers(run)
        run.world.sleep(30.0)
    del run.model.sources[blue]
    _check_answers(run)
    return lost


def _restore_as_first(run: Run, name: str, source: Source) -> None:
    """Tell the model that a source is back with its former precedence, so the hostname gets its former answer."""
    run.model.sources[name] = source
    run.model.first_sources[source.author, source.name] = name


@step(contested=4)
def change_kind_during_restart(run: Run, dice: Dice) -> None:
    """A source of another kind replaces the holder's, and the restarted manager gets one list of the new kind late."""
    cluster = run.cluster
    new_kind = dice.pick_weighted("new kind", {"gateway": 4, "ingress": 1, "service": 1})
    old_kind = dice.pick("old kind", set(SOURCE_KINDS) - {new_kind})
    old = _hold_against_competitor(run, dice, old_kind, dice.pick("old target", _TARGETS))
    new = run.new_name()
    source = replace(run.model.sources[old], kind=new_kind, target=dice.pick("new target", _TARGETS))
    objects = manifests.source_objects(cluster, run.main, new, source)
    late_plural = dice.pick("late list", (cluster.ref_of(each).plural for each in objects))
    delay_s = dice.pick("delay", (8.0, 15.0, 30.0))
    order = dice.pick("order", ("before the restart", "while the manager is down", "with an address at once"))
    run.note(f"  {new} replaces {old} {order}, and the list of {late_plural} is {delay_s} s late")

    if order != "before the restart":
        cluster.remove_managers()
    if order == "with an address at once":
        apply_source(run, new, source)
    else:
        cluster.apply(*(without(each, "status") for each in objects))
    remove_source(run, old)
    if order == "before the restart":
        run.world.sleep(dice.pick("pause", (0.0, 2.0, 20.0)))
        cluster.remove_managers()
    with faults.late_list(cluster, late_plural, delay_s):
        cluster.restore_managers()
        run.world.sleep(delay_s + faults.TAKEOVER_S)
    apply_source(run, new, source)
    _check(run)


@step(contested=4)
def recreate_after_type_change(run: Run, dice: Dice) -> None:
    """The holder's source is deleted and created again, before the manager has seen its new record type published."""
    address = dice.pick("address", (ADDRESSES[0], _IPV6))
    old_target, new_target = dice.pick("targets", ((_HOSTNAME, address), (address, _HOSTNAME)))
    old = _hold_against_competitor(run, dice, dice.pick("kind", SOURCE_KINDS), old_target)
    changed = replace(run.model.sources[old], target=new_target)
    new = old if dice.chance("same name", 0.5) else run.new_name()
    with faults.delayed_watch(run.cluster, run.cluster.leader, ZONE_UNITS.plural):
        apply_source(run, old, changed)
        run.world.sleep(dice.pick("time until the deletion", (0.3, 1.0, 2.0)))
        remove_source(run, old)
        run.world.sleep(dice.pick("time without a source", (1.0, 2.5)))
    apply_source(run, new, changed)
    _check(run)


# Ordinary changes. Each step has a hostname of its own, so that no competitor causes a warning.


@contextmanager
def _without_warnings(run: Run, name: str) -> Iterator[None]:
    """Check that no object of this step gets a warning. `name` is one of the step's object names."""
    before = count_warnings(run.cluster)
    yield
    prefix = name.rpartition("-")[0] + "-"  # The names of generated objects start with the name of their source.
    for regarding, reason, message in count_warnings(run.cluster) - before:
        if regarding.startswith(prefix):
            raise BrokenPromiseError(f"ordinary_change_is_quiet: {regarding} got {reason}: {message}")


@contextmanager
def _unchanged(run: Run, promise: str, hostname: str) -> Iterator[None]:
    """Check that no write changes a hostname's records or their TTL, which also shows whether Cloudflare proxies them."""

    def read() -> dict[str, RRset]:
        return {rdtype: each for (name, rdtype), each in run.seen.listing(run.main).items() if name == hostname}

    seen = [read()]
    with faults.after_provider_write(run.cluster, run.main.provider, lambda: seen.append(read())):
        yield
        run.world.sleep(PROMPT_S)
    for each in seen:
        if each != seen[0]:
            raise BrokenPromiseError(f"{promise}: {hostname} went from {seen[0]} to {each}")


def _restart(run: Run) -> None:
    run.note("  restart the manager")
    run.cluster.remove_managers()
    run.cluster.restore_managers()
    run.world.sleep(faults.TAKEOVER_S)


def _remove_in_turn(run: Run, *names: str) -> None:
    for name in names:
        # A route whose Gateway goes first rightly gets a warning.
        *gateways, source = _objects_of(run, name)
        run.note(f"  delete {name}")
        del run.model.sources[name]
        run.cluster.delete(source)
        _check(run)
        run.cluster.delete(*gateways)


@step(contested=4)
def try_gateway_beside_ingress(run: Run, dice: Dice) -> None:
    """A route waits until both Ingresses are gone. An Ingress that returns takes the name back."""
    old_target, new_target = _draw_blue_and_green(dice)
    ingress = Source(SHOP, "ingress", "moving", old_target, is_declared=dice.chance("declared Ingress", 0.3))
    first = _add(run, ingress)
    _check(run)
    with _without_warnings(run, first):
        with _unchanged(run, "published_source_keeps_its_name", ingress.name):
            route = _add(run, Source(SHOP, "gateway", ingress.name, new_target, TTL, dice.chance("declared", 0.5)))
            _await_state(run, SHOP, ingress.name, "Waiting")
            second = _add(run, ingress)
            _check(run)
            remove_source(run, first)
            _restart(run)
        _remove_in_turn(run, second)
        apply_source(run, first, ingress)
        _check(run)
        _await_state(run, SHOP, ingress.name, "Waiting")
        with _unchanged(run, "published_source_keeps_its_name", ingress.name):
            _restart(run)
        _remove_in_turn(run, route, first)


@step(contested=2)
def lose_address_beside_unprogrammed_gateway(run: Run, dice: Dice) -> None:
    """A Gateway that says that it does not work, or that its listener does not, ends no grace period."""
    source = Source(SHOP, "ingress", "unready", dice.pick("target", (ADDRESSES[0], _HOSTNAME)))
    old = _add(run, source)
    _check(run)
    route = _add(run, replace(source, kind="gateway", target=ADDRESSES[1]))
    gateway = _objects_of(run, route)[0]
    failure = {"conditions": [{"type": "Programmed", "status": "False"}]}
    of_listener = {"listeners": [{"name": gateway["spec"]["listeners"][0]["name"], **failure}]}
    gateway["status"] |= of_listener if dice.chance("listener", 0.5) else failure
    run.cluster.apply(without(gateway, "spec"), subresource="status")
    _check(run)
    with _unchanged(run, "published_source_keeps_its_name", source.name):
        _clear_status(run, _objects_of(run, old)[0])
    apply_source(run, old, source)
    _remove_in_turn(run, route, old)


@step(contested=3)
def solve_challenge(run: Run, dice: Dice) -> None:
    """A solver of any kind publishes its hostname only while it is alone."""
    target, solver_target = _draw_blue_and_green(dice)
    solver = Source(SHOP, dice.pick("solver", SOURCE_KINDS), "secure", solver_target, is_solver=True)
    first = _add(run, solver)
    _check(run)
    with _without_warnings(run, first):
        application = _add(run, Source(SHOP, dice.pick("kind", SOURCE_KINDS), solver.name, target))
        _check(run)
        with _unchanged(run, "published_source_keeps_its_name", solver.name):
            _remove_in_turn(run, first)
            renewal = _add(run, solver)
        _remove_in_turn(run, renewal, application)


@step(contested=3)
def change_type_and_back(run: Run, dice: Dice) -> None:
    source = Source(SHOP, dice.pick("kind", SOURCE_KINDS), "typed", dice.pick("address", (ADDRESSES[0], _IPV6)))
    name = _add(run, source)
    _check(run)
    with _without_warnings(run, name):
        for target in (_HOSTNAME, source.target):
            apply_source(run, name, replace(source, target=target))
            _check(run)
        _remove_in_turn(run, name)


@step(contested=3)
def restart_ingress_controller(run: Run, dice: Dice) -> None:
    """Two Ingresses lose their common address one after the other. The annotations of the first go on applying."""
    plain = Source(SHOP, "ingress", "annotated", dice.pick("target", (ADDRESSES[0], _HOSTNAME)))
    names = [_add(run, replace(plain, ttl_s=TTL, is_proxied=True)), _add(run, plain)]
    _check(run)
    with _unchanged(run, "ordinary_change_is_quiet", plain.name):
        for name in names:
            _clear_status(run, _objects_of(run, name)[0])
            run.world.sleep(dice.pick("pause", (2.0, 20.0)))
        for name in reversed(names):
            apply_source(run, name, run.model.sources[name])
            run.world.sleep(2.0)
    _remove_in_turn(run, *reversed(names))


@step(contested=3)
def reuse_name_after_restart(run: Run, dice: Dice) -> None:
    """The manager stops before it has removed the ownership entries of a deleted name, which another namespace wants."""
    sources = [Source(SHOP, "ingress", "reused", each) for each in (ADDRESSES[0], _IPV6)]
    old = [_add(run, each) for each in sources]
    _check(run)
    run.world.sleep(PROMPT_S)
    for name in old:
        remove_source(run, name)
    _check(run)
    run.world.sleep(dice.pick("pause", (0.0, 5.0)))
    run.cluster.remove_managers()
    new = [_add(run, replace(each, author=OTHER_TEAM)) for each in sources]
    with _without_warnings(run, new[0]):
        run.cluster.restore_managers()
        run.world.sleep(faults.TAKEOVER_S)
        _check(run)
    _remove_in_turn(run, *new)


# Splits


def _child(run: Run) -> Zone:
    assert run.main.child is not None
    return run.main.child


def _stored_child(run: Run) -> Object | None:
    return run.cluster.get(manifests.view_of(run.cluster, _child(run)).zone())


def _names_in_child(run: Run) -> set[str]:
    return {each for each in run.installation.source_names if is_at_or_below(each, CHILD)}


def _await_child(run: Run, reason: str | None) -> None:
    """Wait for a reason of the Delegated condition, or with None until the Zone is gone."""

    def problems() -> Iterator[str]:
        run.holders.observe()  # The deletion of a zone is no batch.
        stored = _stored_child(run)
        found = stored and (condition(stored, "Delegated") or {}).get("reason", "")
        if found != reason:
            yield f"the child has {stored and stored.get('status')}"

    run.wait_for("split_ends", problems, RECOVERY_S)
    _check_answers(run)
    _forget_turns(run, _names_in_child(run))


def _contest(run: Run, dice: Dice, held: list[Source]) -> None:
    """Perhaps let another namespace ask for one of these names, at a bad moment."""
    if held and dice.chance("contest", 0.7):
        victim = dice.pick("victim", held)
        run.world.sleep(dice.pick("moment", (0.0, 0.1, 1.0, 5.0)))
        _add(run, _draw_source(run, dice, _draw_other_author(dice, victim), victim.name, has_routes=False))


def _held_in_child(run: Run) -> dict[str, Source]:
    return {name: each for name, each in _holding(run).items() if each.name in _names_in_child(run)}


@step(contested=7, tolerates_faults=True)
def add_child(run: Run, dice: Dice) -> None:
    """The child is delegated at once or later, or it is deleted before that."""
    require(_stored_child(run) is None, dice)
    child, fate = _child(run), dice.pick("fate", ("delegated", "delegated later", "never delegated"))
    run.note(f"  add the child, which is {fate}")
    view = manifests.view_of(run.cluster, child)
    zone_class, zone = view.zone_class(), view.zone(allowedRecordSets=manifests.grants(child))
    zone_class["spec"]["ttl"] = {"default": child.default_ttl_s}
    zone_class["spec"]["parameters"] |= manifests.tracking(OWNER_ID)
    run.send(run.cluster.apply, zone_class)
    if fate != "delegated":
        run.send(run.cluster.apply, zone)
        _use_undelegated_child(run, dice.about("undelegated"))
    if fate == "never delegated":
        delete_child(run, dice)
        return
    zone["spec"]["delegation"] = {"ttl": TTL}
    run.send(run.cluster.apply, zone)
    _contest(run, dice, list(_held_in_child(run).values()))
    _await_child(run, "Delegated")
    _check(run)


def _use_undelegated_child(run: Run, dice: Dice) -> None:
    """The holders still control their names in the parent. A new name waits."""
    held = _held_in_child(run)
    _contest(run, dice, list(held.values()))
    _await_child(run, "NotDelegated")
    if any(each.kind != SHARED_ROUTE for each in held.values()):
        _retarget(run, dice, held)
        _check_answers(run)
    if held and dice.chance("heir", 0.7):
        _leave_to_equal_request(run, dice, dice.pick("leaver", held))
    for name in sorted(_names_in_child(run) - {each.name for each in held.values()}):
        _add(run, _draw_source(run, dice.about(name), SHOP, name))
        _await_state(run, SHOP, name, "Waiting")


def _leave_to_equal_request(run: Run, dice: Dice, name: str) -> None:
    held = run.model.sources[name]
    heir = replace(held, author=_draw_other_author(dice, held))
    if heir.author == CAPPED or _siblings(run, heir) or _siblings(run, held) != [name]:
        return  # The request might not be equal, or not fit into its grant.
    run.note(f"  {heir.author} inherits {held.name} above the child")
    _add(run, heir)
    _check_answers(run)
    _await_state(run, heir.author, heir.name, "Live")
    remove_source(run, name)
    run.world.sleep(TTL)  # The answer stays the same, so the check would not wait for the handover.
    _check_answers(run)


@step(contested=8, tolerates_faults=True)
def delete_child(run: Run, dice: Dice) -> None:
    require(_stored_child(run), dice)
    run.note("  delete the child")
    run.send(run.cluster.delete, manifests.view_of(run.cluster, _child(run)).zone())
    _contest(run, dice, list(_held_in_child(run).values()))
    _await_child(run, None)
    _check(run)


# Accidents


def _outlast_expiry(run: Run, dice: Dice, frozen: list[Source]) -> None:
    _contest(run, dice, frozen)
    run.world.sleep(TARGET_GRACE_S + 30.0)
    _check_answers(run)
    for each in frozen:
        if len(_siblings(run, each)) == 1:  # Otherwise, it may have had no part in the answer.
            _await_state(run, each.author, each.name, "Frozen")


def _crd_of(run: Run, ref: ResourceRef) -> Object:
    stored = run.cluster.find(CRDS, name=f"{ref.plural}.{ref.group}")
    assert stored is not None
    return without(stored, "status") | {
        "metadata": {each: stored["metadata"][each] for each in ("name", "annotations")}
    }


@step(contested=3)
def lose_kind(run: Run, dice: Dice) -> None:
    """Routes or Gateways cannot be listed, or go with their CRD. Later they are back."""
    cluster = run.cluster
    frozen = [each for each in _holding(run).values() if each.is_route]
    require(frozen, dice)
    loses_routes = dice.chance("routes", 0.6)
    crd = _crd_of(run, HTTP_ROUTES if loses_routes else GATEWAYS)
    is_deleted, restarts = dice.chance("deleted", 0.5), dice.chance("restart", 0.4)
    if not loses_routes and _shares_hostname_with_route(run):
        # Deleting the CRD deletes the Gateways, so the routes lose their addresses, and the other source rightly
        # replaces them. tests/simulation/test_ordinary_changes.py has that case. Here, the answers must not change.
        is_deleted = False
    run.note(f"  lose {crd['metadata']['name']}: {is_deleted=}, {restarts=}")
    if is_deleted:
        cluster.delete(crd)
    else:
        cluster.patch(crd, {"spec": {"versions": [crd["spec"]["versions"][0] | {"served": False}]}})
    if restarts:
        cluster.remove_managers()
        cluster.restore_managers()
    _outlast_expiry(run, dice, frozen)
    cluster.apply(crd)
    for name, source in run.model.sources.items():
        if is_deleted and source.is_route:
            apply_source(run, name, source)
    _check(run)


def _shares_hostname_with_route(run: Run) -> bool:
    """Return whether a namespace requests one hostname with both a route and another kind of source."""
    sources = run.model.sources.values()
    of_routes = {(each.author, each.name) for each in sources if each.is_route}
    return any((each.author, each.name) in of_routes for each in sources if not each.is_route)


@step(contested=1.5)
def restore_sources_without_addresses(run: Run, dice: Dice) -> None:
    """A restore gives every source another UID and no status."""
    cluster, restored = run.cluster, dict(run.model.sources)
    require(_holding(run), dice)
    run.note("  restore the sources")
    objects = [each for item in restored.items() for each in manifests.source_objects(cluster, run.main, *item)]
    cluster.remove_managers()
    cluster.delete(*objects)
    cluster.apply(*(without(each, "status") for each in objects))
    cluster.restore_managers()
    _outlast_expiry(run, dice, list(_holding(run).values()))
    for name, source in restored.items():
        apply_source(run, name, source)
    _check(run)
