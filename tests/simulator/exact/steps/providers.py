"""The provider has a will of its own, and other people write to it too."""

from dataclasses import replace
from functools import partial
from typing import Final

import pytest

from tests.conformance.drivers import CloudDriver
from tests.simulator.backends import Rfc2136Backend, Route53Backend, WebhookBackend
from tests.simulator.exact import manifests
from tests.simulator.exact.content import RRset
from tests.simulator.exact.model import HOSTED
from tests.simulator.exact.run import RECOVERY_S, Run, require, step
from tests.simulator.exact.snapshots import SNAPSHOT_DELAY_S
from tests.simulator.exact.steps import records
from tests.simulator.exact.tenancy import OWNER, Claim, Spec
from tests.simulator.generated.dice import Dice
from tests.simulator.neighbor import run_neighbor
from tests.simulator.site import TTL, Site, create_namespaces, wait_until_programmed

REJECTED: Final = "192.0.2.66"
"""The provider refuses every request that would publish this address."""
RESYNC_S: Final = 700.0
"""It exceeds the time between two checks for drift, at every provider."""
_OURS: Final = Spec(frozenset({"192.0.2.10"}), TTL)
_THEIRS: Final = Spec(frozenset({"192.0.2.20", "192.0.2.21"}), TTL)


def prepare(run: Run, dice: Dice) -> None:
    backend = run.cluster.backends[run.main.provider]
    backend.prepare_zone(run.main.domain)
    if isinstance(backend, Route53Backend) and dice.chance("small pages", 0.5):
        backend.limit_pages(8)
    run.monitors.watch(Site.of(manifests.view_of(run.cluster, run.main)))


def watch_writes(run: Run) -> None:
    patch = run.cleanup.enter_context(pytest.MonkeyPatch.context())
    run.cluster.backends[run.main.provider].intercept_batches(patch, REJECTED, run.on_provider_write)


def write_once(run: Run) -> None:
    """Use up a fault that still waits for the next write."""
    claim = run.create(run.main, OWNER, ("temporary", "A"), _OURS)
    run.check()
    run.delete(run.main, claim)


def _require_provider(run: Run, dice: Dice) -> None:
    # A minimum TTL would keep a RecordSet from matching the records that these steps put at the provider.
    require(run.main.provider != HOSTED and not run.main.tenancy.minimum_ttl_s, dice)


def _set_foreign(run: Run, name: str, spec: Spec | None) -> None:
    run.note(f"  set {name} to {spec} at the provider")
    run.ask_for(run.main, name, "A")
    addresses = sorted(spec.values) if spec else []
    run.cluster.backends[run.main.provider].set_addresses(run.main.domain, run.main.absolute(name), *addresses)
    _expect(run, name, spec)
    run.check()


def _expect(run: Run, name: str, spec: Spec | None) -> None:
    """Tell the model what the provider has at a name whatever we declare, or with None that the RecordSets decide."""
    run.main.at_provider.pop((name, "A"), None)
    if spec is not None:
        run.main.at_provider[name, "A"] = RRset(spec.ttl_s, spec.values)


@step(4)
def meet_foreign_record(run: Run, dice: Dice) -> None:
    """A record of someone else survives our RecordSet and its deletion, unless that adopts it."""
    _require_provider(run, dice)
    main, key = run.main, ("legacy", "A")
    if dice.chance("ours before", 0.4):
        claim = run.create(main, OWNER, key, _THEIRS)
        run.check()
        run.delete(main, claim)
        run.check()
    _set_foreign(run, "legacy", _THEIRS)
    wish = dice.pick("wish", ("same", "other", "subset", "CNAME", "adoption"))
    if wish == "adoption":
        adoption = run.cluster.backends[main.provider].record_adoption(main.domain, main.absolute("legacy"))
        _expect(run, "legacy", None)
        claim = run.create(main, OWNER, key, _THEIRS, adoption=adoption)
    elif wish == "CNAME":
        main.at_provider["legacy", "CNAME"] = None
        claim = run.create(main, OWNER, ("legacy", "CNAME"), Spec(frozenset({"www.example.net."}), TTL))
    else:
        subset = Spec(frozenset({min(_THEIRS.values)}), TTL)
        claim = run.create(main, OWNER, key, {"same": _THEIRS, "other": _OURS, "subset": subset}[wish])
    run.check()
    run.delete(main, claim)
    run.check()
    main.at_provider.pop(("legacy", "CNAME"), None)
    if wish != "adoption":
        _set_foreign(run, "legacy", None)


