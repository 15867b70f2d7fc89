"""A zone that is in use: it has a quota, hand-made records and a second owner, and its cluster can be lost."""

from base64 import b64encode
from collections.abc import Iterator
from copy import deepcopy
from dataclasses import replace
from random import Random
from typing import Final
from unittest.mock import patch

from controllers.api.group import RECONCILE_REQUEST
from controllers.providers.shared.lifecycle.ownership.snapshot import SnapshotMemory
from tests.product.harness import condition, is_programmed
from tests.simulator import faults
from tests.simulator.backends import IMPORTING, CloudflareBackend, Route53Backend, register
from tests.simulator.cluster import Cluster, Object
from tests.simulator.exact import manifests
from tests.simulator.exact.content import Key, RRset
from tests.simulator.exact.installation import HAND_MADE, SECOND_OWNERS, TENANTS
from tests.simulator.exact.run import QUIET_S, RECOVERY_S, BrokenPromiseError, Run, require, step
from tests.simulator.exact.snapshots import SNAPSHOT_DELAY_S, read_snapshots, wrong_entries
from tests.simulator.exact.steps import providers, records, sources
from tests.simulator.exact.tenancy import HOST_TYPES, OWNER, Claim, Spec, Unmanaged
from tests.simulator.generated.dice import Dice
from tests.simulator.neighbor import TWIN, run_neighbor
from tests.simulator.promises import create_at_provider
from tests.simulator.site import OTHER_TEAM, SHOP, TTL, Site, create_namespaces, wait_until_programmed

SECOND_OWNER_ID: Final = "green"
QUOTA: Final = 50
"""Only `reach_quota` creates that many records."""
_ORIGINS: Final = ("203.0.113.77", "203.0.113.78", "203.0.113.79")
_FOREIGN: Final = Spec(frozenset({"192.0.2.20", "192.0.2.21"}), TTL)
_ADOPTION: Final = {"enabled": True}


def set_up(run: Run, dice: Dice) -> None:
    run.second_owner = run.cleanup.enter_context(run_neighbor(run.cluster))
    adopt_zone(run, dice, run.second_owner)
    for name, author, rdtype in (("www", SHOP, "A"), ("api", OWNER, "A"), ("shop", SHOP, "CNAME")):
        run.create(run.main, author, (name, rdtype), records.draw_spec(dice.about(name), rdtype))
    run.check()


def adopt_zone(run: Run, dice: Dice, second_owner: Cluster) -> None:
    """Create the zone with the records of the other writers, and then our Zone for it."""
    cluster, main = run.cluster, run.main
    view, backend = manifests.view_of(cluster, main), cluster.backends[main.provider]
    create_at_provider(view)
    if isinstance(backend, Route53Backend | CloudflareBackend):
        backend.set_quota(main.domain, QUOTA)
    for name in (*run.installation.names, *run.installation.source_names):
        run.ask_for(main, name, "AAAA")
    _set_by_hand(run, HAND_MADE, _FOREIGN)
    _install(run, second_owner, SECOND_OWNER_ID)
    _publish_elsewhere(run, second_owner, SECOND_OWNERS, _FOREIGN)
    # external-dns has left www to the shop. The later entry must give nothing, even to a rebuilt cluster.
    _set_by_hand(run, "www", _FOREIGN)
    main.tenancy.unmanaged["www", "A"] = replace(main.tenancy.unmanaged["www", "A"], tenant=SHOP)
    _register(run, "www", SHOP)
    _install(run, cluster, _owner_id(run))
    _register(run, HAND_MADE, dice.pick("forger", (SHOP, OTHER_TEAM)))
    run.monitors.watch(Site.of(view))
    providers.watch_writes(run)


def _install(run: Run, cluster: Cluster, owner_id: str) -> None:
    create_namespaces(cluster)
    cluster.apply(*map(manifests.namespace, TENANTS))
    zone_class, zone = manifests.chart_objects(cluster, run.main, owner_id)
    if owner_id != SECOND_OWNER_ID:
        zone_class["spec"]["parameters"] |= IMPORTING
    cluster.apply(zone_class, zone)
    wait_until_programmed(cluster, zone)


