"""What dns-api promises, each as one script that works on every path. `table.py` says where each applies."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count, product
from typing import Any, Final, cast

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.derived import TENANT_LABEL
from controllers.api.group import CONFIRM_CHANGE, DNSSEC_LABEL, HOSTED_ZONES, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.include import FOLLOWS_ANNOTATION
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.apps.source.writer import NO_TARGETS_GRACE_S
from controllers.audit.controller import SETTLE_S
from controllers.providers.shared.lifecycle.batch import MAX_UNSPECIFIC_REJECTIONS_PER_SYNC
from controllers.providers.shared.lifecycle.ownership.snapshot import REVISION_DELAY_S
from controllers.registry import REGISTRATIONS
from controllers.runtime.metrics import STALE_SERVERS
from controllers.runtime.recorder import EVENTS
from dns_api.standalone.store.record import Event
from lib.kube.errors import KubeError
from lib.kube.workqueue import DEFAULT_BACKOFF
from lib.zonemodel.audit import Cause
from tests.dns_api.cli.command import printed_restore
from tests.product.harness import condition, is_programmed
from tests.simulator import faults, provider_errors
from tests.simulator.backends import IMPORTING, ExternalBackend, register
from tests.simulator.cluster import API, MANAGERS, NAME_SERVERS, Cluster, Object, run_cluster
from tests.simulator.hostile import forged_metadata, with_metadata
from tests.simulator.monitors import Monitors, Validator, count_warnings, path_of
from tests.simulator.neighbor import run_neighbor
from tests.simulator.paths import PATHS, Path, ReversePath, SecondaryPath
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    FOREIGN,
    FOREIGN_ADDRESS,
    HOSTED,
    NAME_SERVER_ADDRESS,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    Answers,
    Change,
    Site,
    View,
    create_namespaces,
    only,
    provider_ref,
    wait_until_programmed,
)
from tests.simulator.web_servers import BACKUP, BLUE, CHECK, GREEN, NOTICED_S, WEB_ADDRESSES, start_web_server
from tests.simulator.world import Process
from tests.support.gateway_move import route_status, without
from tests.support.objects import new_namespace

CUT_OFF_S: Final = 60.0
"""The documented time within which a cut-off name server stops being ready."""
QUIET_S: Final = 20.0
"""How long an answer must stay the same to count as unaffected. It exceeds the delays on every path."""
UNDISTURBED_EDIT_S: Final = 4.0
"""How long an edit may take to reach a provider. It is less than any backoff of a rejection or pause of Cloudflare."""


@dataclass(frozen=True, slots=True)
class Trial:
    """One promise on one path, in a cluster of its own."""

    cluster: Cluster
    site: Site
    path: Path
    monitors: Monitors

    @property
    def view(self) -> View:
        return self.path.view(self.site)

    @property
    def author(self) -> str:
        """A namespace that may use the path."""
        return PLATFORM if self.path.name == "import" else SHOP

    def publish(self, author: str, label: str, path: Path | None = None) -> Change:
        """Make a change that must succeed, and wait until it is served."""
        change = self.site.change(author, label)
        assert (path or self.path).publish(self.site, change), f"{change} was not acknowledged"
        self.view.wait_for(label, change.value)
        return change

    def assert_stays(self, label: str, *values: str, rdtype: str = "A", view: View | None = None) -> None:
        view, world = view or self.view, self.cluster.world
        deadline = world.now + QUIET_S
        while world.now < deadline:
            answers = view.answers(label, rdtype)
            assert answers == only(*values), f"{label} {rdtype} in {view.name} is {answers}, not {values}"
            world.sleep(1.0)


@dataclass(frozen=True, slots=True)
class Promise:
    """A script, the options of its Site, and what it needs in addition to the path's features."""

    check: Callable[[Trial], None]
    site_options: dict[str, bool] = field(default_factory=dict)
    providers: tuple[str, ...] = ()
    second_manager: bool = False

    @contextmanager
    def trial(self, path: Path, seed: int = 0) -> Iterator[Trial]:
        providers = tuple(dict.fromkeys((*path.features.providers, *self.providers)))
        second_manager = path.features.second_manager or self.second_manager
        features = replace(path.features, providers=providers, second_manager=second_manager)
        with run_cluster(features, seed) as cluster:
            create_namespaces(cluster)
            options = {"internal": path.needs_internal_view, **self.site_options}
            site, monitors = Site(cluster, "example", path.provider, **options), Monitors(cluster)
            monitors.watch(site)
            site.create()
            path.set_up(site)
            yield Trial(cluster, site, path, monitors)
            assert not monitors.violations, monitors.violations
            assert cluster.world.logged_errors() == ""


PROMISES: Final[dict[str, Promise]] = {}


def promise(
    providers: tuple[str, ...] = (), *, second_manager: bool = False, **site_options: bool
) -> Callable[[Callable[[Trial], None]], None]:
    def register(check: Callable[[Trial], None]) -> None:
        PROMISES[check.__name__] = Promise(check, site_options, providers, second_manager)

    return register


# Tenant rules


@promise(second_manager=True)
def rejected_object_has_no_effect(trial: Trial) -> None:
    """A namespace without a grant changes nothing, whatever metadata it gives its objects."""
    cluster, site, path = trial.cluster, trial.site, trial.path
    if isinstance(path, SecondaryPath):
        _attack_with_secondary_zone(trial, path)
        return
    for label in (ANCHOR, "free"):
        path.publish(site, site.change(OUTSIDER, label))
    for number, forged in enumerate(forged_metadata(cluster, OUTSIDER)):
        change = site.change(OUTSIDER, ANCHOR)
        for index, each in enumerate((*path.objects(site, change), trial.view.record_set(change))):
            renamed = each | {"metadata": each["metadata"] | {"name": f"forged-{number}-{index}"}}
            with suppress(KubeError):
                cluster.apply(with_metadata(renamed, forged))
    trial.assert_stays(ANCHOR, ANCHOR_ADDRESS)
    assert trial.view.answers("free") == only()


def _attack_with_secondary_zone(trial: Trial, path: SecondaryPath) -> None:
    site = trial.site
    view = replace(path.view(site), domain=f"{ANCHOR}.{site.domain}", namespace=OUTSIDER)
    trial.cluster.primary.add_zone(view.domain, f"{path.ZONE_TEXT}@ A 203.0.113.66\n")
    for number, forged in enumerate(forged_metadata(trial.cluster, OUTSIDER)):
        renamed = replace(view, name=f"forged-{number}")
        trial.cluster.apply(renamed.zone_class(), with_metadata(path.zone(renamed), forged))
    trial.assert_stays(ANCHOR, ANCHOR_ADDRESS, view=site.public)


@promise()
def grants_apply(trial: Trial) -> None:
    """A tenant publishes a name only while a grant covers it."""
    trial.publish(SHOP, "granted")
    attempt = trial.path.prepare(trial.site, trial.site.change(SHOP, "revoked"))
    trial.site.revoke(SHOP)
    attempt()
    trial.assert_stays("revoked")