@step(2)
def lose_race(run: Run, dice: Dice) -> None:
    """Someone creates the record set between our listing and our write. Only a conditional write can notice that."""
    _require_provider(run, dice)
    main, backend = run.main, run.cluster.backends[run.main.provider]
    require(isinstance(backend, Rfc2136Backend | Route53Backend) and "ownership" not in run.installation.options, dice)
    assert isinstance(backend, Rfc2136Backend | Route53Backend)
    backend.before_write = partial(backend.set_addresses, main.domain, main.absolute("contested"), *_THEIRS.values)
    _expect(run, "contested", _THEIRS)
    claim = run.create(main, OWNER, ("contested", "A"), _OURS)
    run.check()
    run.delete(main, claim)
    run.check()
    _set_foreign(run, "contested", None)


@step(2)
def omit_from_listing(run: Run, dice: Dice) -> None:
    """A webhook leaves a record set out of its listings for a while, which must not pass for its deletion."""
    backend = run.cluster.backends.get(run.main.provider)
    require(isinstance(backend, WebhookBackend), dice)
    assert isinstance(backend, WebhookBackend)
    claim = run.create(run.main, OWNER, ("unlisted", "A"), _OURS)
    run.check()
    backend.hidden = lambda name: name.startswith("unlisted.")
    run.delete(run.main, claim)
    run.world.sleep(10.0)
    backend.hidden = None
    run.check()


@step(0.4)
def drift(run: Run, dice: Dice) -> None:
    """Someone changes the values or the TTL of our records, or deletes them."""
    _require_provider(run, dice)
    main = run.main
    claim = run.create(main, OWNER, ("drifting", "A"), replace(_THEIRS, ttl_s=2 * TTL))
    run.check()
    # `set_addresses` also resets the TTL.
    changes = {"TTL": sorted(_THEIRS.values), "value": ["192.0.2.20", "192.0.2.99"], "one": ["192.0.2.20"], "all": []}
    what = dice.pick("what", changes)
    run.note(f"  change it at the provider: {what}")
    run.cluster.backends[main.provider].set_addresses(main.domain, main.absolute(claim.name), *changes[what])
    run.check(allows_gaps=True, within_s=RESYNC_S)
    run.delete(main, claim)
    run.check()


@step(2.5, in_use=0.5)
def be_rejected(run: Run, dice: Dice) -> None:
    """The old records stay when the provider rejects the new ones, and other changes go on."""
    _require_provider(run, dice)
    main, name = run.main, "rejected"
    # The documentation does not say which of the two RecordSets a view includes meanwhile.
    can_replace = main.tenancy.replaces_in_one_step and run.model.view is None
    is_replacement = can_replace and dice.chance("replacement", 0.7)
    old_key = (name, dice.pick("type", ("A", "CNAME")) if is_replacement else "A")
    old_spec = _OURS if old_key[1] == "A" else Spec(frozenset({"www.example.net."}), TTL)
    claim = run.create(main, OWNER, old_key, old_spec)
    run.check()
    main.at_provider = {(name, "A"): None} | {old_key: RRset(TTL, old_spec.values)}
    rejected = Spec(frozenset({REJECTED}), TTL)
    if is_replacement:
        old, claim = claim, run.create(main, OWNER, (name, "A"), rejected)
        run.world.sleep(2.0)
        run.delete(main, old)
    else:
        run.write(main, claim, rejected)
    bystander = run.create(main, OWNER, ("bystander", "A"), _OURS)
    run.check(allows_gaps=main.provider == "webhook", within_s=RECOVERY_S)
    main.at_provider = {}
    if dice.chance("correct", 0.5):
        run.write(main, claim, _THEIRS)
        run.check(within_s=RECOVERY_S)
    run.delete(main, claim)
    run.delete(main, bystander)
    run.check(within_s=RECOVERY_S)