def _owner_id(run: Run) -> str:
    assert run.main.owner_id is not None
    return run.main.owner_id


def _second_owner(run: Run) -> Cluster:
    assert run.second_owner is not None
    return run.second_owner


# Other writers


def _set_by_hand(run: Run, name: str, spec: Spec | None) -> None:
    main = run.main
    main.tenancy.unmanaged.pop((name, "A"), None)
    addresses = sorted(spec.values) if spec else []
    run.cluster.backends[main.provider].set_addresses(main.domain, main.absolute(name), *addresses)
    if spec is not None:
        _expect_foreign(run, name, spec)


def _register(run: Run, name: str, namespace: str) -> None:
    main = run.main
    register(run.cluster.backends[main.provider], main.domain, name, namespace)
    # The entry goes as soon as the provider sees its hostname without records, which can be between two steps.
    run.seen.ignored.add((f"a-{name}", "TXT"))


def _expect_foreign(run: Run, name: str, spec: Spec) -> None:
    run.main.tenancy.unmanaged[name, "A"] = Unmanaged(RRset(spec.ttl_s, spec.values))


def _declare_elsewhere(run: Run, other: Cluster, name: str, spec: Spec, **more: object) -> Object:
    """Apply an A RecordSet in the Zone's namespace of another installation, and return it."""
    run.note(f"  {other.folder.name} sets {name} to {spec} {more or ''}")
    record_set = manifests.record_set(other, run.main, Claim(OWNER, name, "A", spec, object_name=name))
    record_set["spec"] |= more
    other.apply(record_set)
    return record_set


def _publish_elsewhere(run: Run, other: Cluster, name: str, spec: Spec) -> Object:
    run.main.tenancy.unmanaged.pop((name, "A"), None)
    record_set = _declare_elsewhere(run, other, name, spec)
    _await_programmed(run, other, record_set)
    _expect_foreign(run, name, spec)
    return record_set


def _await_programmed(run: Run, other: Cluster, record_set: Object) -> None:
    def problems() -> Iterator[str]:
        stored = other.get(record_set) or {}
        if not is_programmed(stored):
            yield f"{other.folder.name} reports {condition(stored, 'Programmed')}"

    run.wait_for("other_owner_controls_its_names", problems)


def _delete_elsewhere(run: Run, other: Cluster, record_set: Object) -> None:
    def problems() -> Iterator[str]:
        if stored := other.get(record_set):
            yield f"the deletion in {other.folder.name} does not end: {stored.get('status')}"

    run.note(f"  {other.folder.name} deletes {record_set['spec']['name']}")
    other.delete(record_set)
    run.wait_for("other_owner_controls_its_names", problems)


# Checks


def _await_snapshot(run: Run) -> None:
    """Wait until the snapshot lists exactly our records. The last check must have seen the last change."""

    def problems() -> Iterator[str]:
        return wrong_entries(read_snapshots(run.cluster, run.main), run.main)

    run.wait_for("snapshot_follows_the_zone", problems, SNAPSHOT_DELAY_S - QUIET_S)


def _request_drift_check(run: Run, cluster: Cluster) -> None:
    annotations = {RECONCILE_REQUEST: f"{run.world.now:.3f}"}
    cluster.patch(manifests.view_of(cluster, run.main).zone(), {"metadata": {"annotations": annotations}})


def _tracking_status(run: Run, cluster: Cluster) -> Object:
    zone = cluster.get(manifests.view_of(cluster, run.main).zone()) or {}
    return dict(zone.get("status", {}).get("ownership", {}))