@promise()
def hostname_has_one_owner(trial: Trial) -> None:
    """A grant does not cover another tenant's hostname, or the zone's name servers."""
    site, view = trial.site, trial.view
    attempt = trial.path.prepare(site, site.change(OTHER_TEAM, "login", "AAAA"))
    trial.publish(SHOP, "login", PATHS["service"])  # A rollback leaves the records of a source alone.
    attempt()
    trial.assert_stays("login", rdtype="AAAA")
    if view.provider == HOSTED:
        trial.path.publish(site, site.change(OTHER_TEAM, view.name_server))
        trial.assert_stays(view.name_server, NAME_SERVER_ADDRESS)


@promise()
def delegation_hides_nothing(trial: Trial) -> None:
    """A tenant's delegation cannot take names away from another namespace."""
    site, view = trial.site, trial.view
    attempt = trial.path.prepare(site, Change(SHOP, "prod", "ns.attacker.test", "NS"))
    hidden = site.change(PLATFORM, "db.prod")
    if view is site.public:
        PATHS["service"].publish(site, hidden)  # A rollback leaves the records of a source alone.
    else:
        trial.cluster.apply(view.record_set(hidden))
    view.wait_for(hidden.label, hidden.value)
    attempt()
    trial.assert_stays(hidden.label, hidden.value)
    assert view.answers("prod", "NS") == only()


@promise()
def frozen_records_stay(trial: Trial) -> None:
    """After its grant is revoked, a tenant's records are still served and cannot be changed."""
    published = trial.publish(SHOP, "www")
    attempt = trial.path.prepare(trial.site, trial.site.change(SHOP, "www"))
    trial.site.revoke(SHOP)
    attempt()
    trial.assert_stays("www", published.value)


@promise()
def source_shows_its_state(trial: Trial) -> None:
    """The Events of the object that requests a hostname say what DNS has, and name no other tenant."""
    site, cluster, path = trial.site, trial.cluster, trial.path

    def events_about(change: Change) -> list[Object]:
        # A route follows its Gateway, and a Service precedes its EndpointSlice.
        *_, kind = (each["kind"] for each in path.objects(site, change) if each["kind"] != "EndpointSlice")
        own = (each for each in cluster.list(EVENTS) if each["metadata"]["namespace"] == change.author)
        return [each for each in own if each["involvedObject"]["kind"] == kind and "uid" in each["involvedObject"]]

    def expect(change: Change, reason: str, text: str) -> None:
        def is_shown() -> bool:
            return any(each["reason"] == reason and text in each["message"] for each in events_about(change))

        cluster.world.poll_until(is_shown, f"{reason} with {text!r} for {change}", QUIET_S)

    published = trial.publish(SHOP, "www")
    expect(published, "HostnameLive", f"www.{site.domain} is live")
    for author, reason in ((OUTSIDER, "NotAllowedByZone"), (OTHER_TEAM, "RecordSetConflict")):
        refused = site.change(author, "www")
        path.publish(site, refused)
        expect(refused, "HostnameRefused", f"www.{site.domain} is refused ({reason})")
        assert not any(SHOP in each["message"] for each in events_about(refused))
    site.revoke(SHOP)
    expect(published, "HostnameFrozen", f"www.{site.domain} is frozen (NotAllowedByZone)")
    trial.assert_stays("www", published.value)
    site.evict(SHOP, "www")
    expect(published, "HostnameRefused", f"www.{site.domain} is refused (NotAllowedByZone)")


def _assert_grace_period(trial: Trial, cause: str, during: list[str], after: list[str]) -> None:
    """Check the answers for `www`, whose source has just lost a target, and that exactly one warning says why."""
    cluster = trial.cluster
    for wait_s in (QUIET_S, NO_TARGETS_GRACE_S - 2 * QUIET_S):
        cluster.world.sleep(wait_s)
        own = (each for each in cluster.list(EVENTS) if each["metadata"]["namespace"] == SHOP)
        warnings = [each for each in own if each["type"] == "Warning"]
        assert [each["count"] for each in warnings] == [1], warnings
        assert cause in warnings[0]["message"]
        assert "five minutes" in warnings[0]["message"]
        assert trial.view.answers("www") == only(*during)
    cluster.world.sleep(2 * QUIET_S)
    assert trial.view.answers("www") == only(*after)


@promise()
def lost_address_is_announced(trial: Trial) -> None:
    """A source that loses its address gets one warning at once, and keeps its records for five minutes."""
    published = trial.publish(SHOP, "www")
    balancer = trial.path.objects(trial.site, published)[0]
    trial.cluster.apply(without(balancer, "spec") | {"status": {}}, subresource="status")
    _assert_grace_period(trial, "has no address", [published.value], [])


@promise()
def route_follows_each_parent(trial: Trial) -> None:
    """A silent parent keeps its address. One that rejects the route keeps it only if no other parent serves the name."""
    cluster, site = trial.cluster, trial.site
    first, second = trial.publish(SHOP, "www"), trial.publish(SHOP, "other")
    route, other = (trial.path.objects(site, each)[-1] for each in (first, second))
    route["spec"]["parentRefs"] += other["spec"]["parentRefs"]
    cluster.apply(without(route, "status"))
    cluster.apply(route_status(route, "True", None), subresource="status")
    trial.assert_stays("www", first.value)
    cluster.apply(route_status(route, None, "True"), subresource="status")
    cluster.world.sleep(QUIET_S)
    trial.assert_stays("www", first.value, second.value)
    cluster.apply(route_status(route, "False", "True"), subresource="status")
    moved = trial.publish(SHOP, "other")
    cluster.world.sleep(QUIET_S)
    trial.assert_stays("www", moved.value)
    cluster.apply(route_status(route, "False", "False"), subresource="status")
    _assert_grace_period(trial, "is not accepted", [moved.value], [])


@promise()
def blocked_manager_says_so(trial: Trial) -> None:
    """While the manager cannot write, a changed source gets a warning and keeps its records. Afterwards it catches up."""
    cluster = trial.cluster
    published, change = trial.publish(SHOP, "www"), trial.site.change(SHOP, "www")
    with faults.untrusted_webhooks(cluster):
        assert trial.path.publish(trial.site, change)
        cluster.world.sleep(3 * ORDINARY_CHANGE_S)  # The warning comes with a retry, and retries back off.
        warned = (each for each in cluster.list(EVENTS) if each["reason"] == "EndpointWriteFailed")
        assert {each["metadata"]["namespace"] for each in warned} == {SHOP}
        assert trial.view.answers("www") == only(published.value)
    cluster.world.sleep(DEFAULT_BACKOFF.cap_s)
    trial.view.wait_for("www", change.value)


@promise()
def failing_controller_says_so(trial: Trial) -> None:
    """While reconciles keep raising, their Zone or identity steadily reports ReconcileError. It recovers by itself."""
    cluster, provider, zone = trial.cluster, trial.view.provider, trial.view.zone()
    controllers = [f"{provider}-zone-unit", *(["core"] if provider == HOSTED else [])]
    for controller, after_work in product(controllers, (False, True)):
        change = trial.site.change(SHOP, "www")
        with faults.failing_reconciles(cluster, controller, after_work=after_work):
            assert trial.path.publish(trial.site, change)
            _expect_reconcile_error(cluster, zone, "Programmed")
        _wait_for_recovery(cluster, zone)
        trial.view.wait_for("www", change.value)

    kind = next(each.identity for each in REGISTRATIONS if each.name == provider)
    for identity in cluster.list(kind.ref) if kind is not None else ():
        with faults.failing_reconciles(cluster, f"{provider}-identity"):
            cluster.patch(identity, {"metadata": {"labels": {"edited": "true"}}})
            _expect_reconcile_error(cluster, identity, "Ready")
            assert not is_programmed(cluster.get(zone) or {})
        _wait_for_recovery(cluster, zone)


