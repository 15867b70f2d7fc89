"""A step that upgrades a release with edited `zones` values, and then rolls it back. Helm renders the real chart."""

import json
import re
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from functools import partial
from typing import Final

import yaml

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import ZONE_CLASSES, ZONES
from lib.kube.errors import Forbidden, Invalid, KubeError
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from tests.simulator import faults
from tests.simulator.backends import CloudflareBackend, Route53Backend
from tests.simulator.cluster import INTERNAL_GROUP, NAME_SERVERS, Cluster, Features, Object
from tests.simulator.generated import values
from tests.simulator.generated.dice import Dice, NoCandidateError
from tests.simulator.generated.private_child import PrivateChildMonitor
from tests.simulator.generated.reachability import PRIVATE_NETWORK, PROMISE
from tests.simulator.generated.values import CHILD, DOMAIN, INTERNAL_CLASS, LABEL, PUBLIC_CLASS
from tests.simulator.site import HOSTED, OTHER_TEAM, PLATFORM, SHOP, create_namespaces, manifest
from tools.chart import CHART, helm

PROVIDERS: Final = ("route53", HOSTED, "cloudflare", HOSTED)
MAX_ATTEMPTS: Final = 20
"""How many edits are drawn to find one that the chart accepts."""
FOLLOW_S: Final = 700.0
"""It exceeds the backoff after the errors that wrong values have caused."""
_BRIEF_WAIT_S: Final = 0.5
_WAITS_S: Final = {_BRIEF_WAIT_S: 1.0, 45.0: 4.0, 400.0: 1.0}
"""The times until the next upgrade, with their weights. The longest exceeds the expiry of an address."""
_PROVIDER: Final = "the provider"
_ADDRESS_TYPES: Final = ("A", "AAAA")


@dataclass(frozen=True, slots=True)
class Source:
    """An Ingress, or without a class a Service. Each of `prefixes` becomes an address."""

    label: str
    namespace: str
    ingress_class: str | None
    prefixes: tuple[str, ...]
    tier: str = "web"
    is_tls_only: bool = False

    @property
    def hostname(self) -> str:
        return f"{self.label}.{DOMAIN}"

    def addresses(self, generation: int) -> set[str]:
        return {f"{prefix}{10 * generation + SOURCES.index(self)}" for prefix in self.prefixes}

    def apply(self, cluster: Cluster, generation: int) -> None:
        name, metadata = self.label.replace(".", "-"), {LABEL: self.tier}
        if self.ingress_class is None:
            obj = manifest("Service", self.namespace, name, {"type": "LoadBalancer", "ports": [{"port": 80}]}, "v1")
            annotations = metadata | {"external-dns.kubernetes.io/hostname": self.hostname}
        else:
            hosts = {"tls": [{"hosts": [self.hostname]}]} if self.is_tls_only else {"rules": [{"host": self.hostname}]}
            spec = {"ingressClassName": self.ingress_class, **hosts}
            obj, annotations = manifest("Ingress", self.namespace, name, spec, "networking.k8s.io/v1"), metadata
        obj["metadata"] |= {"labels": metadata, "annotations": annotations}
        cluster.apply(obj)
        status = {"loadBalancer": {"ingress": [{"ip": each} for each in sorted(self.addresses(generation))]}}
        cluster.apply(obj | {"status": status}, subresource="status")


_V4, _V6, _PRIVATE = "203.0.113.", "2001:db8::", "10.0.0."
SOURCES: Final = (
    Source("www", SHOP, PUBLIC_CLASS, (_V4, _V6)),
    Source("six", OTHER_TEAM, PUBLIC_CLASS, (_V6,), tier="data", is_tls_only=True),
    Source("app.dev", SHOP, PUBLIC_CLASS, (_V4,)),
    Source("api", OTHER_TEAM, None, (_V4,)),
    Source("vault", SHOP, INTERNAL_CLASS, (_PRIVATE,), tier="data"),
)