def _await_orphans(run: Run) -> None:
    """Wait until the Zone lists exactly the orphans. One that a RecordSet asks for in vain may be left out."""
    main = run.main
    requested = {each.key for each in main.tenancy.claims if each.published is None}

    def problems() -> Iterator[str]:
        orphans = _tracking_status(run, run.cluster).get("orphans", ())
        listed = {(main.relative(each["name"].removesuffix(".")), each["type"]) for each in orphans}
        wanted = set(main.tenancy.orphans)
        if not wanted - requested <= listed <= wanted:
            yield f"the Zone lists {sorted(listed)}, and not {sorted(wanted)}"

    run.wait_for("orphans_are_listed", problems)


def _live(run: Run) -> list[Claim]:
    """Return the published RecordSets whose name nothing else asks for, so that no new record follows their deletion."""
    names = [each.name for each in run.main.tenancy.claims if each.published is None]
    return [each for each in records.editable(run) if each.published and each.name not in names]


def _edit(run: Run, dice: Dice, claim: Claim) -> None:
    """Give a RecordSet other values, but no more than it has."""
    drawn = {value for number in range(8) for value in records.draw_spec(dice.about(number), claim.type).values}
    value = dice.pick("value", drawn - claim.spec.values or drawn)
    run.write(run.main, claim, replace(claim.spec, values=frozenset({value})))


def _change_live_names(run: Run, dice: Dice) -> None:
    """Whatever is wrong with the zone, the holder of a live name can change it and delete it."""
    if _live(run):
        _edit(run, dice, dice.pick("edited", _live(run)))
        run.check()
    if len(_live(run)) > 1 and dice.chance("deletion", 0.7):
        run.delete(run.main, dice.pick("deleted", _live(run)))
        run.check()


@step(in_use=3)
def wait_for_snapshot(run: Run, _dice: Dice) -> None:
    run.note("  wait")
    _await_snapshot(run)
    _request_drift_check(run, run.cluster)
    run.check()
    _await_orphans(run)


# Unusual records


@step(in_use=8)
def proxy_record(run: Run, dice: Dice) -> None:
    """A record is proxied from its creation or later, with a new address or with the one that was public."""
    require(run.main.provider == "cloudflare", dice)
    spec = Spec(frozenset({dice.pick("origin", _ORIGINS)}), TTL, is_proxied=True)
    live = [each for each in _live(run) if each.type == "A"]
    if live and dice.chance("existing", 0.6):
        claim = dice.pick("record", live)
        if dice.chance("same address", 0.4):
            spec = replace(claim.spec, is_proxied=not claim.spec.is_proxied)
        run.write(run.main, claim, spec)
    else:
        run.create(run.main, SHOP, (dice.pick("name", ("blog", "shop")), "A"), spec)
    run.check()
    _await_snapshot(run)


@step(in_use=6)
def inherit_proxy(run: Run, dice: Dice) -> None:
    """A new name gets the proxy of a wildcard. It keeps the proxy without the wildcard, and with another address."""
    require(run.main.provider == "cloudflare", dice)
    spec = Spec(frozenset({dice.pick("origin", _ORIGINS)}), TTL, is_proxied=True)
    wildcard = run.create(run.main, OWNER, ("*.edge", "A"), spec)
    run.check()
    claim = run.create(run.main, OWNER, ("app.edge", "A"), replace(spec, inherits_proxy=True))
    run.check()
    run.delete(run.main, wildcard)
    run.write(run.main, claim, replace(claim.spec, values=frozenset({dice.pick("next origin", _ORIGINS)})))
    run.check()
    _await_snapshot(run)
    run.delete(run.main, claim)
    run.check()


@step(in_use=3)
def write_long_text(run: Run, dice: Dice) -> None:
    """The value does not compress, so its entry would exceed a page."""
    octets = 1500 if run.main.provider == "cloudflare" else 2400
    spec = Spec(frozenset({b64encode(Random(dice.seed).randbytes(octets)).decode()}), TTL)
    claim = next((each for each in _live(run) if each.type == "TXT"), None)
    if claim is None:
        run.create(run.main, OWNER, ("notes", "TXT"), spec)
    else:
        run.write(run.main, claim, spec)
    run.check()
    _await_snapshot(run)