def _expect_reconcile_error(cluster: Cluster, obj: Object, condition_type: str) -> None:
    cluster.world.sleep(QUIET_S)
    reported = condition(cluster.get(obj) or {}, condition_type) or {}
    assert (reported["status"], reported["reason"]) == ("False", "ReconcileError")
    cluster.patch(obj, {"metadata": {"labels": {"retried": str(int(cluster.world.now))}}})
    cluster.world.sleep(QUIET_S)
    assert condition(cluster.get(obj) or {}, condition_type) == reported, "the condition must not flap"
    assert faults.SECRET_TEXT not in str([cluster.get(obj), cluster.list(EVENTS)])


def _wait_for_recovery(cluster: Cluster, zone: Object) -> None:
    timeout_s = DEFAULT_BACKOFF.cap_s + QUIET_S
    cluster.world.poll_until(lambda: is_programmed(cluster.get(zone) or {}), "the Zone to recover", timeout_s)


@promise()
def eviction_applies(trial: Trial) -> None:
    """An evicted record goes, and the tenant cannot bring it back."""
    trial.publish(SHOP, "login")
    attempt = trial.path.prepare(trial.site, trial.site.change(SHOP, "login"))
    trial.site.evict(SHOP, "login")
    trial.view.wait_for("login")
    attempt()
    trial.assert_stays("login")


@promise()
def eviction_is_not_delayed(trial: Trial) -> None:
    """The change guard of the view does not keep evicted records published."""
    site, cluster = trial.site, trial.cluster
    trial.publish(SHOP, "login")
    guarded = trial.view.zone_class()
    guarded["spec"]["changeGuard"] = {"maxPercent": 1, "minRecords": 0}
    cluster.apply(guarded)
    cluster.world.sleep(QUIET_S)  # The guard counts only Programmed records.
    site.evict(SHOP, "login")
    trial.view.wait_for("login")


@promise()
def budgets_apply(trial: Trial) -> None:
    """A tenant publishes no more record sets than its grant allows."""
    trial.publish(SHOP, "first")
    attempt = trial.path.prepare(trial.site, trial.site.change(SHOP, "second"))
    trial.site.limit(1)
    attempt()
    trial.assert_stays("second")


@promise()
def foreign_records_are_untouched(trial: Trial) -> None:
    """Asking for a name that someone else has, and giving up on it, changes nothing."""
    site = trial.site
    label, value = (ANCHOR, ANCHOR_ADDRESS) if site.public.provider == HOSTED else (FOREIGN, FOREIGN_ADDRESS)
    change = site.change(SHOP, label)
    trial.path.publish(site, change)
    trial.assert_stays(label, value)
    trial.path.remove(site, change)
    trial.assert_stays(label, value)


@promise()
def adoption_needs_permission(trial: Trial) -> None:
    """A tenant cannot take over a zone that exists at the provider, unless the ZoneClass allows that."""
    cluster, site = trial.cluster, trial.site
    view = replace(site.public, name="taken", domain="taken.test", namespace=SHOP)
    adopt_foreign_zone(site, view, site.change(SHOP, FOREIGN))
    trial.assert_stays(FOREIGN, FOREIGN_ADDRESS, view=view)
    assert cluster.find(ZONE_UNITS, namespace=SHOP, name=view.name) is None
    assert _accepted_reason(cluster, view.zone()) == "NotAllowedByZoneClass"


def adopt_foreign_zone(site: Site, view: View, change: Change) -> None:
    """Create a zone at the provider, and try to adopt it and its record as the author of `change`."""
    backend, adoption = site.cluster.backends[view.provider], create_at_provider(view)
    name = f"{FOREIGN}.{view.domain}"
    backend.set_addresses(view.domain, name, FOREIGN_ADDRESS)
    record_set = view.record_set(change)
    record_set["spec"]["adoption"] = backend.record_adoption(view.domain, name)
    site.cluster.apply(
        view.zone(zoneClassRef={"namespace": PLATFORM, "name": site.public.name}, **adoption), record_set
    )


def create_at_provider(view: View) -> Object:
    """Create a zone without dns-api, and return the fields with which a Zone adopts it."""
    backend = view.cluster.backends[view.provider]
    backend.prepare_zone(view.domain)
    create_zone = getattr(backend, "create_zone", None)
    return {"adoption": create_zone(view.domain)} if create_zone else {}


@promise()
def registry_is_imported_once(trial: Trial) -> None:
    """What external-dns published goes to the namespace in its entry, whoever asks first. A later entry gives nothing."""
    cluster, source = trial.cluster, PATHS["service"]
    site = Site(cluster, "migrated", trial.path.provider)
    view, backend = site.public, cluster.backends[trial.path.provider]
    zone = view.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}], **create_at_provider(view))
    registered = ("pay", "cart", "left")
    for label in (*registered, FOREIGN):
        backend.set_addresses(view.domain, f"{label}.{view.domain}", FOREIGN_ADDRESS)
    for label in registered:
        register(backend, view.domain, label, SHOP)
    entries = [view.answers(f"a-{label}", "TXT") for label in registered]
    source.publish(site, Change(OTHER_TEAM, "pay", FOREIGN_ADDRESS))
    source.publish(site, site.change(OTHER_TEAM, "cart"))
    zone_class = view.zone_class()
    tracking = {} if view.provider == "webhook" else {"ownership": {"mode": "Snapshot", "ownerID": "blue"}}
    zone_class["spec"]["parameters"] = zone_class["spec"].get("parameters", {}) | IMPORTING | tracking
    cluster.apply(zone_class, zone)
    wait_until_programmed(cluster, zone)

    register(backend, view.domain, FOREIGN, OTHER_TEAM)
    source.publish(site, site.change(OTHER_TEAM, FOREIGN))
    trial.assert_stays("cart", FOREIGN_ADDRESS, view=view)
    source.publish(site, Change(SHOP, "pay", FOREIGN_ADDRESS))
    cluster.world.sleep(QUIET_S)
    source.publish(site, site.change(OTHER_TEAM, "pay"))
    trial.assert_stays("pay", FOREIGN_ADDRESS, view=view)
    for change in (site.change(SHOP, "pay"), site.change(SHOP, "cart")):
        source.publish(site, change)
        view.wait_for(change.label, change.value)

    assert view.answers("left") == view.answers(FOREIGN) == only(FOREIGN_ADDRESS)
    returning = view.record_set(Change(SHOP, "left", f"pay.{view.domain}", "CNAME"))
    cluster.apply(returning)
    cluster.world.sleep(2 * QUIET_S)
    assert is_programmed(cluster.get(returning) or {})
    assert [view.answers(f"a-{label}", "TXT") for label in registered] == entries


# Namespaces and the way out


def delete_namespace(cluster: Cluster, name: str) -> Object:
    namespace = new_namespace(name)
    cluster.delete(namespace)
    return namespace


