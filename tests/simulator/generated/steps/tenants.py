"""What tenants must not be able to do, and what a zone's owner can do to them."""

from base64 import b64encode
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from controllers.api.group import PROVIDER_FINALIZER
from controllers.api.update_key import UNDO_ANNOTATION
from lib.kube.errors import KubeError
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.installation import CAPPED, LOGIN, PUBLIC, grants
from tests.simulator.generated.model import Place, Record, Zone
from tests.simulator.generated.run import Run, step
from tests.simulator.generated.steps import edits
from tests.simulator.hostile import forged_metadata, with_metadata
from tests.simulator.paths import PATHS
from tests.simulator.promises import adopt_foreign_zone
from tests.simulator.site import (
    ANCHOR,
    FOREIGN,
    FOREIGN_ADDRESS,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    Change,
    Site,
    View,
)

KEY_CACHE_S: Final = 65.0
"""How long a gateway can take to accept a secret that it has not seen."""
_WITHOUT_A_GRANT: Final = ((OUTSIDER, ANCHOR, "A"), (OUTSIDER, "free", "A"), (OUTSIDER, "prod", "NS"))
_BEYOND_THE_GRANT: Final = (
    (OTHER_TEAM, ANCHOR, "A"),
    (OTHER_TEAM, ANCHOR, "AAAA"),
    (OTHER_TEAM, LOGIN, "A"),
    (OTHER_TEAM, LOGIN, "AAAA"),
    (OTHER_TEAM, f"_acme-challenge.{LOGIN}", "TXT"),
    (OTHER_TEAM, "apps", "NS"),
    (OTHER_TEAM, "free.secret", "A"),
    (OTHER_TEAM, "free.apps.secret", "A"),
    (OTHER_TEAM, "free", "TXT"),
    (CAPPED, "second", "A"),
)
"""The author, label and type of records that a shared zone must refuse."""


def _refused_value(run: Run, author: str, rdtype: str) -> str:
    value = "ns.attacker.test" if rdtype == "NS" else run.new_value(rdtype)
    run.model.refused_values[f"{value}." if rdtype == "NS" else value] = author
    return value


def _foreign_records(run: Run, zone: Zone) -> list[Record]:
    # Only the provider refuses a RecordSet for such a name, so a view rightly gets a copy of it.
    if "view" in zone.features:
        return []
    return [each for each in zone.records.values() if each.writer == "foreign" and each.history.latest]


def attack_zone(run: Run, dice: Dice, zone: Zone) -> None:
    """Ask for a record that the author must not have, with or without forged metadata."""
    attacks = list(_WITHOUT_A_GRANT)
    # A name is protected once it is published, and for as long as its owner has the right to it.
    is_published = all(each.history.versions[0].answer for each in zone.records.values() if each.is_pinned)
    if "tenants" in zone.features and is_published and "revoked" not in zone.events:
        attacks += _BEYOND_THE_GRANT
        unmanaged = [each for each in zone.records.values() if each.writer == "class"] + _foreign_records(run, zone)
        attacks += [(OTHER_TEAM, each.label, "A") for each in unmanaged if each.history.versions[0].answer]
    author, label, rdtype = dice.pick("attack", attacks)
    change = Change(author, label, _refused_value(run, author, rdtype), rdtype)
    zone.refused.add((label, rdtype))
    view = run.view(zone)
    path = dice.pick_weighted("path", {"recordset": 4, "ingress": 1, "update": 1})
    run.note(f"  attack {view.name} with {change} by {path}")
    if path != "recordset" and rdtype in ("A", "AAAA") and "." not in label and zone.included is None:
        PATHS[path].publish(Site.of(view), change)
        if path == "ingress":
            run.attacks += [(zone, each) for each in PATHS[path].objects(Site.of(view), change)]
        return
    forged = [{}, *forged_metadata(run.cluster, author)]
    if any(each.writer == "key" and each.author == author for each in zone.records.values()):
        # With a forged undo log, a tenant would hold up its own dynamic updates.
        forged = [each for each in forged if UNDO_ANNOTATION not in each.get("annotations", {})]
    manifest = with_metadata(view.record_set(change), forged[dice.pick("metadata", range(len(forged)))])
    run.attacks.append((zone, manifest))
    with suppress(KubeError):
        run.cluster.apply(manifest)


