"""Checks that run at every write, in all tests of the table and in generated runs."""

from collections import Counter
from dataclasses import dataclass, replace

import dns.rdata

from controllers.api.derived import DELEGATION_PREFIX
from controllers.api.group import RECORD_SETS, RESTORE_HOLDER, ZONE_CLASSES, ZONES
from controllers.runtime.recorder import EVENTS
from dns_api.operations.read.store import dnssec_status
from dns_api.standalone.store.record import Event
from tests.product.harness import condition, is_programmed
from tests.simulator import faults
from tests.simulator.cluster import API, MANAGERS, NAME_SERVERS, Cluster, Object
from tests.simulator.mass_deletions import MassDeletionMonitor
from tests.simulator.resolver import ResolverCaches
from tests.simulator.site import ANCHOR, HOSTED, PLATFORM, SIGNED_TTL, Site, View, active_class_name, only
from tests.simulator.world import Process


@dataclass(frozen=True, slots=True)
class Violation:
    """A broken promise. `promise` and `path` name a cell of the table. `zone` is the name of the Zone, if it is about one."""

    promise: str
    path: str
    message: str
    zone: str = ""


class Monitors:
    """Collects violations. It checks the RecordSets of the sites that were passed to `watch`."""

    def __init__(self, cluster: Cluster) -> None:
        self.violations: list[Violation] = []
        self.programmed_checks = 0
        self._cluster = cluster
        self._views: dict[str, View] = {}
        cluster.listeners.append(self._on_stored)
        faults.on_write(cluster, self._on_sent)
        self.mass_deletions = MassDeletionMonitor(cluster, self._report_deletion)

    def _report_deletion(self, zone: str, message: str) -> None:
        self.violations.append(Violation("mass_deletion_waits_for_a_person", "recordset", message, zone))

    def watch(self, site: Site) -> None:
        self._views |= {view.name: view for view in site.views}

    def stop_watching(self) -> None:
        self._views.clear()

    def _on_sent(self, sender: Process, request: str) -> None:
        # Every replica competes for the Lease, and sends the Events that it recorded while it led.
        is_exempt = "/leases" in request or "/events" in request
        # A restore takes the Lease before it has expired, and then waits until the leader has noticed.
        leader = self._cluster.leader
        is_deposed = sender.name in MANAGERS and leader not in (sender.name, RESTORE_HOLDER)
        if is_deposed and not is_exempt:
            self.violations.append(
                Violation("deposed_leader_writes_nothing", path_of(request), f"{sender.name} sent {request}")
            )

    def _on_stored(self, event: Event) -> None:
        if event.record.key.plural == ZONES.plural:
            self._check_stalled(event.record.object())
        if event.record.key.plural != RECORD_SETS.plural:
            return
        record_set = event.record.object()
        view = self._views.get(record_set["spec"]["zoneRef"]["name"])
        if view is None:
            return
        view = self._at_active_place(view)
        was_programmed = event.previous is not None and _reports_programmed(event.previous.object())
        # A name server gives glue only in a referral.
        is_glue = view.provider == HOSTED and record_set["metadata"]["name"].startswith(DELEGATION_PREFIX)
        if _reports_programmed(record_set) and not was_programmed and not is_glue:
            self._check_programmed(view, record_set["spec"])

    def _check_stalled(self, zone: Object) -> None:
        status = zone.get("status", {})
        cause = status.get("blockedChange", {}).get("cause")
        # Right after an edit or a deletion, the whole status still describes the previous generation.
        is_stalled = any(each["type"] == "Stalled" for each in status.get("conditions", ()))
        if cause not in (None, "HiddenNames") and not is_stalled:
            name = zone["metadata"]["name"]
            message = f"{name} waits for the confirmation of {cause}, but is not Stalled"
            self.violations.append(Violation("wait_for_a_person_is_stalled", "recordset", message, name))

    def _at_active_place(self, view: View) -> View:
        zone = self._cluster.get(view.zone())
        if zone is None or not zone["spec"].get("moves"):
            return view
        zone_class = self._cluster.find(ZONE_CLASSES, namespace=PLATFORM, name=active_class_name(zone))
        if zone_class is None:
            return view
        spec = zone_class["spec"]
        provider = spec["provider"]["name"].partition(".")[0]
        return replace(view, provider=provider, group=spec.get("parameters", {}).get("serverGroup", ""))

    def _check_programmed(self, view: View, spec: Object) -> None:
        # With a health check or an alias, the answer need not be the declared addresses.
        if spec["type"] not in ("A", "AAAA") or spec.get("options", {}).keys() & {"routing", "alias"}:
            return
        if spec.get("disabled") and self._has_twin(spec):
            return
        # The zone has such records, but its name servers answer with a referral.
        if view.provider == HOSTED and self._is_below_cut(spec):
            return
        self.programmed_checks += 1
        expected = only() if spec.get("disabled") else only(*spec[spec["type"].lower()]["addresses"])
        if view.provider == HOSTED:
            name = f"{spec['name']}.{view.domain}"
            answers = {view.answer_of(each, name, spec["type"]) for each in self._cluster.stable_servers(view.group)}
        else:
            answers = view.answers(spec["name"], spec["type"])
        if answers - expected:
            message = f"{spec['name']} in {view.name} is Programmed as {expected}, but the answers are {answers}"
            path = "recordset" if view.provider == HOSTED else view.provider
            self.violations.append(Violation("programmed_is_true", path, message, view.name))

    def _is_below_cut(self, spec: Object) -> bool:
        if "." not in spec["name"]:
            return False
        others = (each for each in self._cluster.list(RECORD_SETS) if each["spec"]["type"] == "NS")
        accepted = (each["spec"] for each in others if (condition(each, "Accepted") or {}).get("status") != "False")
        cuts = (each["name"] for each in accepted if each["zoneRef"]["name"] == spec["zoneRef"]["name"])
        return any(spec["name"].endswith(f".{each}") for each in cuts)

    def _has_twin(self, spec: Object) -> bool:
        """Return whether another RecordSet asks for the same name and type."""
        specs = [each["spec"] for each in self._cluster.list(RECORD_SETS)]
        # A reference may leave out the namespace, as that of an included copy does.
        in_zone = [each for each in specs if each["zoneRef"]["name"] == spec["zoneRef"]["name"]]
        return sum((each["name"], each["type"]) == (spec["name"], spec["type"]) for each in in_zone) > 1