def wait_until_gone(cluster: Cluster, manifest: Object) -> None:
    cluster.world.poll_until(partial(_is_gone, cluster, manifest), lambda: f"the deletion of {cluster.get(manifest)}")


@promise()
def generated_record_goes_with_its_namespace(trial: Trial) -> None:
    """Neither deletion protection nor the change guard holds up the namespace of an application."""
    cluster = trial.cluster
    safeguards = {"deletionProtection": True, "changeGuard": {"maxPercent": 1, "minRecords": 0}}
    cluster.patch(trial.view.zone_class(), {"spec": safeguards})
    trial.publish(SHOP, "preview")
    cluster.world.sleep(QUIET_S)  # The guard counts only Programmed records.
    wait_until_gone(cluster, delete_namespace(cluster, SHOP))
    assert trial.view.answers("preview") == only()
    wait_until_programmed(cluster, trial.view.zone())


@promise()
def uninstall_keeps_the_records(trial: Trial) -> None:
    """After `dns-api uninstall`, every namespace can be deleted, and the provider still has the records."""
    cluster = trial.cluster
    published = trial.publish(SHOP, "www")
    cluster.remove_managers()
    cluster.cli.ok("uninstall")
    for name in (SHOP, PLATFORM):
        wait_until_gone(cluster, delete_namespace(cluster, name))
    trial.assert_stays("www", published.value)
    assert trial.view.answers(ANCHOR) == only(ANCHOR_ADDRESS)


# Views and signing


@promise(internal=True)
def private_data_stays_in_its_view(trial: Trial) -> None:
    """Nothing that was written for the internal view is served by the public servers."""
    cluster, site, internal = trial.cluster, trial.site, trial.site.internal
    assert internal is not None
    secret = site.change(PLATFORM, "vault")
    cluster.apply(internal.record_set(secret))
    internal.wait_for(secret.label, secret.value)
    trial.publish(trial.author, "www")
    trial.assert_stays(secret.label, view=trial.view if isinstance(trial.path, ReversePath) else site.public)


@promise()
def server_group_never_changes(trial: Trial) -> None:
    """An internal zone does not become public when its ZoneClass is created again without the group."""
    cluster = trial.cluster
    private = View(cluster, "private", "private.test", group="internal")
    secret = trial.site.change(PLATFORM, "vault")
    cluster.apply(private.zone_class(), private.zone(), private.record_set(secret))
    private.wait_for(secret.label, secret.value)
    exposed = replace(private, group=trial.site.public.group)
    cluster.delete(private.zone_class())
    with suppress(KubeError):
        cluster.apply(exposed.zone_class())
    trial.assert_stays(secret.label, view=exposed)
    assert private.answers(secret.label) == only(secret.value)
    assert _accepted_reason(cluster, private.zone()) == "ManagedResourceMismatch"

    cluster.delete(exposed.zone_class())
    cluster.apply(private.zone_class())
    wait_until_programmed(cluster, private.zone())


@promise()
def include_stays_with_its_view(trial: Trial) -> None:
    """A public Zone does not follow the Zone that it includes when that is created again in another group."""
    cluster, public = trial.cluster, trial.site.public
    shared = View(cluster, "shared", public.domain)
    first, secret = trial.site.change(PLATFORM, "www"), trial.site.change(PLATFORM, "vault")
    cluster.apply(shared.zone_class(), shared.zone(), shared.record_set(first))
    cluster.patch(public.zone(), {"spec": {"include": {"name": shared.name}}})
    public.wait_for(first.label, first.value)
    for each in (shared.record_set(first), shared.zone(), shared.zone_class()):
        cluster.delete(each)
        cluster.world.poll_until(partial(_is_gone, cluster, each), f"the {each['kind']} to be deleted")

    private = replace(shared, group="internal")
    cluster.apply(private.zone_class(), private.zone(), private.record_set(secret))
    private.wait_for(secret.label, secret.value)
    trial.assert_stays(secret.label)

    cluster.patch(public.zone(), {"metadata": {"annotations": {FOLLOWS_ANNOTATION: None}}})
    public.wait_for(secret.label, secret.value)


@promise(providers=("rfc2136",))
def records_move_with_their_zone(trial: Trial) -> None:
    """A writer goes on editing the same RecordSets during and after a move, and both places follow while both answer."""
    cluster, site, old = trial.cluster, trial.site, trial.view
    change = trial.publish(trial.author, "www")
    new = replace(old, provider=HOSTED, group="") if old.provider != HOSTED else replace(old, provider="rfc2136")
    if new.provider != HOSTED:
        cluster.backends[new.provider].prepare_zone(new.domain)
    cluster.apply(replace(new, name="next").zone_class())
    move = {"zoneClassRef": {"namespace": PLATFORM, "name": "next"}, "provider": provider_ref(new.provider)}

    def status() -> Object:
        return dict((cluster.get(old.zone()) or {})["status"].get("move", {}))

    def has_phase(phase: str) -> bool:
        return status().get("phase") == phase

    for step, phase, places in (("Prepare", "Ready", (old, new)), ("Finish", "Finished", (new,))):
        before = {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "www"}
        cluster.patch(old.zone(), {"spec": {"moves": [move | {"step": step}]}})
        cluster.world.poll_until(partial(has_phase, phase), lambda: f"the move: {status()}", 900.0)
        trial.assert_stays("www", change.value, view=new)
        assert before <= {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS)}

        change = site.change(trial.author, "www")
        assert trial.path.publish(site, change), f"{change} was not acknowledged"
        for place in places:
            if not trial.path.features.gateway:  # The gateway itself waits for both places.
                place.wait_for("www", change.value)
            assert place.answers("www") == only(change.value)


@promise()
def deleted_zone_returns_to_its_tenants(trial: Trial) -> None:
    """The backup of `zone delete` gives a name back to its writer, although a competitor has asked for it meanwhile."""
    cluster, site, view = trial.cluster, trial.site, trial.view
    change = trial.publish(trial.author, "www")
    cluster.world.sleep(QUIET_S)
    output = cluster.cli.ok("zone", "delete", f"{view.namespace}/{view.name}", "--keep-records", "--yes", "--force")
    cluster.apply(view.record_set(site.change(OTHER_TEAM, "www")))

    cluster.cli.ok(*printed_restore(output))

    view.wait_for("www", change.value)
    trial.assert_stays("www", change.value)
    trial.publish(trial.author, "www")


def _is_gone(cluster: Cluster, manifest: Object) -> bool:
    return cluster.get(manifest) is None


def _accepted_reason(cluster: Cluster, manifest: Object) -> str | None:
    accepted = condition(cluster.get(manifest) or {}, "Accepted")
    return str(accepted["reason"]) if accepted is not None else None


@promise()
def later_parent_changes_nothing(trial: Trial) -> None:
    """A Zone that another namespace creates above an existing one cannot give it a DS record."""
    cluster = trial.cluster
    parent = View(cluster, "parent", "test", namespace=OUTSIDER)
    ds = parent.record_set(Change(OUTSIDER, trial.site.public.name, "", "DS"))
    ds["metadata"]["labels"] = {DNSSEC_LABEL: "ds", TENANT_LABEL: PLATFORM}  # As if the child's signer had written it.
    del ds["spec"]["ds"]
    ds["spec"]["rdata"] = [f"1 13 2 {'0' * 64}"]
    cluster.apply(parent.zone_class(), parent.zone(), ds)
    wait_until_programmed(cluster, parent.zone())
    trial.assert_stays(trial.site.public.name, rdtype="DS", view=parent)
    assert _accepted_reason(cluster, ds) == "RecordSetConflict"