@dataclass(frozen=True, slots=True)
class Installation:
    provider: str
    has_admission: bool
    has_selector: bool
    has_lan: bool
    has_guard: bool

    @property
    def features(self) -> Features:
        providers = () if self.provider == HOSTED else (self.provider,)
        sources = frozenset({"ingress", "service"})
        return Features(providers, sources, conversion_apis=False, admission=self.has_admission)


def draw_installation(dice: Dice, turn: int) -> Installation:
    provider = PROVIDERS[turn % len(PROVIDERS)]
    has_selector = dice.chance("selector", 0.75)
    has_admission = provider == HOSTED or dice.chance("admission", 0.6)  # The hosted provider needs it.
    return Installation(
        provider,
        has_admission=has_admission,
        has_selector=has_selector,
        has_lan=has_selector and has_admission and dice.chance("lan", 0.4),
        has_guard=dice.chance("guard", 0.3),
    )


def _list_home_name_servers(obj: Object) -> set[str]:
    """Return the name servers that a rendered ZoneClass gives to the default server group. Other kinds have none."""
    parameters = obj["spec"].get("parameters") or {}
    if parameters.get("serverGroup", DEFAULT_SERVER_GROUP) != DEFAULT_SERVER_GROUP:
        return set()
    return {each["name"].lower().removesuffix(".") for each in parameters.get("nameServers", ()) if "name" in each}