@step(1.5)
def retain_record(run: Run, dice: Dice) -> None:
    _require_provider(run, dice)
    main = run.main
    is_cloud = isinstance(run.cluster.backends[main.provider], CloudDriver)
    claim = run.create(main, OWNER, (f"kept-{run.new_name()}", "A"), _THEIRS)
    policies = ["recordDeletionPolicy", "zoneDeletionPolicy"] if is_cloud else ["recordDeletionPolicy"]
    run.set_class(main, parameters=dict.fromkeys(policies, "Retain"))
    run.check()
    run.write(main, claim, _OURS)
    run.check()
    if dice.chance("try to disable", 0.5):
        run.write(main, claim, replace(_OURS, is_disabled=True))
        run.cluster.world.sleep(SNAPSHOT_DELAY_S)
        run.write(main, claim, _OURS)
        run.check()
    _expect(run, claim.name, _OURS)
    run.delete(main, claim)
    run.check()
    run.set_class(main, parameters=dict.fromkeys(policies, "Delete"))
    run.check()
    _set_foreign(run, claim.name, None)


@step(1.5)
def outage(run: Run, dice: Dice) -> None:
    """What is declared during an outage takes effect after it."""
    _require_provider(run, dice)
    claim = dice.pick("record", records.editable(run))
    with run.disturbed("outage"), run.cluster.backends[run.main.provider].outage():
        if dice.chance("delete", 0.5) and not records.allows_gaps(run, claim):
            run.delete(run.main, claim)
        else:
            run.write(run.main, claim, replace(claim.spec, values=records.draw_spec(dice, claim.type).values))
        run.world.sleep(dice.pick("duration", (3.0, 40.0)))


@step(2)
def share_zone(run: Run, dice: Dice) -> None:
    """Another installation owns a name. We can adopt its records, but neither change nor delete them."""
    _require_provider(run, dice)
    require("ownership" in run.installation.options, dice)
    main, backend = run.main, run.cluster.backends[run.main.provider]
    theirs = Claim(OWNER, "shared", "A", _THEIRS, object_name="shared")
    with run_neighbor(run.cluster) as neighbor:
        run.note("  another installation publishes shared")
        create_namespaces(neighbor)
        view = manifests.view_of(neighbor, main)
        zone_class, record_set = view.zone_class(), manifests.record_set(neighbor, main, theirs)
        zone_class["spec"]["parameters"] |= manifests.tracking(dice.pick("ID", ("a", "z")))
        adoption = {"adoption": backend.zone_adoption(main.domain)} if isinstance(backend, CloudDriver) else {}
        neighbor.apply(zone_class, view.zone(**adoption), record_set)
        wait_until_programmed(neighbor, record_set)
        is_same = dice.chance("same", 0.6)
        is_shared = is_same and dice.chance("adoption", 0.7)
        more = {"adoption": backend.record_adoption(main.domain, main.absolute(theirs.name))} if is_shared else {}
        _expect(run, theirs.name, None if is_shared else _THEIRS)
        ours = run.create(main, OWNER, theirs.key, _THEIRS if is_same else _OURS, **more)
        run.check()
        _expect(run, theirs.name, _THEIRS)
        if is_same and dice.chance("edit", 0.5):
            run.write(main, ours, _OURS, **more)
            run.check()
        run.delete(main, ours)
        run.check()
        _expect(run, theirs.name, None)
        neighbor.delete(record_set)
        run.check()
        run.world.poll_until(lambda: neighbor.get(record_set) is None, "the other installation to finish")
        run.world.sleep(SNAPSHOT_DELAY_S)  # Otherwise, its entries would stay until someone retires its ID.
