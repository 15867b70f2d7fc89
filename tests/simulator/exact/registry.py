"""The parent of a signed zone, its registrar, and the resolvers that validate it. None of them is in a hurry."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

import dns.message
import dns.rdata

from controllers.api.group import ZONES
from dns_api.standalone.store.record import Event
from tests.simulator.cluster import PRIMARY_PORT, Cluster, Object
from tests.simulator.exact.checks import Observations
from tests.simulator.exact.model import Zone
from tests.simulator.exact.tenancy import OWNER
from tests.simulator.generated.dice import Dice
from tests.simulator.primary import FakePrimary
from tests.simulator.resolver import ResolverCaches
from tests.simulator.site import TTL
from tests.simulator.world import LOOPBACK

PARENT: Final = "test"
SECOND_PARENT_PORT: Final = 5305
_SECONDARY: Final = "secondary"


class Registry:
    """Each time is sometimes the longest, so that no wait of a rollover can substitute for another."""

    def __init__(
        self, cluster: Cluster, zone: Zone, seen: Observations, dice: Dice, fail: Callable[[str], None]
    ) -> None:
        self._cluster = cluster
        self._zone = zone
        self._seen = seen
        self._fail = fail
        self._caches = ResolverCaches(zone.domain)
        self._replies: dict[tuple[str, object], dns.message.Message] = {}
        self._requested: list[str] = []
        self._ready: set[str] = set()
        self._soa_ttl_s = dice.pick("SOA TTL", (10, 90))
        self._ds_ttl_s = dice.pick("DS TTL", (10, 110))
        self._propagation_s = dice.pick("propagation", (0, 30))
        second = FakePrimary(SECOND_PARENT_PORT)
        self._parent_delays_s = {cluster.primary: dice.pick("registrar", (0.0, 20.0))}
        self._parent_delays_s[second] = self._parent_delays_s[cluster.primary] + dice.pick("lag", (0.0, 140.0))
        for parent in self._parent_delays_s:
            parent.add_zone(PARENT)
            parent.set_records(PARENT, zone.domain, "NS", TTL, f"ns-{zone}.{zone.domain}.")
        cluster.world.spawn("registry", _serve(second))

    @property
    def parameters(self) -> Object:
        """The parameters of the ZoneClass that describe all this."""
        servers = [f"{LOOPBACK}:{each}" for each in (PRIMARY_PORT, SECOND_PARENT_PORT)]
        dnssec = {"propagationDelay": self._propagation_s, "parentServers": servers, "parentCheckInterval": 5}
        return {"dnssec": dnssec, "soa": {"ttl": self._soa_ttl_s}, "negativeTTL": 10}

    @property
    def status(self) -> Object:
        stored = self._cluster.find(ZONES, namespace=OWNER, name=self._zone.name) or {}
        return dict(stored.get("status", {}).get("provider", {}).get("data", {}).get("dnssec", {}))

    def start(self) -> None:
        self._cluster.listeners += [self._follow_status, self._follow_readiness]
        self._cluster.zone_listeners.append(self._on_zone_change)
        self.validate()

    def validate(self) -> None:
        for server in self._cluster.ready_servers(""):
            self._ask(server)
        self._check()

    def _follow_readiness(self, _event: Event) -> None:
        """Resolvers reach only the name servers that are ready."""
        ready = set(self._cluster.ready_servers(""))
        left, joined, self._ready = self._ready - ready, ready - self._ready, ready
        for server in left:
            self._caches.forget(server, self._cluster.world.time())
            self._replies = {key: reply for key, reply in self._replies.items() if key[0] != server}
        for server in sorted(joined):
            self._ask(server)

    def _follow_status(self, event: Event) -> None:
        if (event.record.key.plural, event.record.key.name) != (ZONES.plural, self._zone.name):
            return
        status = self.status
        is_disabling = status.get("phase") == "Disabling"
        wanted = [] if is_disabling else status.get("ds", [])
        if wanted == self._requested or not (wanted or is_disabling):
            return
        self._requested = wanted
        for parent, delay_s in self._parent_delays_s.items():
            self._cluster.user.loop.call_later(delay_s, self._register, parent, wanted)

    def _register(self, parent: FakePrimary, records: list[str]) -> None:
        parent.set_records(PARENT, self._zone.domain, "DS", self._ds_ttl_s, *records)
        rdatas = frozenset(dns.rdata.from_text("IN", "DS", each) for each in records)
        self._caches.see_ds(str(parent.port), rdatas, self._ds_ttl_s, self._cluster.world.time())
        self._check()

    def _on_zone_change(self, server: str, domain: str) -> None:
        if domain == self._zone.domain and server in self._cluster.ready_servers(""):
            self._ask(server)
            self._check()

    def _ask(self, server: str) -> None:
        replies = self._seen.messages(self._zone, server)
        replies["@", "DNSKEY"] = self._cluster.query(server, self._zone.domain, "DNSKEY")
        self._cache(server, replies)
        if server == "ns-0" and self._propagation_s:
            self._cluster.user.loop.call_later(self._propagation_s - 1, partial(self._cache, _SECONDARY, replies))

    def _cache(self, server: str, replies: dict[tuple[str, str], dns.message.Message]) -> None:
        for key, reply in replies.items():
            if self._replies.get((server, key)) is not reply:
                self._replies[server, key] = reply
                self._caches.see(server, reply, self._cluster.world.time())

    def _check(self) -> None:
        if problem := next(self._caches.problems(self._cluster.world.time()), None):
            self._fail(problem)


async def _serve(primary: FakePrimary) -> None:
    async with primary.serving():
        await asyncio.Future()