class Release:
    """A release of the chart, and the names that have resolved at each of its servers."""

    def __init__(self, cluster: Cluster, installation: Installation) -> None:
        self.cluster = cluster
        self.installation = installation
        self.findings: list[str] = []
        self.transcript: list[str] = []
        self._backend = cluster.backends.get(installation.provider)
        self._resolved: set[tuple[str, str]] = set()
        self._home_name_servers: set[str] = set()
        """The names that any upgrade has given to the default server group. A referral can lag behind a rename."""
        self.confirmed: set[str] = set()
        """The hostnames whose removal a user has seen and confirmed."""
        self.is_taking_effect = False
        """Whether the last upgrade is so recent that the names which it adds may not be published yet."""
        self._has_overtaken_upgrade = False
        self.private_child = PrivateChildMonitor(cluster, installation.provider, partial(self.report, PROMISE))

    def note(self, text: str) -> None:
        self.transcript.append(f"{self.cluster.world.now:.3f} {text}")

    def report(self, promise: str, message: str) -> None:
        self.note(f"VIOLATION of {promise}: {message}")
        self.findings.append(f"{promise}: {message}")

    # Helm

    def build_first_values(self) -> list[Object]:
        """Return entries like those of the guides, for a zone that exists at the provider."""
        installation = self.installation
        domain = {"name": DOMAIN}
        entry: Object = {"provider": installation.provider, "allowedRecordSets": [{"namespaces": {"from": "All"}}]}
        if self._backend is None:
            entry["parameters"] = {"nameServers": [{"name": "ns.example.net"}]}
        else:
            assert isinstance(self._backend, Route53Backend | CloudflareBackend)
            (domain["zoneID"],) = self._backend.create_zone(DOMAIN).values()
            identity = next(each for each in self._backend.credentials() if each["kind"].endswith("Identity"))
            entry |= {"ownerID": "prod", "identity": identity["spec"]}
        if installation.has_selector:
            entry["sources"] = {"select": [{"ingressClasses": [PUBLIC_CLASS]}, {"kinds": ["Service"]}]}
        if installation.has_guard:
            entry["changeGuard"] = {"maxPercent": 50, "minRecords": 4}
        lan = [values.lan_entry("lan", {"ingressClasses": [INTERNAL_CLASS]})] * installation.has_lan
        return [entry | {"domains": [domain]}, *lan]

    def render(self, zones: list[Object]) -> list[Object] | None:
        """Return the objects for these entries in the order in which Helm applies them, or None if it refuses."""
        settings = {
            "zones": zones,
            "providers": {HOSTED: {"enabled": self.installation.has_admission}},
            "webhook": {"service": {"enabled": self.installation.has_admission}},
        }
        (file := self.cluster.folder / "values.json").write_text(json.dumps(settings))
        preset = CHART / f"values-{self.installation.provider}.yaml"
        done = helm("template", "dns-api", str(CHART), "-n", PLATFORM, "-f", str(preset), "-f", str(file))
        if done.returncode != 0:
            self.note(f"  Helm refuses an edit: {' '.join(done.stderr.split())[-160:]}")
            return None
        texts = (each for each in done.stdout.split("\n---\n") if "helm.sh/resource-policy: keep" in each)
        objects = (yaml.load(each, Loader=yaml.CSafeLoader) for each in texts)
        return sorted((each for each in objects if "spec" in each), key=lambda each: each["kind"])

    def upgrade(self, objects: list[Object], *, confirms: bool = False) -> None:
        """Apply what the API server accepts. Like Helm, keep the objects that are no longer declared.

        The simulated API server runs no admission policies. This method stands in for the chart's policy, and removes
        a delegation or changes `reachableFrom` only if the user `confirms` that.
        tests/cluster/test_refused_upgrades.py tests the real policy.
        """
        self._has_overtaken_upgrade = False
        self.check_names()  # The names that resolve at the time of an edit are protected from it.
        self._has_overtaken_upgrade, self.is_taking_effect = self.is_taking_effect, False
        for each in objects:
            if self._removes_delegation(each) or self._changes_reachability(each):
                domain = each["spec"]["domainName"]
                self.note(f"  the change of the delegation of {domain} is {'confirmed' if confirms else 'refused'}")
                if not confirms:
                    continue
                loses_delegation = self._removes_delegation(each) or self._makes_delegated_zone_private(each)
                if domain == CHILD and loses_delegation:  # No other domain has a parent that leads to sources' names.
                    self.confirmed.update(source.hostname for source in SOURCES if source.hostname.endswith(CHILD))
            self._home_name_servers |= _list_home_name_servers(each)
            try:
                self._apply(each)
            except (Invalid, Forbidden) as error:
                self.note(f"  {each['kind']} {each['metadata']['name']} is rejected: {str(error)[-200:]}")
        self._resolved = {each for each in self._resolved if not self._is_getting_own_view(*each)}
        self.private_child.read_declarations()

    def _stored_spec(self, obj: Object) -> Object | None:
        """Return the spec that a rendered Zone replaces, or None for a new Zone or another kind."""
        if obj["kind"] != ZONES.kind:
            return None
        stored = self.cluster.find(ZONES, name=obj["metadata"]["name"], namespace=PLATFORM)
        return None if stored is None else dict(stored["spec"])

    def _removes_delegation(self, obj: Object) -> bool:
        stored = self._stored_spec(obj)
        return stored is not None and "delegation" in stored and "delegation" not in obj["spec"]

    def _changes_reachability(self, obj: Object) -> bool:
        stored = self._stored_spec(obj)
        return stored is not None and stored.get("reachableFrom") != obj["spec"].get("reachableFrom")

    def _makes_delegated_zone_private(self, obj: Object) -> bool:
        return "delegation" in obj["spec"] and obj["spec"].get("reachableFrom") == PRIVATE_NETWORK

    def _apply(self, obj: Object) -> None:
        try:
            self.cluster.apply(obj)
        except Invalid, Forbidden:
            raise
        except KubeError:  # A restart has taken the webhook away.
            self.cluster.world.sleep(30.0)
            self.cluster.apply(obj)

    # What a subclass does besides the upgrades

    def after_install(self, zones: list[Object], dice: Dice) -> None:
        """Called with the first values, once they are live."""

    def after_upgrade(self, zones: list[Object], dice: Dice) -> None:
        """Called with the edited values."""

    # Answers

    def public_servers(self) -> list[str]:
        if self._backend is not None:
            return [_PROVIDER]
        return [each for each in NAME_SERVERS if NAME_SERVERS[each] != INTERNAL_GROUP]

    def servers(self) -> Iterator[str]:
        if self._backend is not None:
            yield _PROVIDER
        for group in sorted(set(NAME_SERVERS.values())):
            yield from self.cluster.ready_servers(group)

    def resolve(self, server: str, hostname: str) -> set[str]:
        """Return the addresses that a resolver finds if it starts at a server of the domain."""
        if self._refers_to_home(server, hostname):
            servers = self.cluster.ready_servers(DEFAULT_SERVER_GROUP)
            return {address for each in servers for address in self.resolve(each, hostname)}
        if self._refers_to_cloud(server, hostname):
            assert self._backend is not None
            return {text for each in _ADDRESS_TYPES for _, text in self._backend.lookup(CHILD, hostname, each)}
        if server != _PROVIDER:
            answers = (rrset for each in _ADDRESS_TYPES for rrset in self.cluster.query(server, hostname, each).answer)
            # The answers of a signed zone also have signatures.
            return {str(rdata) for rrset in answers if rrset.rdtype.name != "RRSIG" for rdata in rrset}
        assert self._backend is not None
        is_delegated = hostname.endswith(f".{CHILD}") and self._backend.lookup(DOMAIN, CHILD, "NS")
        zone = CHILD if is_delegated else DOMAIN
        return {text for each in _ADDRESS_TYPES for _, text in self._backend.lookup(zone, hostname, each)}

    def _find_referral(self, server: str, hostname: str) -> list[str]:
        """Return the name servers of the child to which the provider or the internal view refers a name."""
        if not hostname.endswith(f".{CHILD}") or NAME_SERVERS.get(server) == DEFAULT_SERVER_GROUP:
            return []
        if server == _PROVIDER:
            assert self._backend is not None
            return [text.removesuffix(".") for _, text in self._backend.lookup(DOMAIN, CHILD, "NS")]
        authority = self.cluster.query(server, hostname, "A").authority
        return [str(rdata).removesuffix(".") for rrset in authority if rrset.rdtype.name == "NS" for rdata in rrset]

    def _refers_to_home(self, server: str, hostname: str) -> bool:
        """Return whether a server refers a name to a child in the default server group."""
        referral = self._find_referral(server, hostname)
        # Only that child has a name server inside its own domain. An edit can misspell the first label.
        if any(each.endswith(CHILD) for each in referral):
            return True
        # An edit can also add the child to the parent's entry. The child then has the parent's name servers.
        names_only_home_servers = bool(referral) and self._home_name_servers.issuperset(referral)
        return names_only_home_servers and DEFAULT_SERVER_GROUP in self._find_groups_of_child()

    def _refers_to_cloud(self, server: str, hostname: str) -> bool:
        """Return whether a server refers a name to a child at Route 53 or Cloudflare."""
        return any(".awsdns-" in each or ".ns.cloudflare." in each for each in self._find_referral(server, hostname))

    def check_names(self, *_cause: object) -> None:
        """Report a name that has resolved at a server and no longer does, unless its removal was confirmed.

        Only published records are frozen. Suppose that one upgrade adds a name, and the next leaves it out before it is
        published. A write that is already on its way can then serve the name for a moment. So after such an upgrade,
        a name that starts to resolve is protected only from the following upgrade on.
        """
        for server in self.servers():
            for hostname in (each.hostname for each in SOURCES if each.hostname not in self.confirmed):
                is_home_down = not any(self.cluster.ready_servers(DEFAULT_SERVER_GROUP))
                if is_home_down and self._refers_to_home(server, hostname):
                    continue  # A restart of all name servers is the cause, and not an edit.
                if self._is_getting_own_view(server, hostname):
                    self._resolved.discard((server, hostname))
                elif self.resolve(server, hostname):
                    if not self._has_overtaken_upgrade:
                        self._resolved.add((server, hostname))
                elif (server, hostname) in self._resolved:
                    self._resolved.remove((server, hostname))
                    self.report("edit_keeps_names", f"{hostname} has stopped resolving at {server}")

    def _is_getting_own_view(self, server: str, hostname: str) -> bool:
        """Return whether a server still refers a name to the child, although its group has a Zone for the child.

        That Zone replaces the referral, and has only the names that it selects.
        """
        if NAME_SERVERS.get(server) != INTERNAL_GROUP or not self._find_referral(server, hostname):
            return False
        return INTERNAL_GROUP in self._find_groups_of_child()

    def _find_groups_of_child(self) -> set[str]:
        """Return the server groups that have a hosted Zone for the child's domain."""
        classes = {each["metadata"]["name"]: each["spec"] for each in self.cluster.list(ZONE_CLASSES)}
        children = (each["spec"] for each in self.cluster.list(ZONES) if each["spec"]["domainName"] == CHILD)
        hosted = (each for each in children if each["provider"]["name"].startswith(HOSTED))
        parameters = (classes.get(each["zoneClassRef"]["name"], {}).get("parameters", {}) for each in hosted)
        return {each.get("serverGroup", DEFAULT_SERVER_GROUP) for each in parameters}

    def find_behind(self, generation: int) -> Iterator[Source]:
        """Yield the sources whose addresses are not served in the view that the first values give them."""
        for source in SOURCES:
            if source.ingress_class == INTERNAL_CLASS and self.installation.has_selector:
                servers = [each for each in NAME_SERVERS if NAME_SERVERS[each] == INTERNAL_GROUP]
                servers *= self.installation.has_lan
            elif source.ingress_class == INTERNAL_CLASS:
                continue  # A public zone gets its private address only if an edit has allowed that.
            else:
                servers = self.public_servers()
            if any(self.resolve(each, source.hostname) != source.addresses(generation) for each in servers):
                yield source

    def publication_of(self, source: Source) -> str:
        """Return the state and the message that the source's owner sees."""
        endpoints = self.cluster.list(ENDPOINT_RECORD_SETS)
        statuses = (each.get("status", {}) for each in endpoints if each["metadata"]["namespace"] == source.namespace)
        hostnames = (each for status in statuses for each in status.get("hostnames", ()))
        return str([each.get("publication") for each in hostnames if each["hostname"] == source.hostname])


