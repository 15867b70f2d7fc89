"""Checks that run at every write, in all tests of the table and in generated runs."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field

import dns.dnssec
import dns.exception
import dns.message
import dns.name
import dns.rdataclass
import dns.rdatatype
import dns.rrset

from controllers.api.derived import DELEGATION_PREFIX
from controllers.api.group import RECORD_SETS, ZONES
from operations.backup import dnssec_status
from operations.restore import PAUSED
from standalone.store.record import Event
from tests.product.harness import is_programmed
from tests.simulation import faults
from tests.simulation.cluster import API, MANAGERS, Cluster, Object
from tests.simulation.site import ANCHOR, HOSTED, SIGNED_TTL, Site, View, only
from tests.simulation.world import Process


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

    def watch(self, site: Site) -> None:
        self._views |= {view.name: view for view in site.views}

    def stop_watching(self) -> None:
        self._views.clear()

    def _on_sent(self, sender: Process, request: str) -> None:
        # Every replica competes for the Lease, and sends the Events that it recorded while it led.
        is_exempt = "/leases" in request or "/events" in request
        # A restore takes the Lease before it has expired, and then waits until the leader has noticed.
        leader = self._cluster.leader
        is_deposed = sender.name in MANAGERS and leader not in (sender.name, PAUSED["holderIdentity"])
        if is_deposed and not is_exempt:
            self.violations.append(
                Violation("deposed_leader_writes_nothing", path_of(request), f"{sender.name} sent {request}")
            )

    def _on_stored(self, event: Event) -> None:
        if event.record.key.plural != RECORD_SETS.plural:
            return
        record_set = event.record.object()
        view = self._views.get(record_set["spec"]["zoneRef"]["name"])
        if view is None:
            return
        was_programmed = event.previous is not None and _reports_programmed(event.previous.object())
        evictions = (self._cluster.get(view.zone()) or {}).get("spec", {}).get("evictions", ())
        is_evicted = any(each.get("name") == record_set["spec"]["name"] for each in evictions)
        # A name server gives glue only in a referral.
        is_glue = view.provider == HOSTED and record_set["metadata"]["name"].startswith(DELEGATION_PREFIX)
        if _reports_programmed(record_set) and not was_programmed and not is_evicted and not is_glue:
            self._check_programmed(view, record_set["spec"])

    def _check_programmed(self, view: View, spec: Object) -> None:
        # With a health check or an alias, the answer need not be the declared addresses.
        if spec["type"] not in ("A", "AAAA") or spec.get("options", {}).keys() & {"routing", "alias"}:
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


def _reports_programmed(record_set: Object) -> bool:
    return is_programmed(record_set) and "deletionTimestamp" not in record_set["metadata"]


def path_of(request: str) -> str:
    markers = {"UPDATE": "rfc2136", "ChangeResource": "route53", "/client/v4": "cloudflare", "POST /records": "webhook"}
    return next((path for marker, path in markers.items() if marker in request), API)


@dataclass
class Validator:
    """The registrar of a signed zone, and resolvers that cache its DS and DNSKEY sets for their full TTL."""

    view: View
    _cached: dict[tuple[str, frozenset[str]], tuple[dns.rrset.RRset, float]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.view.cluster.listeners.append(self._register_ds)

    @property
    def status(self) -> Object:
        zone = self.view.cluster.get(self.view.zone())
        return dnssec_status(zone) if zone else {}

    @property
    def key_signing_keys(self) -> set[int]:
        return {each["tag"] for each in self.status.get("keys", ()) if each["role"] == "KSK"}

    def wait_until_secure(self) -> None:
        """Validate often until the parent has the DS record and no rollover is in progress."""
        world = self.view.cluster.world
        deadline = world.now + 3600
        while self.status.get("phase") != "Secure":
            assert world.now < deadline, f"{self.view.name} did not become secure: {self.status}"
            self.validate()
            world.sleep(SIGNED_TTL / 2)

    def _register_ds(self, event: Event) -> None:
        key, domain = event.record.key, self.view.domain
        if (key.plural, key.name) == (ZONES.plural, self.view.name) and (wanted := self.status.get("ds")):
            self._remember_ds()
            self.view.cluster.primary.set_records("test", domain, "DS", SIGNED_TTL, *wanted)

    def validate(self, *labels: str) -> None:
        """Raise AssertionError unless a resolver accepts the answers of each server, whatever it has cached."""
        cluster, origin = self.view.cluster, dns.name.from_text(self.view.domain)
        self._remember_ds()
        for server in cluster.ready_servers(self.view.group):
            reply = cluster.query(server, self.view.domain, "DNSKEY")
            keys = reply.get_rrset(reply.answer, origin, dns.rdataclass.IN, dns.rdatatype.DNSKEY)
            if not self._in_cache("DS"):
                continue  # Resolvers treat the zone as unsigned.
            assert keys is not None, f"{server} has no DNSKEY set for {origin}"
            self._remember("DNSKEY", keys)
            for ds_set in self._in_cache("DS"):
                trusted = [key for key in keys if dns.dnssec.make_ds(origin, key, "SHA256") in ds_set]
                assert trusted, f"{server} has no key for the DS set {ds_set}"
                self._validate_reply(server, reply, dns.rrset.from_rdata_list(origin, keys.ttl, trusted))
            for label in (ANCHOR, "missing", *labels):
                reply = cluster.query(server, f"{label}.{self.view.domain}", "A")
                for cached_keys in self._in_cache("DNSKEY"):
                    self._validate_reply(server, reply, cached_keys)

    def _validate_reply(self, server: str, reply: dns.message.Message, keys: dns.rrset.RRset) -> None:
        section = reply.answer or reply.authority
        assert section, f"{server} sent an empty response to {reply.question}"
        for rrset in (each for each in section if each.rdtype != dns.rdatatype.RRSIG):
            signatures = reply.get_rrset(section, rrset.name, rrset.rdclass, dns.rdatatype.RRSIG, rrset.rdtype)
            assert signatures is not None, f"{server} has no signature for {rrset}"
            try:
                dns.dnssec.validate(rrset, signatures, {keys.name: keys}, now=self.view.cluster.world.time())
            except dns.exception.ValidationFailure as error:
                raise AssertionError(f"{rrset} from {server} does not validate: {error}") from error

    def _remember_ds(self) -> None:
        parent = self.view.cluster.primary.zones[dns.name.from_text("test")]
        with suppress(KeyError):
            self._remember("DS", parent.find_rrset(f"{self.view.domain}.", "DS"))

    def _remember(self, kind: str, rrset: dns.rrset.RRset) -> None:
        self._cached[kind, frozenset(map(str, rrset))] = rrset, self.view.cluster.world.now + rrset.ttl

    def _in_cache(self, kind: str) -> list[dns.rrset.RRset]:
        now = self.view.cluster.world.now
        return [rrset for (each, _), (rrset, expiry) in self._cached.items() if each == kind and expiry > now]
