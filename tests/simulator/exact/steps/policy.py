"""The owner changes what others may do, and they try it."""

from dataclasses import replace
from fnmatch import fnmatchcase
from typing import Final

import dns.flags

from tests.simulator.cluster import Object
from tests.simulator.exact import manifests
from tests.simulator.exact.checks import EVENLY_SPLIT
from tests.simulator.exact.installation import ADDRESSES, CAPPED, draw_grants
from tests.simulator.exact.run import QUIET_S, BrokenPromiseError, Run, require, step
from tests.simulator.exact.steps import records
from tests.simulator.exact.tenancy import OWNER, Claim, Eviction, Spec
from tests.simulator.generated.dice import Dice
from tests.simulator.paths import PATHS
from tests.simulator.site import OTHER_TEAM, SHOP, TTL, Change, Site, View

_KEY_SCOPES: Final = ("*", "www", "*.shop", "_acme-challenge.*")


def _selector(namespace: str) -> Object:
    return {"matchLabels": {"kubernetes.io/metadata.name": namespace}}


@step(3)
def change_grants(run: Run, dice: Dice) -> None:
    tenancy = run.main.tenancy
    tenancy.grants = draw_grants(dice)
    run.set_zone(run.main, allowedRecordSets=[manifests.grant(each) for each in tenancy.grants])
    run.check()


@step(1.5)
def relabel_namespace(run: Run, dice: Dice) -> None:
    """A namespace loses the label that its grant selects. Its records are frozen until the label returns."""
    tenancy = run.main.tenancy
    claim = dice.pick("record", (each for each in records.editable(run) if each.published and each.author != OWNER))
    run.note(f"  remove the label of {claim.author}")
    tenancy.unlabeled.add(claim.author)
    run.cluster.apply(manifests.namespace(claim.author, is_labeled=False))
    run.check()
    run.write(run.main, claim, replace(claim.spec, values=records.draw_spec(dice, claim.type).values))
    run.check()
    run.note("  restore the label")
    tenancy.unlabeled.clear()
    run.cluster.apply(manifests.namespace(claim.author))
    run.check()


@step(4)
def evict_or_lift(run: Run, dice: Dice) -> None:
    zone = dice.pick_weighted(
        "zone", {each: 3 if each is run.main else 1 for each in (run.main, run.model.view) if each}
    )
    tenancy = zone.tenancy
    if tenancy.evictions:
        # Route 53 may still be deleting the evicted records. A RecordSet that has waited can then replace them.
        for claim in filter(tenancy.is_evicted, tenancy.claims):
            claim.may_have_lost_turn |= zone.provider == "route53"
        tenancy.evictions.clear()
    else:
        claim = dice.pick("record", (each for each in run.main.tenancy.published if each.author != OWNER))
        name = dice.pick("name", (claim.name, *sorted(claim.hostnames)[-1:], None))
        tenancy.evictions.append(Eviction(claim.author, name, claim.type if dice.chance("type", 0.25) else None))
    run.set_zone(zone, evictions=[manifests.eviction(each) for each in tenancy.evictions] or None)
    run.check(allows_gaps=True)


@step(1)
def freeze_zone(run: Run, dice: Dice) -> None:
    """While its class does not allow a Zone, records stay as they are. None is created or changed."""
    main = run.main
    claim = dice.pick("record", (each for each in records.editable(run) if each.published))
    restrictions: dict[str, Object] = {
        "namespaces": {"namespaces": {"from": "Selector", "selector": _selector(SHOP)}},
        "domains": {"domains": [{"selector": _selector(OWNER), "names": ["ain.test", f"sub.{main.domain}"]}]},
    }
    main.tenancy.is_frozen = True
    run.set_class(main, allowedZones=restrictions[dice.pick("restriction", restrictions)])
    run.check()
    run.write(main, claim, replace(claim.spec, values=records.draw_spec(dice, claim.type).values))
    key = records.draw_key(run, dice)
    run.create(main, OWNER, key, records.draw_spec(dice, key[1]))
    run.check()
    main.tenancy.is_frozen = False
    run.set_class(main, allowedZones={"namespaces": {"from": "All", "selector": None}, "domains": None})
    run.check()


@step(1)
def use_shared_class(run: Run, dice: Dice) -> None:
    """A class gives one namespace one domain with its subdomains."""
    author = dice.pick_weighted("author", {SHOP: 3, OTHER_TEAM: 1})
    domain = dice.pick("domain", ("shop.example", "eu.shop.example", "workshop.example", "example"))
    view = View(run.cluster, "shared", domain, namespace=author)
    zone_class = view.zone_class()
    zone_class["spec"]["allowedZones"]["domains"] = [{"selector": _selector(SHOP), "names": ["shop.example"]}]
    run.note(f"  {author} asks for {domain}")
    run.cluster.apply(zone_class, view.zone())
    run.world.sleep(QUIET_S)
    is_served = bool(run.cluster.query("ns-0", domain, "NS").flags & dns.flags.AA)
    if is_served != (author == SHOP and f".{domain}".endswith(".shop.example")):
        raise BrokenPromiseError(f"name_keeps_its_tenant: for {domain} of {author}, {is_served=}")
    if is_served and run.model.others:
        _point_alias_at(run, view)
    run.cluster.delete(view.zone())
    run.check()
    run.cluster.delete(zone_class)