def edit_and_revert(release: Release, dice: Dice) -> None:
    """Install the first values, upgrade up to three times, roll back, and move every source."""
    cluster = release.cluster
    create_namespaces(cluster)
    zones = release.build_first_values()
    first = release.render(zones)
    assert first is not None, release.transcript[-1]
    release.upgrade(first)
    for source in SOURCES:
        source.apply(cluster, 1)
    cluster.world.poll_until(lambda: not any(release.find_behind(1)), "the first answers")
    release.check_names()

    with ExitStack() as stack:
        cluster.zone_listeners.append(release.check_names)
        for provider in cluster.backends:
            stack.enter_context(faults.after_provider_write(cluster, provider, release.check_names))
            stack.enter_context(faults.after_provider_write(cluster, provider, release.private_child.check))
        release.after_install(zones, dice.about("install"))
        for number in range(dice.pick("upgrades", (1, 2, 3))):
            zones, objects = _draw_upgrade(release, zones, dice.about(number))
            release.note(f"  upgrade to {json.dumps(zones)}")
            _upgrade_with_restart(
                release, objects, dice.about(number), confirms=dice.about(number).chance("confirm", 0.6)
            )
            release.after_upgrade(zones, dice.about(number))
        release.note("  roll back")
        _upgrade_with_restart(release, first, dice.about("rollback"), confirms=True)
        _check_following(release, first)
        _delete_private_child(release)
    errors = cluster.world.logged_errors().splitlines()
    if not release.installation.has_admission:  # This is how the manager then reports an invalid edit.
        errors = [each for each in errors if "cannot decode object" not in each]
    if errors:
        release.report("nothing_crashes", "\n".join(errors))


