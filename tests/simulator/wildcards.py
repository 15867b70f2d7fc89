"""The monitor for names that lose a wildcard to an automatic record. It resolves names by itself, from published records."""

from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Final

import dns.name
import dns.rdatatype

from controllers.api.endpoint_group import MANAGED_BY_LABEL, OWNER_NAME_LABEL
from controllers.api.group import RECORD_SETS, ZONES
from dns_api.standalone.store.record import Event
from tests.simulator import faults
from tests.simulator.cluster import Cluster, Object

type Content = frozenset[tuple[str, str]]
"""The absolute names and the types of a zone's record sets."""
_ADDRESS_TYPES: Final = ("A", "AAAA", "CNAME")


def _above(name: str, domain: str) -> list[str]:
    """Return the names between a name and its zone's domain, the nearest first."""
    labels = name.removesuffix(domain).split(".")[:-1]
    return [".".join([*labels[start:], domain]) for start in range(1, len(labels))]


def resolve(content: Content, domain: str, name: str, *, ignores_empty_names: bool = False) -> set[str]:
    """Return the address types that a name has, by RFC 4592 or as on Cloudflare's standard name servers."""
    existing = {owner for owner, _ in content}
    if not ignores_empty_names:
        existing |= {each for owner in existing for each in _above(owner, domain)}
    owner = name
    if name not in existing:
        for encloser in (*_above(name, domain), domain):
            owner = f"*.{encloser}"
            if owner in existing or encloser in existing:
                break
    return {kind for kind in _ADDRESS_TYPES if (owner, kind) in content}


class WildcardMonitor:
    """Reports each write after which a name lacks an address that it had, and would have without automatic records."""

    def __init__(self, cluster: Cluster, report: Callable[[str, str], None]) -> None:
        self.checks = 0
        self._cluster = cluster
        self._report = report
        self._before: dict[tuple[str, str], Content] = {}
        self._stand_ins: set[tuple[str, str]] = set()
        """The relative names and types that have ever had a stand-in."""
        self._others: dict[tuple[str, str], dict[str, bool]] = defaultdict(dict)
        """The UIDs of the other RecordSets at each relative name and type, and whether they are those of sources."""

    @contextmanager
    def running(self) -> Iterator[WildcardMonitor]:
        cluster = self._cluster
        with ExitStack() as stack:
            for each in cluster.list(RECORD_SETS):
                self._note(each)
            for listeners, listener in ((cluster.listeners, self._on_write), (cluster.zone_listeners, self._on_swap)):
                listeners.append(listener)
                stack.callback(listeners.remove, listener)
            for provider in cluster.backends.keys() - {"external"}:
                stack.enter_context(faults.after_provider_write(cluster, provider, partial(self._on_batch, provider)))
            yield self

    def _on_write(self, event: Event) -> None:
        if event.record.key.plural == RECORD_SETS.plural:
            self._note(event.record.object())

    def _note(self, record_set: Object) -> None:
        metadata, spec = record_set["metadata"], record_set["spec"]
        key, labels = (spec["name"], spec["type"]), metadata.get("labels", {})
        if labels.get(MANAGED_BY_LABEL) == "dns-api-wildcard":
            self._stand_ins.add(key)
        elif "deletionTimestamp" in metadata and not metadata.get("finalizers"):
            self._others[key].pop(metadata["uid"], None)
        elif labels.get(MANAGED_BY_LABEL) != "dns-api-include":
            self._others[key][metadata["uid"]] = OWNER_NAME_LABEL in labels

    def _on_swap(self, server: str, domain: str) -> None:
        zone = self._cluster.served_zones(server).get(dns.name.from_text(domain).to_wire())
        rrsets = [each for sets in zone.index.sets.values() for each in sets.values()] if zone is not None else []
        if not any(each.owner.startswith(b"\x01*") for each in rrsets):
            rrsets = []
        names = ((dns.name.from_wire(each.owner, 0)[0].to_text(True), each.rdtype) for each in rrsets)
        content = frozenset((name, dns.rdatatype.to_text(kind)) for name, kind in names)
        self._check(
            server, domain, frozenset(each for each in content if each[1] not in ("NSEC", "RRSIG")), is_hosted=True
        )

    def _on_batch(self, provider: str) -> None:
        for domain, records in self._cluster.backends[provider].zones():
            content = frozenset((name.replace("\\052", "*"), kind) for name, kind, _, _ in records)
            self._check(provider, domain.removesuffix("."), content, is_hosted=False)

    def _check(self, server: str, domain: str, content: Content, *, is_hosted: bool) -> None:
        before = self._before.get((server, domain), frozenset())
        self._before[server, domain] = content
        zones = (each for each in self._cluster.list(ZONES) if each["spec"]["domainName"] == domain)
        if not content or any("deletionTimestamp" in each["metadata"] for each in zones):
            return  # The records of a deleted Zone go in any order.

        keys = {each: (each[0].removesuffix(f".{domain}"), each[1]) for each in content}
        stand_ins = {each for each, key in keys.items() if key in self._stand_ins and not self._others.get(key)}
        challenges = {(name, kind) for name, kind in content if kind == "TXT" and name.startswith("_acme-challenge.")}
        generated = {each for each, key in keys.items() if set(self._others.get(key, {}).values()) == {True}}
        hostnames = {each for each in generated if is_hosted and not each[0].startswith("*")}
        ordinary = content - stand_ins - challenges - hostnames
        ask = partial(resolve, domain=domain, ignores_empty_names=server == "cloudflare")
        hosts = {each for name, _ in content - ordinary for each in (name, *_above(name, domain))}
        sources = {name for name, _ in hostnames}
        for host in sorted(each for each in hosts if not each.startswith(("_", "*")) and each != domain):
            if not sources.isdisjoint((host, *_above(host, domain))):
                continue
            for name in (host, f"any.{host}"):
                owed = ask(before, name=name) & ask(ordinary, name=name)
                self.checks += bool(owed)
                if lost := owed - ask(content, name=name):
                    self._report(domain, f"{name} has lost {', '.join(sorted(lost))} of its wildcard at {server}")