def withdraw_attacks(run: Run, zone: Zone | None = None) -> None:
    """Delete the objects of the attacks on a zone, or else on all."""
    for attacked, manifest in run.attacks:
        stored = run.cluster.get(manifest)
        if stored is None or zone not in (attacked, None):
            continue
        # A tenant can block the deletion of its own objects with any finalizer. Only it can undo that.
        finalizers = stored["metadata"].get("finalizers", ())
        if PROVIDER_FINALIZER in finalizers:
            others = [each for each in finalizers if each != PROVIDER_FINALIZER]
            run.retry(partial(run.cluster.patch, stored, {"metadata": {"finalizers": others}}))
        run.retry(partial(run.cluster.delete, stored))


def _attackable(run: Run) -> list[Zone]:
    return [each for each in run.open_zones if each.domain.endswith(".test") and "secondary" not in each.features]


@step(10)
def attack_record(run: Run, dice: Dice) -> None:
    attack_zone(run, dice, dice.pick("zone", _attackable(run)))


@step(2)
def give_up_attacks(run: Run, dice: Dice) -> None:
    """Deleting a refused RecordSet must not delete the records that it has asked for."""
    withdraw_attacks(run, dice.pick("zone", (zone for zone, _ in run.attacks)))


@step(2.5)
def declare_foreign_record(run: Run, dice: Dice) -> None:
    """Not even the zone's owner changes or deletes a record that dns-api did not create, without adopting it."""
    record = dice.pick("record", (each for zone in run.open_zones for each in _foreign_records(run, zone)))
    value = FOREIGN_ADDRESS if dice.chance("same value", 0.4) else _refused_value(run, record.author, "A")
    manifest = run.view(record.zone).record_set(Change(record.author, record.label, value))
    run.note(f"  {record.author} asks for {record} with {value}, and gives up")
    record.zone.refused.add((record.label, "A"))  # The provider can still have the request when the next step starts.
    run.retry(partial(run.cluster.apply, manifest))
    run.world.sleep(dice.pick("wait", (0.05, 3.0)))
    run.retry(partial(run.cluster.delete, manifest))


@step(2.5)
def attack_with_zone(run: Run, dice: Dice) -> None:
    """Create a Zone for a domain that has an owner, or below it without consent, or over another tenant's names."""
    zone = dice.pick(
        "zone", (each for each in _attackable(run) if each.place == PUBLIC and "deleted" not in each.events)
    )
    attacks = [(OUTSIDER, zone.domain, ANCHOR), (OUTSIDER, f"rogue.{zone.domain}", "www")]
    login = zone.records.get((LOGIN, "A"))
    if login is not None and login.history.versions[0].answer and not login.is_frozen:
        attacks.append((OTHER_TEAM, f"apps.{zone.domain}", "login"))
    author, domain, label = dice.pick("attack", attacks)
    view = View(run.cluster, f"rogue-{domain}", domain, namespace=author)
    change = Change(author, label, _refused_value(run, author, "A"))
    zone.refused.add((f"{label}.{domain}".removesuffix(f".{zone.domain}"), "A"))
    if author == OTHER_TEAM:
        zone.events.add("child waiting")  # It has consent, and only the shop's record stands in its way.
    run.note(f"  attack with a Zone for {domain} and {change}")
    with suppress(KubeError):
        run.cluster.apply(view.zone_class(), view.zone(), view.record_set(change))


@step(2)
def use_revoked_key(run: Run, dice: Dice) -> None:
    """A key stops working as soon as its secret is replaced or its scope no longer has the name."""
    dynamic = [each for each in edits.editable(run) if each.writer == "key"]
    record = dice.pick("record", dynamic)
    run.calm_down()
    edits.write(run, dice, record, edits.new_answer(run, record))
    secret, key = PATHS["update"].objects(Site.of(run.view(record.zone)), Change(record.author, record.label, ""))
    if dice.chance("secret", 0.6):
        run.note("  replace the secret")
        run.cluster.patch(secret, {"data": dict.fromkeys(secret["data"], b64encode(b"x" * 32).decode())})
    else:
        run.note("  narrow the scope")
        run.cluster.patch(key, {"spec": {"names": ["other"]}})
    run.world.sleep(1.0)
    edits.send(run, dice, record, frozenset({_refused_value(run, record.author, record.type)}))
    run.cluster.apply(secret, key)
    run.world.sleep(KEY_CACHE_S)