def _draw_upgrade(release: Release, zones: list[Object], dice: Dice) -> tuple[list[Object], list[Object]]:
    """Return edited entries that the chart accepts, and their objects. Without any entry, nothing is left to edit."""
    for attempt in range(MAX_ATTEMPTS):
        with suppress(NoCandidateError):
            edited = values.edit(zones, dice.about(attempt))
            if edited != zones and (objects := release.render(edited)) is not None:
                return edited, objects
    return zones, []


def _upgrade_with_restart(release: Release, objects: list[Object], dice: Dice, *, confirms: bool) -> None:
    cluster = release.cluster
    restart = dice.pick_weighted("restart", {"none": 3.0, "before": 1.0, "during": 2.0, "everything": 1.0})
    with ExitStack() as stack:
        if restart == "before":
            release.note("  kill the leader")
            cluster.processes[cluster.leader].kill()
        elif restart == "during":
            writes = dice.pick("writes", range(1, 12))
            release.note(f"  kill the leader at write {writes}")
            stack.enter_context(faults.kill_at_write(cluster, cluster.leader, writes))
        release.upgrade(objects, confirms=confirms)
        wait_s = dice.pick_weighted("wait", _WAITS_S)
        release.is_taking_effect = wait_s == _BRIEF_WAIT_S
        cluster.world.sleep(wait_s)
    if restart == "everything":
        release.note("  kill everything")
        faults.kill_everything(cluster)
    cluster.wait_until_healthy()
    release.check_names()