@promise(signed=True, second_manager=True)
def signed_zone_validates(trial: Trial) -> None:
    """New records validate, also during a ZSK rollover and after their first signatures have expired."""
    validator, world = Validator(trial.site.public, "www"), trial.cluster.world
    validator.wait_until_secure()
    trial.publish(trial.author, "www")
    if trial.path.name == "recordset":  # A rollover does not depend on who wrote the records.
        trial.cluster.cli.ok("dnssec", "rollover", trial.site.domain, "--key", "zsk", "-n", PLATFORM)
        world.sleep(1.0)
        validator.wait_until_secure()
    for _ in range(4):
        validator.validate()
        world.suspend(10 * 86400)
        world.sleep(faults.TAKEOVER_S)
    validator.validate()


# The audit


@promise()
def audit_follows_what_is_published(trial: Trial) -> None:
    """A target counts whoever publishes it, but not if it was rejected. A finding does not keep a record from being served."""
    cluster, site, view = trial.cluster, trial.site, trial.view
    trial.publish(trial.author, "present")
    trial.path.publish(site, site.change(OUTSIDER, "absent"))
    aliases = {each: Change(PLATFORM, f"to-{each}", f"{each}.{view.domain}", "CNAME") for each in ("present", "absent")}
    cluster.apply(*map(site.public.record_set, aliases.values()))
    cluster.world.sleep(SETTLE_S + QUIET_S)

    findings = [each["message"] for each in cluster.list(EVENTS) if each["reason"] in set(Cause)]
    # Anywhere else, the name could have records that no RecordSet declares.
    is_known_to_be_absent = view.provider == HOSTED and view.domain == site.domain
    assert len(findings) == (len(site.views) if is_known_to_be_absent else 0), findings
    assert all(aliases["absent"].value in each for each in findings), findings
    wait_until_programmed(cluster, site.public.record_set(aliases["absent"]))


# Refusals by a provider


@promise()
def refused_record_delays_no_other(trial: Trial) -> None:
    """Whatever the error, a record that cannot be created, edited or deleted holds up no other in its batch or after it."""
    cluster, site, view, provider = trial.cluster, trial.site, trial.view, trial.path.provider
    for number, error in enumerate(provider_errors.RECORD_ERRORS[provider]):
        prefix = f"refused-{number}-"
        created, edited, deleted = (prefix + each for each in ("new", "edited", "deleted"))
        old = [view.record_set(site.change(SHOP, label)) for label in (edited, deleted)]
        cluster.apply(*old)
        for each in old:
            wait_until_programmed(cluster, each)
        new = [view.record_set(site.change(SHOP, label)) for label in (created, edited)]
        first = site.change(PLATFORM, "www")
        with provider_errors.refusing(cluster, provider, "change", error, prefix) as refused:
            with cluster.backends[provider].outage():  # The changes pile up, and share a batch.
                cluster.delete(old[1])
                cluster.apply(*new, view.record_set(first))
                cluster.world.sleep(1.0)
            # A server error looks like an outage, so only the retries of the request can tell its changes apart.
            _assert_published_promptly(view, first, error, 90.0 if provider_errors.is_server_error(error) else QUIET_S)
            _assert_edit_is_prompt(site, error)
            assert _has_text(refused, created)
            assert not any(is_programmed(cluster.get(each) or {}) for each in new)


@promise()
def refused_zone_delays_no_other(trial: Trial) -> None:
    """Whatever the operation and the error, a zone that the provider refuses holds up no other of the account."""
    cluster, site, provider = trial.cluster, trial.site, trial.path.provider
    # Route 53 gets a zone's next change only when the one from the set-up is in sync.
    wait_until_programmed(cluster, site.public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS)))
    cases = product(provider_errors.ZONE_OPERATIONS[provider], provider_errors.ZONE_ERRORS[provider])
    for number, (operation, error) in enumerate(each for each in cases if provider_errors.is_possible(*each)):
        view = replace(site.public, name=f"zone-{number}", domain=f"refused-{number}.test")
        zone = view.zone(zoneClassRef={"namespace": PLATFORM, "name": site.public.name})
        cluster.backends[provider].prepare_zone(view.domain)
        if operation == "delete":
            cluster.apply(zone)
            wait_until_programmed(cluster, zone)
        with provider_errors.refusing(cluster, provider, operation, error, view.domain) as refused:
            if operation == "delete":
                cluster.delete(zone)
            elif operation == "change":
                cluster.apply(zone, view.record_set(site.change(PLATFORM, "www")))
            else:
                cluster.apply(zone)
            cluster.world.poll_until(partial(_has_text, refused, view.domain), f"{error!r} for {operation}")
            _assert_edit_is_prompt(site, (operation, error))


@promise()
def revoked_permission_costs_few_requests(trial: Trial) -> None:
    """Credentials that may change nothing cause no request per record, and the changes follow once they may again."""
    cluster, site, view, provider = trial.cluster, trial.site, trial.view, trial.path.provider
    denial = provider_errors.RECORD_ERRORS[provider][0]
    record_sets = [view.record_set(site.change(SHOP, f"refused-{number}")) for number in range(40)]
    with provider_errors.refusing(cluster, provider, "change", denial, "refused") as refused:
        with cluster.backends[provider].outage():  # The changes pile up.
            cluster.apply(*record_sets)
            cluster.world.sleep(5.0)
        cluster.world.poll_until(lambda: refused, "the first refusal")
        cluster.world.sleep(QUIET_S)
        assert len(refused) <= MAX_UNSPECIFIC_REJECTIONS_PER_SYNC
        assert not any(is_programmed(cluster.get(each) or {}) for each in record_sets)
    cluster.world.poll_until(lambda: is_programmed(cluster.get(record_sets[-1]) or {}), "the retry", timeout_s=360.0)


def _has_text(texts: list[str], wanted: str) -> bool:
    return any(wanted in each for each in texts)


def _assert_edit_is_prompt(site: Site, cause: object) -> None:
    change = site.change(PLATFORM, "www")
    site.cluster.apply(site.public.record_set(change))
    _assert_published_promptly(site.public, change, cause, UNDISTURBED_EDIT_S)


def _assert_published_promptly(view: View, change: Change, cause: object, timeout_s: float) -> None:
    """Wait until the provider has a change, and then until it is Programmed."""
    world, what = view.cluster.world, f"{change.label} despite {cause!r}"
    world.poll_until(lambda: view.answers(change.label) == only(change.value), what, timeout_s)
    world.poll_until(lambda: is_programmed(view.cluster.get(view.record_set(change)) or {}), what, QUIET_S)


# Faults


