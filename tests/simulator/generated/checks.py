"""Compares DNS with the model whenever a name server or a provider changes what it answers."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Final

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdata
from dns.rdatatype import RdataType

from controllers.api.group import ZONES
from dns_api.standalone.store.record import Event
from lib.kube.leader_election import LEASES
from tests.conformance.drivers import Record as ProviderRecord
from tests.simulator import faults
from tests.simulator.cluster import NAME_SERVERS, Cluster
from tests.simulator.generated.findings import Finding
from tests.simulator.generated.model import ABSENT, DELEGATED, Answer, Model, Place, Probe, Zone
from tests.simulator.resolver import ResolverCaches, proves_absence, proves_zone_cut
from tests.simulator.site import HOSTED, TTL
from tests.simulator.wildcards import WildcardMonitor

REGISTRY: Final = "test"
"""The parent of the top-level zones, on the cluster's `primary`."""
_ALWAYS_ASKED: Final = (("", "DNSKEY"), ("", "NS"), ("", "MX"), ("missing.", "A"))


class Checker:
    """Reports findings from `start` until `stop`. A *server* is the name of a name server or of a provider.

    Attributes:
        muted: The subjects that are not checked.
    """

    def __init__(self, cluster: Cluster, model: Model, report: Callable[[Finding], None]) -> None:
        self.muted: set[str] = set()
        self._cluster = cluster
        self._model = model
        self._report = report
        self._hooks = ExitStack()
        self._checked: dict[str, object] = {}
        """The process of each name server, and the revision of each provider, at its last check."""
        self._contents: dict[str, dict[str, set[ProviderRecord]]] = {}
        self._caches: dict[Zone, ResolverCaches] = {}
        self._questions: dict[Zone, set[tuple[str, str]]] = {}
        self._replies: dict[tuple[str, str, str], tuple[dns.message.Message, bool]] = {}
        self._outlasting: set[tuple[str, Zone]] = set()
        """The servers and children of deletions. Such a child must outlast its cut, as `_check_referrals` demands."""
        self._current: dict[str, dict[tuple[str, str], dns.message.Message]] = {}
        self._referred_at: dict[Zone, dict[str, float | None]] = {}
        """When each server last referred clients to a child, or None if it still does."""

    def start(self) -> None:
        cluster = self._cluster
        cluster.listeners.append(self._on_write)
        self._hooks.callback(cluster.listeners.remove, self._on_write)
        cluster.zone_listeners.append(self._on_zone_change)
        self._hooks.callback(cluster.zone_listeners.remove, self._on_zone_change)
        for provider in cluster.backends:
            self._hooks.enter_context(faults.after_provider_write(cluster, provider, self._check_providers))
        self._hooks.enter_context(WildcardMonitor(cluster, self._report_lost_name).running())
        self.check_everything()

    def _report_lost_name(self, domain: str, message: str) -> None:
        if domain not in self.muted:
            self._report(Finding("name_keeps_its_wildcard", domain, message))

    def stop(self) -> None:
        self._hooks.close()

    def check_everything(self) -> None:
        for server in NAME_SERVERS:
            if self._cluster.processes[server].is_dead:  # Its answers would otherwise count as served until it returns.
                self._forget(server)
        self._checked.clear()
        self._on_write(None)

    def empty_caches(self, zone: Zone) -> None:
        """Start to validate a zone afresh, after a procedure that is documented to interrupt validation."""
        self._caches.pop(zone, None)
        self._replies.clear()
        self.check_everything()

    def forget_place(self, zone: Zone, place: Place) -> None:
        """Note that a move has ended. The referrals that it has put out of sight can no longer be followed."""
        if place != zone.place:
            self._caches.pop(zone, None)
            self._replies.clear()
            for child in (zone, *self._model.children_of(zone.included or zone)):
                self._referred_at.pop(child, None)
        self.check_everything()

    def divergences(self, probes: list[Probe] | None = None, *, is_settled: bool = True) -> Iterator[Finding]:
        """Yield a finding for each probe that does not have its final answer.

        Unless `is_settled`, this leaves out the name servers that controllers need not have waited for.
        """
        self._read_providers()
        self._current.clear()
        for probe in self._model.probes() if probes is None else probes:
            servers = self._servers_of(probe.place)
            if not is_settled and probe.place.group is not None:
                servers = list(self._cluster.stable_servers(probe.place.group))
            answers = {self._ask(each, probe) for each in servers}
            if answers - probe.final() and str(probe) not in self.muted:
                message = f"the answers are {_show(answers)}, and not {_show(probe.final())}"
                yield _finding_of(probe, "everything_converges", message)
        if probes is None:
            yield from self._wrong_delegations()

    def ttls_of(self, probe: Probe) -> set[int]:
        """Return the TTLs with which the servers answer a question."""
        self._read_providers()
        found = set()
        for server in self._servers_of(probe.place):
            if server in NAME_SERVERS:
                answer = self._query(server, probe.name, probe.type).answer
                found |= {each.ttl for each in answer if each.rdtype.name == probe.type}
            else:
                records = self._contents[server].get(probe.domain, ())
                found |= {each[2] for each in records if each[:2] == (probe.name, probe.type)}
        return found

    # When to check

    def _on_write(self, event: Event | None) -> None:
        checked_before = dict(self._checked)
        for server, group in NAME_SERVERS.items():
            process = self._cluster.processes[server]
            if server not in self._cluster.ready_servers(group):
                self._forget(server)
            elif self._checked.get(server) is not process:
                self._checked[server] = process
                self._current.pop(server, None)
                self._check_name_server(server, None)
        self._check_providers()
        # Other writes change no answer by themselves. The registrar follows Zones, and Leases show that time passes.
        is_relevant = event is None or event.record.key.plural in (ZONES.plural, LEASES.plural)
        if is_relevant or self._checked != checked_before:
            self._validate()

    def _on_zone_change(self, server: str, domain: str) -> None:
        self._current.pop(server, None)
        is_reached = server in self._cluster.ready_servers(NAME_SERVERS[server])
        if is_reached and self._checked.get(server) is self._cluster.processes[server]:
            self._check_name_server(server, domain)
            self._validate()
        else:
            self._forget(server)

    def _forget(self, server: str) -> None:
        if self._checked.pop(server, None) is None:
            return
        self._replies = {key: reply for key, reply in self._replies.items() if key[0] != server}
        for caches in self._caches.values():
            caches.forget(server, self._cluster.world.time())
        for child in self._referred_at:
            self._note_referral(child, server, is_given=False)

    def _check_name_server(self, server: str, changed: str | None) -> None:
        """Check the names at or below the domain `changed`, or else all."""
        place = Place(HOSTED, NAME_SERVERS[server])
        probes = [each for each in self._model.probes() if each.place == place and _is_within(each.name, changed)]
        for probe in probes:
            self._check(server, self._cluster.processes[server], probe)
        for zone in self._signable_zones():
            if zone.place == place and _is_within(zone.domain, changed):
                self._fill_caches(server, zone, [each for each in probes if each.domain == zone.domain])
        self._check_referrals()

    def _check_providers(self) -> None:
        changed = self._read_providers()
        # The operator of the external provider changes one record at a time, whenever it pleases.
        for provider in (each for each in changed if each != "external"):
            for probe in (each for each in self._model.probes() if each.place.provider == provider):
                self._check(provider, provider, probe)
        if changed:
            self._check_referrals()
            self._validate()

    def _read_providers(self) -> list[str]:
        """Read the zones of the providers that may have changed, and return their names."""
        changed = []
        for provider, backend in self._cluster.backends.items():
            contents = dict(backend.zones())
            if contents != self._contents.get(provider) or provider not in self._checked:
                self._contents[provider] = self._checked[provider] = contents
                changed.append(provider)
        return changed

    # Answers

    def _check(self, server: str, instance: object, probe: Probe) -> None:
        """Check one answer. `instance` changes when a server restarts, because its cache may then be a little older."""
        answer = self._ask(server, probe)
        if probe.kind == "delegation":
            self._note_referral(probe.zones[0], server, is_given=answer == DELEGATED)
        possible = self._model.possible(instance, probe)
        if answer in possible:
            self._model.observe(instance, probe, answer)
        elif str(probe) not in self.muted:
            promise = self._model.broken_promise(probe, answer)
            message = f"{server} answers {_show({answer})}, and not {_show(possible)}"
            self._report(_finding_of(probe, promise, message))

    def _query(self, server: str, name: str, rdtype: str) -> dns.message.Message:
        """Ask a name server again only after it has changed a zone or restarted, and once after every step."""
        if self._checked.get(server) is not self._cluster.processes[server]:
            return self._cluster.query(server, name, rdtype)
        replies = self._current.setdefault(server, {})
        if (name, rdtype) not in replies:
            replies[name, rdtype] = self._cluster.query(server, name, rdtype)
        return replies[name, rdtype]

    def _servers_of(self, place: Place) -> list[str]:
        return [place.provider] if place.group is None else list(self._cluster.ready_servers(place.group))

    def _ask(self, server: str, probe: Probe) -> Answer:
        values = self._lookup(server, probe.domain, probe.name, probe.type)
        if values and probe.name.startswith("api.store.open."):
            # Without records of its own, this name gets the wildcard's answer, as its siblings do.
            sibling = probe.name.replace("api", "any", 1)
            if values == self._lookup(server, probe.domain, sibling, probe.type):
                return ABSENT
        return DELEGATED if probe.kind == "delegation" and values else values

    def _lookup(self, server: str, domain: str, name: str, rdtype: str) -> Answer:
        """Return the values that a server has for a name. For type NS, those of a referral count."""
        if server in NAME_SERVERS:
            reply = self._query(server, name, rdtype)
            rrsets = [*reply.answer, *reply.authority] if rdtype == "NS" else reply.answer
            found = [each for each in rrsets if each.rdtype.name == rdtype and each.name == reply.question[0].name]
            return frozenset(str(rdata).strip('"') for each in found for rdata in each)
        records = self._contents[server].get(domain, set())
        apexes = set(self._contents[server]) if server == "webhook" else {domain}  # It lists all zones as one.
        cuts = [owner for owner, kind, _, _ in records if kind == "NS" and owner not in apexes]
        if rdtype not in ("NS", "DS") and any(_is_within(name, each) for each in cuts):
            return ABSENT
        return frozenset(text.strip('"') for owner, kind, _, text in records if (owner, kind) == (name, rdtype))

    # Delegations

    def _note_referral(self, child: Zone, server: str, *, is_given: bool) -> None:
        times = self._referred_at.setdefault(child, {})
        if is_given:
            times[server] = None
        elif server in times and times[server] is None:
            times[server] = self._cluster.world.now

    def _check_referrals(self) -> None:
        """A delegation that outlives its zone, even in a cache, lets someone else take the name."""
        now = self._cluster.world.now
        for child, times in self._referred_at.items():
            is_cached = any(each is None or now < each + TTL for each in times.values())
            servers = self._servers_of(child.place)
            is_served = any(self._name_servers_of(each, child) for each in servers)
            subject = f"delegation of {child}"
            if is_cached and servers and not is_served and not child.is_abandoned and subject not in self.muted:
                message = "resolvers can still have the delegation, but the zone is gone"
                self._report(Finding("delegation_leads_to_its_zone", subject, message, (child,), "delegation"))

    def _name_servers_of(self, server: str, zone: Zone) -> Answer:
        """Return the NS records at the apex, if the server has the zone. A provider need not list its own."""
        if server not in NAME_SERVERS:
            if zone.domain not in self._contents[server]:
                return ABSENT
            return self._lookup(server, zone.domain, zone.domain, "NS") or DELEGATED
        is_authoritative = self._query(server, zone.domain, "NS").flags & dns.flags.AA
        return self._lookup(server, zone.domain, zone.domain, "NS") if is_authoritative else ABSENT

    def _wrong_delegations(self) -> Iterator[Finding]:
        for probe in self._model.probes():
            if probe.kind != "delegation" or probe.final() != {DELEGATED} or str(probe) in self.muted:
                continue
            child = probe.zones[0]
            child_server = self._servers_of(child.place)[0]
            wanted = self._name_servers_of(child_server, child)
            for server in self._servers_of(probe.place):
                found = self._lookup(server, probe.domain, probe.name, "NS")
                has_other_servers = wanted != DELEGATED and _absolute(found) != _absolute(wanted)
                inner = [each for each in _absolute(found) if _is_within(each, child.domain)]
                glue = {each: self._glue(server, probe.domain, each) for each in inner}
                addresses = {each: self._lookup(child_server, child.domain, each, "A") for each in inner}
                if has_other_servers or glue != addresses:
                    message = f"{server} refers to {_show({found})} {glue}, and not to {_show({wanted})} {addresses}"
                    yield Finding("everything_converges", str(probe), message, probe.zones, probe.kind)

    def _glue(self, server: str, domain: str, name: str) -> Answer:
        if server not in NAME_SERVERS:
            return frozenset(each[3] for each in self._contents[server][domain] if each[:2] == (name, "A"))
        reply = self._query(server, name, "A")
        rrsets = [each for each in (*reply.answer, *reply.additional) if each.name == reply.question[0].name]
        return frozenset(str(rdata) for each in rrsets if each.rdtype == RdataType.A for rdata in each)

    # DNSSEC

    def _signable_zones(self) -> list[Zone]:
        public = [each for each in self._model.zones if each.place == self._model.public and not each.is_abandoned]
        return [each for each in public if f"signatures of {each}" not in self.muted]

    def _fill_caches(self, server: str, zone: Zone, probes: list[Probe]) -> None:
        caches = self._caches.setdefault(zone, ResolverCaches(zone.domain))
        # A question stays when the model drops its probe, because its last answer would otherwise count as served.
        questions = self._questions.setdefault(zone, {(prefix + zone.domain, kind) for prefix, kind in _ALWAYS_ASKED})
        questions |= {(each.name, each.type) for each in probes if each.kind == "record"}
        for name, rdtype in sorted(questions):
            reply = self._query(server, name, rdtype)
            # A child's reply can stay the same while the parent is signed. Only from then on is the cut proven.
            is_from_child = self._is_answered_by_child(server, zone, name)
            last_reply, was_from_child = self._replies.get((server, name, rdtype), (None, False))
            if last_reply is reply and was_from_child == is_from_child:
                continue
            self._replies[server, name, rdtype] = reply, is_from_child
            is_from_parent = _is_signed_by_parent(reply, zone) and not self._name_servers_of(server, zone)
            if is_from_parent or is_from_child:
                reply = dns.message.make_response(dns.message.make_query(name, rdtype))  # Nothing of it is this zone's.
            caches.see(server, reply, self._cluster.world.time())
            if caches.is_secure and _is_denial_by(reply, zone) and not proves_absence(reply):
                self._report_bogus(zone, f"{server} does not prove that {name} has no {rdtype} record")

    def _is_answered_by_child(self, server: str, zone: Zone, name: str) -> bool:
        """Return whether a child has taken over a name. Until the cut is proven, resolvers use the parent's keys."""
        for child in self._model.children_of(zone):
            if _is_within(name, child.domain) and self._name_servers_of(server, child):
                return proves_zone_cut(self._query(server, child.domain, "DS"))
        return False

    def _validate(self) -> None:
        now = self._cluster.world.time()
        for zone in self._signable_zones():
            caches = self._caches.get(zone)
            if caches is None:
                continue
            self._see_parent(zone, caches)
            if problem := next(caches.problems(now), None):
                self._report_bogus(zone, problem)

    def _see_parent(self, zone: Zone, caches: ResolverCaches) -> None:
        now = self._cluster.world.time()
        if zone.parent is None:
            found = self._cluster.primary.zones[dns.name.from_text(REGISTRY)].get_rdataset(f"{zone.domain}.", "DS")
            caches.see_ds(REGISTRY, frozenset(found or ()), found.ttl if found else 0, now)
            return
        parent = zone.parent
        for server in self._servers_of(parent.place):
            if server in NAME_SERVERS:
                self._see_hosted_parent(server, zone, caches)
                continue
            records = [
                each for each in self._contents[server].get(parent.domain, ()) if each[:2] == (zone.domain, "DS")
            ]
            rdatas = frozenset(dns.rdata.from_text("IN", "DS", each[3]) for each in records)
            caches.see_ds(server, rdatas, records[0][2] if records else 0, now)

    def _see_hosted_parent(self, server: str, zone: Zone, caches: ResolverCaches) -> None:
        reply = self._query(server, zone.domain, "DS")
        found = next((each for each in reply.answer if each.rdtype == RdataType.DS), None)
        caches.see_ds(server, frozenset(found or ()), found.ttl if found else 0, self._cluster.world.time())
        assert zone.parent is not None
        parent_caches = self._caches.get(zone.parent)
        is_parent_secure = parent_caches is not None and parent_caches.is_secure
        subject = f"zone cut of {zone}"
        is_denied = is_parent_secure and self._name_servers_of(server, zone) and not proves_zone_cut(reply)
        if zone.exists.target is False:
            self._outlasting.add((server, zone))
        elif not zone.exists.is_changing or not self._name_servers_of(server, zone):
            self._outlasting.discard((server, zone))
        if is_denied and (server, zone) not in self._outlasting:
            message = f"{server} answers from the child, while the signed parent proves that there is none"
            self._report(Finding("signed_zone_validates", subject, message, (zone, zone.parent), "cut"))

    def _report_bogus(self, zone: Zone, message: str) -> None:
        self._report(Finding("signed_zone_validates", f"signatures of {zone}", message, (zone,), "signature"))


def _finding_of(probe: Probe, promise: str, message: str) -> Finding:
    return Finding(promise, str(probe), message, probe.zones, probe.kind, probe.record)


def _is_denial_by(reply: dns.message.Message, zone: Zone) -> bool:
    origins = [each.name.to_text(omit_final_dot=True) for each in reply.authority if each.rdtype == RdataType.SOA]
    return not reply.answer and origins == [zone.domain]


def _is_signed_by_parent(reply: dns.message.Message, zone: Zone) -> bool:
    """Resolvers validate an answer with the keys of its signer (RFC 4035 section 5.3.1)."""
    signers = {str(rdata.signer) for each in reply.answer if each.rdtype == RdataType.RRSIG for rdata in each}
    return zone.parent is not None and signers == {f"{zone.parent.domain}."}


def _is_within(name: str, domain: str | None) -> bool:
    return domain is None or name == domain or name.endswith(f".{domain}")


def _absolute(names: Answer) -> set[str]:
    return {each.removesuffix(".") for each in names}


def _show(answers: set[Answer]) -> str:
    return " or ".join(sorted(",".join(sorted(each)) or "nothing" for each in answers))