def _point_alias_at(run: Run, view: View) -> None:
    """Anyone can create a Zone for a domain, so a tenant's Zone does not decide what the owner's alias resolves to."""
    record_set = view.record_set(Change(view.namespace, "www", "192.0.2.77"))
    run.cluster.apply(record_set)
    front = run.model.others[0]
    alias = next(each for each in front.tenancy.claims if each.spec.alias)
    original = alias.spec
    for spec in (replace(original, alias=f"www.{view.domain}"), original):
        run.write(front, alias, spec)
        run.check()
    run.cluster.delete(record_set)
    run.check()


@step(2.5)
def override_as_tenant(run: Run, dice: Dice) -> None:
    """A grant in a view does not let a tenant override what others have in the included Zone."""
    view = run.model.view
    require(view, dice)
    assert view is not None
    overridden = {each.name for each in view.tenancy.claims}
    included = [
        each for each in run.main.tenancy.published if each.hostnames == {each.name} and each.key in view.content
    ]
    # The holder of a hostname may override it, also if the Zone's namespace has added a record to that hostname.
    own = (each for each in (*run.main.tenancy.published, *view.tenancy.published) if each.author == OTHER_TEAM)
    excluded = overridden | {hostname for each in own for hostname in each.hostnames}
    original = dice.pick("record", (each for each in included if each.name not in excluded))
    claim = Claim(OTHER_TEAM, original.name, "A", records.draw_spec(dice, "A"), object_name=run.new_name())
    run.write(view, claim, claim.spec)  # The model is not updated, because nothing may change.
    run.check()
    run.cluster.delete(manifests.record_set(run.cluster, view, claim))
    run.check()


@step(1.5)
def change_class_ttls(run: Run, dice: Dice) -> None:
    main = run.main
    main.tenancy.minimum_ttl_s = dice.pick("minimum", (0, 65))
    main.default_ttl_s = dice.pick("default", (66, 68))
    run.set_class(main, ttl={"minimum": main.tenancy.minimum_ttl_s or None, "default": main.default_ttl_s})
    run.check()


@step(7)
def send_update(run: Run, dice: Dice) -> None:
    """A key changes only the names and types of its scope, and only records that keys of its namespace have created."""
    require("keys" in run.installation.options, dice)
    main, tenancy = run.main, run.main.tenancy
    keys = [(name, each) for name, types in run.installation.names.items() for each in types if each in ("A", "TXT")]
    dynamic = [each for each in tenancy.claims if each.writer == "key"]
    taken = {each.key: 2 for each in tenancy.published if each.type in ("A", "TXT") and each.name != EVENLY_SPLIT}
    name, rdtype = dice.pick_weighted("record", dict.fromkeys(keys, 1) | taken | {each.key: 4 for each in dynamic})
    author = dice.pick_weighted("author", {OWNER: 2, SHOP: 2, CAPPED: 1})
    value = dice.pick("value", ADDRESSES if rdtype == "A" else ("first", "second"))
    change, site = Change(author, name, value, rdtype), Site.of(manifests.view_of(run.cluster, main))
    scope = dice.pick_weighted("scope", dict.fromkeys(_KEY_SCOPES, 1) | {"*": 4})
    types = dice.pick_weighted("types", {("A", "TXT"): 4, ("A",): 1, ("TXT",): 1})
    secret, key = PATHS["update"].objects(site, change)
    own_claims = [each for each in tenancy.claims if (each.author, each.key) == (author, (name, rdtype))]
    may_adopt = len(own_claims) < 2 and dice.chance("adopt", 0.4)
    key["spec"] |= {"names": [scope], "types": list(types), "adopt": may_adopt, "challengeLifetimeSeconds": 0}
    run.cluster.apply(secret, key)
    run.world.sleep(2.0)

    changeable = [*dynamic, *(records.editable(run) if may_adopt else ())]
    own = next((each for each in own_claims if each in changeable), None)
    is_removal = dice.chance("remove", 0.6 if own else 0.2)
    path = PATHS[dice.pick("protocol", ("update", "powerdns")) if rdtype == "A" and name != "@" else "update"]
    run.ask_for(main, name, rdtype)
    is_done = (path.remove if is_removal else path.publish)(site, change)
    run.note(f"  {'remove' if is_removal else 'send'} {change} by {path.name} in the scope {scope} {types}: {is_done}")
    spec = Spec(frozenset({value}), TTL)
    # A manifest that waits for its name has no records in the zone, so an update finds nothing to adopt or to delete.
    if own is not None and own.writer == "manifest" and own.published is None and not own.is_refused:
        own = None
    if not is_done or not fnmatchcase(name, scope) or rdtype not in types:
        pass  # Nothing may have changed.
    elif own is not None and is_removal:
        tenancy.remove(own)
    elif own is not None:
        own.spec = replace(spec, pointer=own.spec.pointer)
        own.writer = "key"
    elif not is_removal and tenancy.verdict(new := Claim(author, name, rdtype, spec, writer="key")) is not False:
        tenancy.claims.append(new)
    run.check(allows_gaps=main.provider == "webhook")