@promise()
def programmed_is_true(trial: Trial) -> None:
    """A record is not reported as Programmed before it is served, however slow the servers are."""
    cluster, site = trial.cluster, trial.site
    trial.publish(trial.author, "www")
    checks, change = trial.monitors.programmed_checks, site.change(trial.author, "www")
    with ExitStack() as stack:
        if site.public.provider == HOSTED:
            for server in ("ns-1", "ns-internal"):
                stack.enter_context(faults.delayed_watch(cluster, server, HOSTED_ZONES.plural))
        else:
            stack.enter_context(cluster.backends[site.public.provider].outage())
        cluster.user.loop.call_later(10.0, stack.close)
        trial.path.publish(site, change)
        cluster.world.sleep(10.0)
    trial.view.wait_for("www", change.value)
    cluster.world.poll_until(lambda: trial.monitors.programmed_checks > checks, "the record to be Programmed")


@promise()
def edit_leaves_no_gap(trial: Trial) -> None:
    """While a record changes, every server has its old or its new value."""
    old = trial.publish(trial.author, "www")
    seen: Answers = set()
    for listeners in (trial.cluster.listeners, trial.cluster.zone_listeners):
        listeners.append(lambda *_: seen.update(trial.view.answers("www")))
    new = trial.publish(trial.author, "www")
    assert seen <= only(old.value) | only(new.value)


@promise()
def ordinary_change_is_quiet(trial: Trial) -> None:
    """An edit, and a source's change between an address and a CNAME, alter no other record and give no warning."""
    cluster, site = trial.cluster, trial.site
    trial.publish(trial.author, "www")
    bystander = trial.publish(trial.author, "other")
    address = trial.publish(PLATFORM, "app", PATHS["service"])
    cluster.world.sleep(QUIET_S)
    warnings = count_warnings(cluster)
    seen: Answers = set()
    for listeners in (cluster.listeners, cluster.zone_listeners):
        listeners.append(lambda *_: seen.update(trial.view.answers("other")))

    trial.publish(trial.author, "www")
    (service,) = PATHS["service"].objects(site, address)
    balancer = {"loadBalancer": {"ingress": [{"hostname": "lb.example.net"}]}}
    cluster.apply(without(service, "spec") | {"status": balancer}, subresource="status")
    cluster.world.poll_until(lambda: all(site.public.answers("app", "CNAME")), "the CNAME")
    cluster.world.sleep(QUIET_S)
    trial.publish(PLATFORM, "app", PATHS["service"])
    cluster.world.sleep(QUIET_S)
    assert seen == only(bystander.value)
    assert not count_warnings(cluster) - warnings, count_warnings(cluster) - warnings


@promise()
def disabled_record_is_not_served(trial: Trial) -> None:
    """A disabled RecordSet keeps its values and is healthy, but is not served until it is enabled."""
    cluster = trial.cluster
    change = trial.publish(trial.author, "www")
    specs = (each for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "www")
    (record_set,) = (each for each in specs if each["spec"]["zoneRef"]["name"] == trial.site.public.name)
    cluster.patch(record_set, {"spec": {"disabled": True}})
    trial.view.wait_for("www")
    wait_until_programmed(cluster, record_set)
    if trial.path.name in ("update", "dyndns", "powerdns"):
        assert not trial.path.publish(trial.site, trial.site.change(trial.author, "www"))
    trial.assert_stays("www")
    cluster.patch(record_set, {"spec": {"disabled": None}})
    trial.view.wait_for("www", change.value)


@promise(second_manager=True)
def deposed_leader_writes_nothing(trial: Trial) -> None:
    """A leader that is paused with a change in progress writes nothing after another has taken over."""
    trial.publish(trial.author, "www")
    if trial.path.provider not in (HOSTED, ExternalBackend.name):
        # After its last step, such as connecting, the leader has nothing left to do that would stop it.
        trial.cluster.world.sleep(QUIET_S)
        last_step = _count_steps_before_write(trial)
        trial.cluster.world.sleep(QUIET_S)
        _depose_during_change(trial, partial(_pause_at_step, trial, step=last_step))
    for delay_s in (0.0, 0.004, 0.02):
        _depose_during_change(trial, partial(_pause_after_next_change, trial, delay_s=delay_s))


def _depose_during_change(trial: Trial, arrange_pause: Callable[[ExitStack], None]) -> None:
    cluster, leader = trial.cluster, trial.cluster.leader
    with ExitStack() as pause:
        arrange_pause(pause)
        trial.path.publish(trial.site, trial.site.change(trial.author, "www"))
        cluster.world.poll_until(lambda: cluster.leader not in ("", leader), "a takeover")
        latest = trial.publish(trial.author, "www")
    trial.assert_stays("www", latest.value)


def _count_steps_before_write(trial: Trial) -> int:
    """Make a change, and return how many steps the leader took before it wrote to the provider."""
    steps: list[None] = []
    counts: list[int] = []

    def on_write(_: Process, request: str) -> None:
        if path_of(request) == trial.path.provider:
            counts.append(len(steps))

    faults.on_write(trial.cluster, on_write)
    with faults.on_provider_step(trial.cluster, lambda: steps.append(None)):
        trial.publish(trial.author, "www")
    return counts[0]


def _pause_at_step(trial: Trial, stack: ExitStack, step: int) -> None:
    leader, steps = trial.cluster.processes[trial.cluster.leader], count(1)

    def on_step() -> None:
        if next(steps) == step:
            stack.enter_context(faults.paused(leader))

    stack.enter_context(faults.on_provider_step(trial.cluster, on_step))


def _pause_after_next_change(trial: Trial, stack: ExitStack, delay_s: float) -> None:
    """Pause the leader `delay_s` after it has learned of a change that its provider must apply."""
    cluster = trial.cluster
    leader = cluster.processes[cluster.leader]
    trigger = HOSTED_ZONES.plural if isinstance(trial.path, SecondaryPath) else ZONE_UNITS.plural

    def on_write(event: Event) -> None:
        if event.record.key.plural == trigger:
            cluster.listeners.remove(on_write)
            cluster.user.loop.call_later(delay_s + 0.002, stack.enter_context, faults.paused(leader))

    cluster.listeners.append(on_write)


@promise(second_manager=True)
def acknowledged_write_survives(trial: Trial) -> None:
    """A change is served even if every process is killed right after it was acknowledged."""
    change = trial.site.change(trial.author, "www")
    assert trial.path.publish(trial.site, change)
    faults.kill_everything(trial.cluster)
    trial.cluster.wait_until_healthy()
    trial.view.wait_for("www", change.value)


@promise()
def isolated_server_blocks_nothing(trial: Trial) -> None:
    """A change succeeds while one name server is cut off from the API server."""
    cluster, change = trial.cluster, trial.site.change(trial.author, "www")
    trial.publish(trial.author, "before")
    with faults.cut_off(cluster, "ns-1"):
        cluster.world.sleep(60.0)
        assert trial.path.publish(trial.site, change), "the change was not acknowledged"
        name = f"www.{trial.view.domain}"
        server = next(each for each, group in NAME_SERVERS.items() if group == trial.view.group)
        cluster.world.poll_until(lambda: trial.view.answer_of(server, name, "A") == {change.value}, name)