@step(in_use=5)
def reach_quota(run: Run, dice: Dice) -> None:
    """Someone fills the zone. Only a new record fails."""
    main, backend = run.main, run.cluster.backends[run.main.provider]
    require(isinstance(backend, Route53Backend | CloudflareBackend), dice)
    assert isinstance(backend, Route53Backend | CloudflareBackend)
    run.note("  fill the zone")
    fillers = [f"filler-{number}" for number in range(backend.room(main.domain))]
    for name in fillers:
        _set_by_hand(run, name, Spec(frozenset({"192.0.2.30"}), TTL))
    # Whether it is published depends on the room that the other changes leave, so the model ignores it.
    key = ("excess", "A")
    run.seen.ignored.add(key)
    excess = manifests.record_set(run.cluster, main, Claim(OTHER_TEAM, *key, _FOREIGN, object_name=run.new_name()))
    if dice.chance("new record", 0.7):
        run.note("  ask for one more record")
        run.cluster.apply(excess)
    run.check()
    _change_live_names(run, dice)
    run.cluster.delete(excess)
    run.seen.ignored.remove(key)
    run.check()
    is_snapshot_refused = _await_snapshot_or_refusal(run)
    pages_at_quota = _count_pages(run)
    for name in fillers:
        _set_by_hand(run, name, None)
    run.check()
    if is_snapshot_refused:
        _request_drift_check(run, run.cluster)
        _await_snapshot(run)
        if _count_pages(run) <= pages_at_quota:
            raise BrokenPromiseError("snapshot_follows_the_zone: the quota has stopped a revision that adds no page")


def _await_snapshot_or_refusal(run: Run) -> bool:
    """Wait for the snapshot of a full zone. Return True if it stays behind, and the Zone reports `WriteRefused`."""
    try:
        _await_snapshot(run)
    except BrokenPromiseError:
        if _tracking_status(run, run.cluster).get("problem", {}).get("reason") != "WriteRefused":
            raise
        return True
    return False


def _count_pages(run: Run) -> int:
    return len(read_snapshots(run.cluster, run.main).pages_of(_owner_id(run)))


# The second owner


@step(in_use=4)
def ask_for_foreign_values(run: Run, dice: Dice) -> None:
    """Equal values give nobody a foreign record, and neither does an adoption without the right to it."""
    main, key = run.main, (dice.pick("name", (HAND_MADE, SECOND_OWNERS)), "A")
    author = dice.pick("author", (OWNER, OTHER_TEAM))
    more = {"adoption": _ADOPTION} if author != OWNER and dice.chance("adoption", 0.5) else {}
    claim = run.create(main, author, key, Spec(main.content[key].values, TTL), **more)
    run.check()
    _edit(run, dice, claim)
    run.check()
    run.delete(main, claim)
    run.check()


@step(in_use=2)
def edit_as_second_owner(run: Run, dice: Dice) -> None:
    _publish_elsewhere(run, _second_owner(run), SECOND_OWNERS, replace(records.draw_spec(dice, "A"), ttl_s=TTL))
    run.check(allows_gaps=True)


@step(in_use=4)
def copy_our_values(run: Run, dice: Dice) -> None:
    """The second owner declares our records without an adoption, which gives it no say."""
    other = _second_owner(run)
    claim = dice.pick("record", (each for each in _live(run) if each.type == "A" and each.name != SECOND_OWNERS))
    theirs = _declare_elsewhere(run, other, claim.name, claim.spec)
    run.check()
    if is_programmed(other.get(theirs) or {}):
        raise BrokenPromiseError(f"sharing_needs_an_adoption: the second owner has published {claim.name}")
    _request_drift_check(run, run.cluster)
    _edit(run, dice, claim)
    run.check()
    _delete_elsewhere(run, other, theirs)
    run.check()