def _check_following(release: Release, declared: list[Object]) -> None:
    """Give every source new addresses. Its name must get them, or name a Zone that Helm has kept."""
    cluster = release.cluster
    names = {each["metadata"]["name"] for each in declared if each["kind"] == ZONES.kind}
    kept = [each["metadata"]["name"] for each in cluster.list(ZONES) if each["metadata"]["name"] not in names]

    def find_unexplained() -> list[Source]:
        patterns = [rf"(Zones? |{PLATFORM}/){re.escape(each)}(?![-\w])" for each in kept]
        # A confirmation has hidden its names on purpose, for as long as a kept Zone takes their sources.
        hidden = release.confirmed if kept else ()
        behind = (each for each in release.find_behind(2) if each.hostname not in hidden)
        return [each for each in behind if not any(re.search(one, release.publication_of(each)) for one in patterns)]

    _confirm_guarded_changes(release)
    release.note(f"  change all addresses; Helm has kept {kept}")
    for source in SOURCES:
        release.private_child.note_new_addresses(source.hostname, source.addresses(2))
        source.apply(cluster, 2)
        cluster.world.sleep(15.0)  # The change guard would block them together.
    deadline = cluster.world.now + FOLLOW_S
    while find_unexplained() and cluster.world.now < deadline:
        cluster.world.sleep(30.0)
    for source in find_unexplained():
        message = f"{source.hostname} lacks its new addresses: {release.publication_of(source)}"
        release.report("revert_restores_names", message)
    release.private_child.finish()
    release.check_names()


def _delete_private_child(release: Release) -> None:
    """The parent must not get the addresses of a private child's sources while the child's deletion is blocked."""
    if release.private_child.delete_private_child():
        release.note("  delete the private child")
        release.confirmed.update(each.hostname for each in SOURCES if each.hostname.endswith(CHILD))
        release.cluster.world.sleep(FOLLOW_S)
        release.private_child.check()


def _confirm_guarded_changes(release: Release) -> None:
    """Confirm what the change guard blocks after the rollback, as the Zone's status asks its owner to.

    An edit of the default TTL changes every record at once, and so does the rollback of that edit. The guard is meant to
    block such a change. This confirmation excuses no missing name, because `release.confirmed` stays as it is.
    """
    if not release.installation.has_guard:
        return
    cluster = release.cluster
    cluster.world.sleep(FOLLOW_S)
    for zone in cluster.list(ZONES):
        blocked = zone.get("status", {}).get("blockedChange", {})
        if blocked.get("cause") == "ChangeGuard":
            release.note(f"  confirm: {blocked['message']}")
            annotations = {"dns.appthrust.io/confirm-change": blocked["confirmation"]}
            cluster.patch(zone, {"metadata": {"annotations": annotations}})
    cluster.world.sleep(15.0)