@promise()
def stale_server_delays_no_update(trial: Trial) -> None:
    """Updates succeed at once while a cut-off server is still ready, and the Zone names that server."""
    cluster, site, path = trial.cluster, trial.site, trial.path
    trial.publish(trial.author, "www")
    name = f"www.{trial.view.domain}"
    with faults.cut_off(cluster, "ns-1"):
        started_at = cluster.world.now
        for _ in range(2):
            change = site.change(trial.author, "www")
            assert path.publish(site, change), "the change was not acknowledged"
            assert trial.view.answer_of("ns-0", name, "A") == {change.value}
            if path.name in ("update", "powerdns"):
                assert path.remove(site, change), "the deletion was not acknowledged"
                assert not trial.view.answer_of("ns-0", name, "A")
        assert cluster.world.now - started_at < 10.0
        cluster.world.poll_until(lambda: "ns-1 is stale" in _zone_programmed(trial)["message"], "the report", 10.0)
        assert "ns-1" in cluster.ready_servers(trial.view.group)
        assert _zone_programmed(trial)["status"] == "False"


@promise()
def isolated_server_leaves_its_service(trial: Trial) -> None:
    """A cut-off server is unready within a minute, unless it is the last. It is reported until it catches up."""
    cluster, world, view = trial.cluster, trial.cluster.world, trial.view

    def wait_for_ready(*servers: str) -> None:
        world.poll_until(lambda: tuple(cluster.ready_servers(view.group)) == servers, f"only {servers}", CUT_OFF_S)

    with faults.cut_off(cluster, "ns-1"):
        wait_for_ready("ns-0")
        change = trial.publish(trial.author, "www")
        world.poll_until(lambda: "ns-1 is stale" in _zone_programmed(trial)["message"], "the report", 10.0)
        assert _zone_programmed(trial)["status"] == "True"
        assert _exported_stale_servers(view) == [1]
        with faults.cut_off(cluster, "ns-0"):
            wait_for_ready("ns-0", "ns-1")
        wait_for_ready("ns-0")
    wait_for_ready("ns-0", "ns-1")
    view.wait_for("www", change.value)
    world.poll_until(lambda: "stale" not in _zone_programmed(trial)["message"], "the report to end")
    assert _exported_stale_servers(view) == []


@promise()
def servers_stay_ready_without_the_api(trial: Trial) -> None:
    """When all name servers lose the API server, none stops being ready, also not while they reconnect."""
    cluster, change = trial.cluster, trial.publish(trial.author, "www")
    ready_since = dict(cluster.ready_since)
    with ExitStack() as stack:
        for server in NAME_SERVERS:
            stack.enter_context(faults.cut_off(cluster, server))
        cluster.world.sleep(2 * CUT_OFF_S)
        trial.assert_stays("www", change.value)
    cluster.world.sleep(CUT_OFF_S)
    assert cluster.ready_since == ready_since


def _exported_stale_servers(view: View) -> list[float]:
    samples = (each for family in STALE_SERVERS.collect() for each in family.samples)
    return [each.value for each in samples if each.labels["zone"] == f"{view.namespace}/{view.name}"]


def _zone_programmed(trial: Trial) -> Object:
    zone = trial.cluster.get(trial.view.zone())
    assert zone is not None
    return dict(condition(zone, "Programmed") or {})


@promise()
def copy_follows_its_primary(trial: Trial) -> None:
    """A secondary zone does not expire while its primary answers, and follows a reset serial when it is told to."""
    cluster, view, primary = trial.cluster, trial.view, trial.cluster.primary
    change = trial.publish(trial.author, "www")
    snapshots: list[bytes] = []
    cluster.listeners.append(lambda event: snapshots.append(event.record.body))
    cluster.world.wall_offset_s += 101 * 86400  # Beyond EXPIRE, while the timer of the next refresh still runs.
    cluster.patch(view.zone_class(), {"spec": {"parameters": {"transfer": {"allow": ["192.0.2.9"]}}}})
    trial.assert_stays("www", change.value)
    assert not any(b'"expired":true' in each for each in snapshots)

    primary.add_zone(view.domain, f"{SecondaryPath.ZONE_TEXT}www A 192.0.2.77\n")
    trial.assert_stays("www", change.value)
    faults.lag_watches(cluster, lambda component, _: (2.0, 2.0) if component == "ns-1" else (0.0, 0.0))
    assert "serial 1," in cluster.cli.ok("zone", "retransfer", view.name, "-n", view.namespace)
    assert view.answers("www") == only("192.0.2.77")


@promise(second_manager=True)
def blind_checker_changes_nothing(trial: Trial) -> None:
    """Answers stay while the managers cannot reach the checked servers, also if the leader changes meanwhile."""
    cluster, view, world = trial.cluster, trial.view, trial.cluster.world
    servers = {address: start_web_server(world, address) for address in WEB_ADDRESSES}
    record_sets = {}
    for label, addresses, backup in (("www", [BLUE], [BACKUP]), ("pool", [GREEN, BACKUP], [BLUE])):
        record_set = record_sets[label] = trial.site.public.record_set(Change(SHOP, label, ""))
        routing = {"healthCheck": CHECK, "backup": backup}
        record_set["spec"] |= {"a": {"addresses": addresses}, "options": {"routing": routing}}
        cluster.apply(record_set)
    view.wait_for("www", BLUE)
    servers[BLUE].kill()
    view.wait_for("www", BACKUP)

    def assert_unchanged(duration_s: float, reason: str) -> None:
        deadline = world.now + duration_s
        while world.now < deadline:
            assert (view.answers("www"), view.answers("pool")) == (only(BACKUP), only(GREEN, BACKUP))
            world.sleep(1.0)
        healthy = condition(cluster.get(record_sets["www"]) or {}, "Healthy")
        assert healthy is not None
        assert healthy["reason"] == reason, healthy

    with faults.dropped_health_checks(cluster):
        assert_unchanged(NOTICED_S, "HealthUnknown")
        cluster.processes[cluster.leader].kill()
        assert_unchanged(faults.TAKEOVER_S + NOTICED_S, "HealthUnknown")
    assert_unchanged(NOTICED_S, "FailedOver")
    with faults.unroutable_health_checks(cluster):
        assert_unchanged(NOTICED_S, "HealthUnknown")
    start_web_server(world, BLUE)
    view.wait_for("www", BLUE)


@promise(second_manager=True)
def adjusted_ttl_is_accepted(trial: Trial) -> None:
    """A record whose TTL the provider raises is Programmed with a note. Not even a new leader writes it again."""
    cluster, provider, world = trial.cluster, trial.path.provider, trial.cluster.world
    faults.raise_provider_ttls(cluster, provider, 3600)
    writes: list[str] = []
    faults.on_write(cluster, lambda sender, request: writes.append(path_of(request) if sender.name in MANAGERS else ""))
    for count_so_far in (1, 2):
        change = trial.publish(trial.author, "www")
        record_set = trial.view.record_set(change)
        wait_until_programmed(cluster, record_set)
        assert writes.count(provider) == count_so_far
    cluster.processes[cluster.leader].kill()
    world.sleep(faults.TAKEOVER_S)
    stored = cluster.get(record_set) or {}
    assert (is_programmed(stored), stored["status"]["ttl"], writes.count(provider)) == (True, 3600, 2)
    assert (condition(stored, "Warning") or {})["reason"] == "TTLAdjusted"

    # Another TTL is drift.
    backend, name = cluster.backends[provider], f"www.{trial.view.domain}"
    cast(Any, backend).backend.set_records(trial.view.domain, name, "A", 7200, change.value)
    trial.publish(trial.author, "other")
    assert list(backend.lookup(trial.view.domain, name, "A")) == [(3600, change.value)]