@step(in_use=5)
def share_our_values(run: Run, dice: Dice) -> None:
    """The second owner adopts our record. It then stays as it is until one of the two has withdrawn."""
    main, other, name = run.main, _second_owner(run), "joint"
    claim = run.create(main, dice.pick("author", (OWNER, SHOP)), (name, "A"), _FOREIGN)
    run.check()
    theirs = _declare_elsewhere(run, other, name, _FOREIGN, adoption=_ADOPTION)
    _await_programmed(run, other, theirs)
    wish = dice.pick("wish", ("keep", "edit", "delete", "delete after a lost page"))
    if wish == "delete after a lost page":
        _request_drift_check(run, run.cluster)
        run.check()
        _lose_page(run, dice, SECOND_OWNER_ID)
    if wish == "edit":
        main.at_provider[claim.key] = main.content[claim.key]
        _edit(run, dice, claim)
    elif wish != "keep":
        main.at_provider[claim.key] = main.content[claim.key]
        run.delete(main, claim)
    run.check()
    if wish == "delete after a lost page":
        _await_repair(run, other, SECOND_OWNER_ID)
        run.check()
    main.at_provider.clear()
    _delete_elsewhere(run, other, theirs)
    run.check(within_s=RECOVERY_S)
    if claim in main.tenancy.claims:
        run.delete(main, claim)
        run.check()
    _await_release(run, claim.key)


def _await_release(run: Run, key: Key) -> None:
    """Wait until the second owner stops listing a deleted record. Until then, a new request for it is a conflict."""

    def problems() -> Iterator[str]:
        if any(each.key == key for each in read_snapshots(run.cluster, run.main).entries_of(SECOND_OWNER_ID)):
            yield f"{SECOND_OWNER_ID} still lists {key}"

    run.wait_for("snapshot_follows_the_zone", problems, SNAPSHOT_DELAY_S)


# Damage


def _lose_page(run: Run, dice: Dice, owner_id: str) -> None:
    main = run.main
    page = dice.pick("page", read_snapshots(run.cluster, main).pages_of(owner_id))
    run.note(f"  lose the page of {owner_id} with {sorted({each.key for each in page.entries})}")
    faults.lose_text(run.cluster, main.provider, main.domain, page.name)


def _await_repair(run: Run, cluster: Cluster, owner_id: str) -> None:
    def problems() -> Iterator[str]:
        if not read_snapshots(run.cluster, run.main).is_complete(owner_id):
            yield f"a page of {owner_id} is still missing: {_tracking_status(run, cluster)}"

    _request_drift_check(run, cluster)
    run.wait_for("snapshot_follows_the_zone", problems, 2 * SNAPSHOT_DELAY_S)


def _disown_unlisted_orphans(run: Run) -> None:
    """Tell the model that an orphan whose entries are lost is a foreign record."""
    tenancy = run.main.tenancy
    listed = {each.key for each in read_snapshots(run.cluster, run.main).entries_of(_owner_id(run))}
    for key in set(tenancy.orphans) - listed:
        tenancy.unmanaged[key] = replace(tenancy.unmanaged[key], tenant=None)


@step(in_use=6)
def lose_page(run: Run, dice: Dice) -> None:
    """Edits and deletions go on, and the owner of the page writes it again."""
    is_ours = dice.chance("ours", 0.5)
    cluster, owner_id = (run.cluster, _owner_id(run)) if is_ours else (_second_owner(run), SECOND_OWNER_ID)
    _await_snapshot(run)
    _lose_page(run, dice, owner_id)
    if dice.chance("changes", 0.8):
        _change_live_names(run, dice)
    _await_repair(run, cluster, owner_id)
    _disown_unlisted_orphans(run)
    _await_snapshot(run)
    run.check()