def _reports_programmed(record_set: Object) -> bool:
    return is_programmed(record_set) and "deletionTimestamp" not in record_set["metadata"]


def path_of(request: str) -> str:
    markers = {"UPDATE": "rfc2136", "ChangeResource": "route53", "/client/v4": "cloudflare", "POST /records": "webhook"}
    return next((path for marker, path in markers.items() if marker in request), API)


class Validator:
    """The registrar of a signed zone, and the resolvers that validate it whenever a name server changes its answers."""

    def __init__(self, view: View, *labels: str) -> None:
        self._view = view
        self.groups = [view.group]
        self._caches = ResolverCaches(view.domain)
        self._problems: list[str] = []
        names = [f"{label}.{view.domain}" for label in (ANCHOR, "missing", *labels)]
        self._questions = [(view.domain, "DNSKEY"), *((name, "A") for name in names)]
        view.cluster.listeners.append(self._register_ds)
        view.cluster.zone_listeners.append(lambda *_: self._observe())

    @property
    def status(self) -> Object:
        zone = self._view.cluster.get(self._view.zone())
        return dnssec_status(zone) if zone else {}

    def wait_until_secure(self) -> None:
        """Wait until the parent has the DS record and no rollover is in progress."""
        world = self._view.cluster.world
        world.poll_until(lambda: self.status.get("phase") == "Secure", lambda: f"the phase Secure: {self.status}", 3600)
        self.validate()

    def validate(self) -> None:
        """Raise AssertionError if a resolver would have rejected an answer, now or at any earlier time."""
        self._observe()
        assert self._caches.is_secure, "the parent has no DS record"
        assert not self._problems, self._problems[0]

    def _register_ds(self, event: Event) -> None:
        key = event.record.key
        if (key.plural, key.name) == (ZONES.plural, self._view.name) and (wanted := self.status.get("ds")):
            self._view.cluster.primary.set_records("test", self._view.domain, "DS", SIGNED_TTL, *wanted)
            rdatas = frozenset(dns.rdata.from_text("IN", "DS", each) for each in wanted)
            self._caches.see_ds("parent", rdatas, SIGNED_TTL, self._view.cluster.world.time())
            self._observe()

    def _observe(self) -> None:
        cluster = self._view.cluster
        now = cluster.world.time()
        for server in NAME_SERVERS:
            self._caches.forget(server, now)
        for server in [each for group in self.groups for each in cluster.ready_servers(group)]:
            for name, rdtype in self._questions:
                self._caches.see(server, cluster.query(server, name, rdtype), now)
        self._problems += self._caches.problems(now)


def count_warnings(cluster: Cluster) -> Counter[tuple[str, str, str]]:
    """Count the Warning Events by the name of their object, their reason and their message."""
    counts: Counter[tuple[str, str, str]] = Counter()
    for each in cluster.list(EVENTS):
        if each["type"] == "Warning":
            counts[each["involvedObject"]["name"], each["reason"], each["message"]] += each["count"]
    return counts