@promise()
def keyed_view_is_programmed(trial: Trial) -> None:
    """A record becomes Programmed in a view that unsigned queries do not reach."""
    faults.hide_view_from_unsigned_queries(trial.cluster)
    wait_until_programmed(trial.cluster, trial.view.record_set(trial.publish(trial.author, "www")))


@promise(second_manager=True)
def everything_converges(trial: Trial) -> None:
    """After crashes and lost requests, the last change is served, and every deletion ends."""
    cluster, site, path = trial.cluster, trial.site, trial.path
    change = trial.publish(trial.author, "www")
    for writes, victim, lost in ((1, API, "request"), (2, MANAGERS[0], "response"), (3, API, "half")):
        if site.public.provider != HOSTED:
            faults.break_next_provider_write(cluster, site.public.provider, lost)
        with faults.kill_at_write(cluster, cluster.leader if victim in MANAGERS else victim, writes):
            path.publish(site, site.change(trial.author, "www"))
            cluster.world.sleep(faults.TAKEOVER_S)
        cluster.wait_until_healthy()
    change = trial.publish(trial.author, "www")
    assert path.remove(site, change)
    with faults.kill_at_write(cluster, cluster.leader, 1):
        trial.view.wait_for("www")
    cluster.wait_until_healthy()
    delete_all_zones(cluster)


@promise(second_manager=True)
def two_owners_share_a_name(trial: Trial) -> None:
    """A name that one installation has adopted from another resolves while either wants it, and goes when neither does."""
    cluster, provider = trial.cluster, trial.path.provider
    old, new = trial.site.change(PLATFORM, "www"), trial.site.change(PLATFORM, "www")
    with run_neighbor(cluster) as neighbor:
        create_namespaces(neighbor)
        blue, green = views = _share_zone(provider, blue=cluster, green=neighbor)

        def apply(change: Change, view: View) -> None:
            record_set = view.record_set(change)
            if view is green:
                record_set["spec"]["adoption"] = {"enabled": True}
            view.cluster.apply(record_set)

        def declare(change: Change, *owners: View) -> None:
            for view in owners:
                apply(change, view)
                wait_until_programmed(view.cluster, view.record_set(change))

        def delete(*owners: View) -> None:
            for view in owners:
                view.cluster.delete(view.record_set(old))
            for view in owners:
                cluster.world.poll_until(partial(_is_gone, view.cluster, view.record_set(old)), "the deletion to end")

        declare(old, *views)
        delete(*views)
        assert blue.answers("www") == only()
        cluster.world.sleep(REVISION_DELAY_S)  # Green may have been the last owner, whose entry outlasts the record.

        declare(old, blue)
        answers: Answers = set()
        with faults.after_provider_write(cluster, provider, lambda: answers.update(blue.answers("www"))):
            for change in (new, old):  # Without an adoption, equal values do not make it an owner either.
                neighbor.apply(green.record_set(change))
                cluster.world.sleep(10.0)
                _wait_for_message(neighbor, green.record_set(change), "belongs to 'blue'")
            declare(old, green)
            apply(new, green)
            _wait_for_message(neighbor, green.record_set(new), "'blue' must make the same change")
            assert answers == only(old.value)
            declare(new, blue)
            with faults.kill_at_write(cluster, cluster.leader, 3):
                delete(blue)
            cluster.world.suspend(300.0)  # Green learns of all this when it next checks its conflict.
            cluster.wait_until_healthy()
            declare(new, green)
        assert answers == only(old.value) | only(new.value)
        delete(green)
        assert blue.answers("www") == only()


def _share_zone(provider: str, **owners: Cluster) -> list[View]:
    """Create a zone at the provider, and a Zone with ownership tracking for it in each installation."""
    views = [View(cluster, "shared", "shared.test", provider) for cluster in owners.values()]
    adoption = create_at_provider(views[0])
    for owner, view in zip(owners, views, strict=True):
        zone_class = view.zone_class()
        zone_class["spec"]["parameters"]["ownership"] = {"mode": "Snapshot", "ownerID": owner}
        view.cluster.apply(zone_class, view.zone(**adoption))
    for view in views:
        wait_until_programmed(view.cluster, view.zone())
    return views


def _wait_for_message(cluster: Cluster, manifest: Object, text: str) -> None:
    """Wait until the Programmed condition is not true, and has this text."""

    def programmed() -> Object:
        return condition(cluster.get(manifest) or {}, "Programmed") or {}

    cluster.world.poll_until(lambda: text in programmed().get("message", ""), lambda: f"{text!r} in {programmed()}")
    assert programmed()["status"] == "False"


@promise()
def altered_record_stays_ours(trial: Trial) -> None:
    """A record set of which the provider drops a value is reported, rarely rewritten, and still changed and deleted."""
    cluster, site, view, provider = trial.cluster, trial.site, trial.view, trial.path.provider
    writes: list[str] = []
    faults.on_write(cluster, lambda _, request: writes.append(path_of(request)))

    def declare() -> Object:
        kept, dropped = site.change(PLATFORM, "www"), site.change(PLATFORM, "www")
        record_set = view.record_set(kept)
        record_set["spec"]["a"]["addresses"].append(dropped.value)
        cluster.apply(record_set)
        _wait_for_message(cluster, record_set, f"lacks '{dropped.value}'")
        assert view.answers("www") == only(kept.value)
        return record_set

    with faults.storing_one_address(cluster, provider, view.domain, "www"):
        declare()
        writes.clear()
        cluster.world.sleep(120.0)
        assert writes.count(provider) <= 2
        record_set = declare()
        cluster.delete(record_set)
        cluster.world.poll_until(partial(_is_gone, cluster, record_set), "the deletion to end")
        assert view.answers("www") == only()


def delete_all_zones(cluster: Cluster) -> None:
    """Delete what users created, and wait until nothing that the controllers derived from it remains."""
    for backend in cluster.backends.values():
        for domain, _ in list(backend.zones()):
            if backend.lookup(domain, f"{FOREIGN}.{domain}", "A"):  # It would rightly block its zone's deletion.
                backend.set_addresses(domain, f"{FOREIGN}.{domain}")
    derived = (RECORD_WITHDRAWALS, RECORD_SETS, ZONES)

    def is_empty() -> bool:
        for ref in derived:
            with suppress(KubeError):  # Admission protects a Zone until its RecordSets are gone.
                cluster.delete(*(each for each in cluster.list(ref) if "deletionTimestamp" not in each["metadata"]))
        for zone in cluster.list(ZONES):
            if blocked := zone.get("status", {}).get("blockedChange", {}).get("confirmation"):
                with suppress(KubeError):
                    cluster.patch(zone, {"metadata": {"annotations": {CONFIRM_CHANGE: blocked}}})
        return not any(cluster.list(ref) for ref in (*derived, ZONE_UNITS, HOSTED_ZONES))

    try:
        cluster.world.poll_until(is_empty, "all deletions to end", 900.0)
    except AssertionError as error:
        remaining = [each for ref in (*derived, ZONE_UNITS, HOSTED_ZONES) for each in cluster.list(ref)]
        summary = [
            (each["kind"], each["metadata"]["name"], each.get("status", {}).get("conditions")) for each in remaining
        ]
        raise AssertionError(f"{error}: {summary}") from None