@step(in_use=4)
def start_twin(run: Run, dice: Dice) -> None:
    """A second cluster has our owner ID. Neither touches the records of the other, and one of them says so."""
    main, name = run.main, f"twin-{run.new_name()}"
    dice.pick("record", _live(run))
    run.note("  start a twin")
    _await_snapshot(run)
    with run_neighbor(run.cluster, TWIN) as twin:

        def problems() -> Iterator[str]:
            statuses = [_tracking_status(run, each) for each in (run.cluster, twin)]
            if all(each.get("problem", {}).get("reason") != "DuplicateOwner" for each in statuses):
                yield f"the Zones report {statuses}"

        _install(run, twin, _owner_id(run))
        if dice.chance("at once", 0.5):
            run.create(main, SHOP, (f"racing-{run.new_name()}", "A"), _FOREIGN)
        _publish_elsewhere(run, twin, name, _FOREIGN)
        run.check()
        _request_drift_check(run, run.cluster)
        run.wait_for("twin_is_reported", problems)
        if _live(run):
            _edit(run, dice, dice.pick("edited", _live(run)))
        main.tenancy.unmanaged[name, "A"] = replace(main.tenancy.unmanaged[name, "A"], tenant=OWNER)
        run.check()
        _await_snapshot(run)
    _outlast_twin(run)


def _outlast_twin(run: Run) -> None:
    """Wait until the stopped twin is forgotten, and deletions remove records again. An hour would take too long."""

    def problems() -> Iterator[str]:
        if _tracking_status(run, run.cluster).get("problem", {}).get("reason") == "DuplicateOwner":
            yield "the Zone still reports a twin that has stopped"

    _request_drift_check(run, run.cluster)
    run.check()
    with patch.object(SnapshotMemory, "has_duplicate_owner", _forget_twin):
        _request_drift_check(run, run.cluster)
        run.wait_for("twin_is_reported", problems)


def _forget_twin(memory: SnapshotMemory, _now: float) -> bool:
    memory.duplicate_seen_at = None
    return False


@step(in_use=1.5)
def change_owner_id(run: Run, _dice: Dice) -> None:
    """The new ID takes over the published records. The orphans stay with the old one, which is now another owner."""
    _await_snapshot(run)
    run.main.owner_id = f"blue-{run.new_name()}"
    run.set_class(run.main, parameters=manifests.tracking(run.main.owner_id))
    _disown_unlisted_orphans(run)
    run.check()
    _await_snapshot(run)


@step(in_use=8)
def remove_orphans(run: Run, dice: Dice) -> None:
    """The confirmation removes exactly the orphans."""
    main, tenancy = run.main, run.main.tenancy
    names = {name for name, _ in tenancy.orphans}
    waiting = [each for each in tenancy.claims if each.published is None and each.name in names]
    require(names and all(each.writer == "manifest" for each in waiting), dice)
    for claim in waiting:  # The order in which they would get the names is not defined.
        run.delete(main, claim)
    _request_drift_check(run, run.cluster)
    run.check()
    _await_orphans(run)
    for key in tenancy.orphans:
        del tenancy.unmanaged[key]
    run.command("zone", "confirm", main.domain, "-n", OWNER, "--remove-orphans", "--yes")
    run.check()
    _await_orphans(run)
    _await_snapshot(run)


# Lost clusters


def _orphan_all_records(run: Run) -> None:
    tenancy = run.main.tenancy
    for claim in tenancy.published:
        tenancy.unmanaged[claim.key] = Unmanaged(run.main.content[claim.key], claim.author)
    tenancy.claims = []
    run.model.sources = {}