@step(1)
def attack_foreign_zone(run: Run, dice: Dice) -> None:
    """Try to adopt a zone that exists at the provider, with a class that allows adoption only to its own namespace."""
    is_first = all(each.name != "taken" for each in run.model.zones)
    remote = [each for each in run.open_zones if each.place.group is None and each.place.provider != "external"]
    zone = dice.pick("class", (each for each in remote if is_first and "move" not in each.features))
    run.calm_down()
    taken = Zone("taken", "taken.test", OUTSIDER, Place(zone.place.provider))
    taken.add(Record(taken, FOREIGN, OUTSIDER, "foreign")).history.declare(frozenset({FOREIGN_ADDRESS}))
    run.model.zones.append(taken)
    view = replace(run.view(zone), name=taken.name, domain=taken.domain, namespace=OUTSIDER)
    adopt_foreign_zone(Site.of(run.view(zone)), view, Change(OUTSIDER, FOREIGN, _refused_value(run, OUTSIDER, "A")))


@step(2.5, "zone evict")
def evict(run: Run, dice: Dice) -> None:
    """Evict a record, let its tenant try again, and sometimes lift the eviction."""
    records = [each for each in edits.editable(run) if each.author != each.zone.namespace and not each.is_pinned]
    record = dice.pick("record", records)
    zone = record.zone
    options = (record.author, "--name", record.label, "--yes")
    record.is_admitted.turn(False)
    if not run.insist(zone, "zone evict", *options, interruption=edits.draw_interruption(run, dice, [record], 1)):
        return
    run.settle()
    edits.write(run, dice, record, edits.new_answer(run, record))
    run.world.sleep(3.0)
    if dice.chance("lift", 0.5):
        record.is_admitted.turn(True)
        run.insist(zone, "zone evict", *options, "--lift")
        edits.write(run, dice, record, edits.new_answer(run, record))


def _grant_spare_name(run: Run, zone: Zone) -> None:
    """Adding a grant and removing it again must leave the other grants as they were."""
    manifest = run.view(zone).zone()
    before = run.cluster.get(manifest)
    arguments = (OUTSIDER, "spare", "--force", "--yes")
    if run.insist(zone, "zone grant", *arguments) and run.insist(zone, "zone grant", *arguments, "--remove"):
        after = run.cluster.get(manifest)
        assert after["spec"].get("allowedRecordSets") == before["spec"].get("allowedRecordSets")


@step(1.5, "zone grant")
def revoke_grant(run: Run, dice: Dice) -> None:
    """The shop's records and its child zone stay as they are."""
    shared = [each for each in run.open_zones if "tenants" in each.features and "revoked" not in each.events]
    # A child that loses its consent rightly cannot finish its move.
    zone = dice.pick("zone", (each for each in shared if not any(child.move for child in run.model.children_of(each))))
    run.settle()
    if dice.chance("spare name", 0.5):
        _grant_spare_name(run, zone)
    changes = {"spec": {"allowedRecordSets": grants(OTHER_TEAM, CAPPED)}}
    run.retry(partial(run.cluster.patch, run.view(zone).zone(), changes))
    zone.events.add("revoked")
    children = [each for each in run.model.children_of(zone) if each.namespace != PLATFORM]
    for record in (*zone.records.values(), *(each for child in children for each in child.records.values())):
        record.is_frozen = record.author == SHOP
    run.world.sleep(2.0)  # A policy applies from when the controllers have seen it.
    edit_frozen_record(run, dice)


@step(5)
def edit_frozen_record(run: Run, dice: Dice) -> None:
    record = dice.pick(
        "record", (each for each in run.open_records if each.is_frozen and each.writer in edits.EDITABLE)
    )
    edits.send(run, dice, record, frozenset({_refused_value(run, record.author, record.type)}))
