"""Checks that a domain at a cloud gets no private address of a source, and nothing of a private child Zone."""

from collections.abc import Callable
from typing import Final

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from tests.product.harness import condition
from tests.simulator.cluster import Cluster, Object
from tests.simulator.generated.reachability import PRIVATE_NETWORK, PRIVATE_PREFIXES, find_reachability
from tests.simulator.generated.values import CHILD, DOMAIN
from tests.simulator.site import PLATFORM

REMOVAL_S: Final = 400.0
"""The time in which a delegation must go after its child has become private. Route 53 can have two changes pending."""


class PrivateChildMonitor:
    """The edits are random, so the monitor reads from the stored objects what the user has declared.

    A hosted parent needs no monitor. It shares its name servers with the child, or the child is in another view.
    """

    def __init__(self, cluster: Cluster, provider: str, report: Callable[[str], None]) -> None:
        self._cluster = cluster
        self._backend = cluster.backends.get(provider)
        self._report = report
        self._has_been_delegable = False
        self._has_allowed_private_addresses = False
        self._undelegated_from: float | None = None
        """The time from which the parent must not have the child's name servers. None unless the child is private."""
        self._later_addresses: dict[str, set[str]] = {}

    def read_declarations(self) -> None:
        """Note the state after an upgrade."""
        for zone in (*self._zones_of(DOMAIN), *self._zones_of(CHILD)):
            excluded = zone["spec"].get("sources", {}).get("excludeNetworks", ["private"])
            self._has_allowed_private_addresses |= "private" not in excluded
        children = self._zones_of(CHILD)
        if not children:
            return
        if not all(map(self._is_private, children)):
            self._has_been_delegable = True
            self._undelegated_from = None
        elif self._undelegated_from is None:
            self._undelegated_from = self._cluster.world.now + (REMOVAL_S if self._has_been_delegable else 0.0)

    def note_new_addresses(self, hostname: str, addresses: set[str]) -> None:
        """Note that a source is about to get these addresses, after the last upgrade has taken effect."""
        if self._undelegated_from is None or not hostname.endswith(f".{CHILD}"):
            return
        is_covered = any(each["spec"].get("sources", {}).get("coverChildZones") for each in self._zones_of(DOMAIN))
        # A child that has never been accepted takes no names from its parent.
        is_accepted = any((condition(each, "Accepted") or {}).get("status") == "True" for each in self._zones_of(CHILD))
        if is_accepted and not is_covered:
            self._later_addresses[hostname] = addresses

    def check(self, *_cause: object) -> None:
        if self._backend is None:
            return
        records = dict(self._backend.zones()).get(DOMAIN, ())
        for name, rdtype, _, text in sorted(records):
            is_glue = name.endswith(CHILD) and not name.startswith("app.")
            if text.startswith(PRIVATE_PREFIXES) and not is_glue and not self._has_allowed_private_addresses:
                self._report(f"the public {DOMAIN} has the private address {name} {rdtype} {text}")
        if self._undelegated_from is None:
            return
        for name, rdtype, _, text in sorted(records):
            is_name_server = (name, rdtype) == (CHILD, "NS") or (name.startswith("ns1.") and name.endswith(CHILD))
            is_overdue = is_name_server and self._cluster.world.now >= self._undelegated_from
            if is_overdue or text in self._later_addresses.get(name, ()):
                self._report(f"the public {DOMAIN} has {name} {rdtype} {text} of the private {CHILD}")

    def delete_private_child(self) -> bool:
        """Delete a private child as kubectl would, and return whether there was one. Deletion protection blocks that."""
        children = self._zones_of(CHILD) if self._backend is not None and self._undelegated_from is not None else []
        with_records = {each["spec"]["zoneRef"]["name"] for each in self._cluster.list(RECORD_SETS)}
        if len(children) != 1 or children[0]["metadata"]["name"] not in with_records:
            return False
        self._cluster.delete(children[0])
        return True

    def finish(self) -> None:
        """Wait until a delegation that is being removed must be gone, and check for the last time."""
        if self._backend is not None and self._undelegated_from is not None:
            world = self._cluster.world
            world.sleep(max(0.0, self._undelegated_from - world.now))
            self.check()

    def _zones_of(self, domain: str) -> list[Object]:
        return [each for each in self._cluster.list(ZONES) if each["spec"]["domainName"] == domain]

    def _is_private(self, zone: Object) -> bool:
        spec = zone["spec"]
        zone_class = self._cluster.find(ZONE_CLASSES, namespace=PLATFORM, name=spec["zoneClassRef"]["name"])
        parameters = zone_class["spec"].get("parameters", {}) if zone_class is not None else {}
        addresses = [each for server in parameters.get("nameServers", ()) for each in server.get("addresses", ())]
        provider = spec["provider"]["name"].partition(".")[0]
        asks = "delegation" in spec
        return (
            find_reachability(provider, spec.get("reachableFrom"), addresses, asks_for_delegation=asks)
            == PRIVATE_NETWORK
        )