@step(in_use=7)
def rebuild(run: Run, dice: Dice) -> None:
    """A new cluster gets the manifests. Some have changed, some are missing, and a squatter can come first."""
    main, tenancy = run.main, run.main.tenancy
    run.note("  rebuild the cluster")
    _await_snapshot(run)
    published = [each for each in records.editable(run) if each.published]
    held_names = {(each.author, each.name) for each in tenancy.published}
    old_sources = {name: each for name, each in run.model.sources.items() if (each.author, each.name) in held_names}
    _orphan_all_records(run)
    run.cluster.replace_state()
    _install(run, run.cluster, _owner_id(run))
    if dice.chance("squatter", 0.6):
        _squat(run, dice.about("squatter"))
    run.check(allows_gaps=True)
    # A tenant cannot join a hostname of the Zone's namespace, so the tenants come first.
    for claim in (each for each in published if each.author != OWNER):
        _bring_back(run, dice.about(claim), claim, published)
    for name, source in old_sources.items():
        if dice.chance(f"{name} returns", 0.8):
            target = sources.draw_target(dice.about(name)) if dice.chance(f"{name} moves", 0.6) else source.target
            sources.apply_source(run, name, replace(source, target=target))
            run.check(allows_gaps=main.provider == "webhook")
    run.check(allows_gaps=main.provider == "webhook")
    for claim in (each for each in published if each.author == OWNER):
        _bring_back(run, dice.about(claim), claim, published)
    run.check(allows_gaps=main.provider == "webhook")
    _await_orphans(run)


def _squat(run: Run, dice: Dice) -> None:
    main = run.main
    orphans = [each for each in main.tenancy.orphans if each[1] in HOST_TYPES and each[0] in run.installation.names]
    if not orphans:
        return
    name, rdtype = key = dice.pick("orphan", orphans)
    wish = dice.pick_weighted("wish", {"same values": 1, "other values": 2, "other type": 1})
    if wish == "other type":
        rdtype = dice.pick("type", set(HOST_TYPES) - {rdtype})
    spec = records.draw_spec(dice, rdtype)
    if wish == "same values":
        spec = Spec(main.content[key].values, max(TTL, main.content[key].ttl_s))
    run.create(main, dice.pick("author", set(TENANTS) - {main.tenancy.unmanaged[key].tenant}), (name, rdtype), spec)


def _bring_back(run: Run, dice: Dice, old: Claim, all_old: list[Claim]) -> None:
    fates = {"unchanged": 3.0, "other values": 3.0, "missing": 2.0}
    if old.type in HOST_TYPES and sum(each.name == old.name for each in all_old) == 1:
        fates["other type"] = 2.0
    fate = dice.pick_weighted("fate", fates)
    key, spec = old.key, old.spec
    if fate == "other values":
        spec = replace(spec, values=records.draw_spec(dice, old.type).values)
    elif fate == "other type":
        key = _other_type(old)
        spec = records.draw_spec(dice, key[1])
    if fate != "missing":
        run.create(run.main, old.author, key, spec)


def _other_type(claim: Claim) -> Key:
    return claim.name, "A" if claim.type == "CNAME" else "CNAME"


@step(in_use=6)
def restore_older_state(run: Run, dice: Dice) -> None:
    """The cluster forgets its last changes. They are undone, except that the records which they created stay."""
    main, tenancy = run.main, run.main.tenancy
    run.note("  back up the cluster's state")
    copy = run.cluster.copy_state(run.new_name())
    claims, old_sources = deepcopy((tenancy.claims, run.model.sources))
    _change_live_names(run, dice)
    names = [each.name for each in tenancy.claims] + [name for name, _ in tenancy.unmanaged]
    alone = [each for each in _live(run) if each.type in HOST_TYPES and names.count(each.name) == 1]
    if alone and dice.chance("type change", 0.6):
        old = dice.pick("replaced", alone)
        key = _other_type(old)
        run.create(main, old.author, key, records.draw_spec(dice, key[1]))
        run.delete(main, old)
    if dice.chance("new record", 0.7):
        run.create(main, SHOP, (f"late-{run.new_name()}", "A"), _FOREIGN)
    run.check(allows_gaps=True)
    _await_snapshot(run)

    run.note("  restore it")
    _orphan_all_records(run)
    tenancy.claims, run.model.sources = claims, old_sources
    for claim in tenancy.published:
        for key in tenancy.unmanaged_in_the_way(claim.key):
            del tenancy.unmanaged[key]
    run.cluster.replace_state(copy)
    run.check(allows_gaps=main.provider == "webhook", within_s=providers.RESYNC_S)
    _await_orphans(run)
