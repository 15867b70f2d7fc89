"""What a zone's parent must publish, as instructions for the registrar."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from controllers.api.zone_tree import declared_reach
from dns_api.operations.read.apex import ApexRecord, published_by_key
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.store import Record, dnssec_status
from lib.base.private import is_private_address


@dataclass(frozen=True, slots=True)
class Delegation:
    """The NS, glue and DS records for the parent. `glue` has pairs of a name server and one address."""

    domain: str
    name_servers: Sequence[str]
    glue: Sequence[tuple[str, str]]
    ds: Sequence[str]

    @property
    def records(self) -> list[tuple[str, str, str]]:
        """The name, type and value of each record."""
        return [
            *((self.domain, "NS", f"{each}.") for each in self.name_servers),
            *((name, "AAAA" if ":" in address else "A", address) for name, address in self.glue),
            *((self.domain, "DS", each) for each in self.ds),
        ]

    @property
    def notes(self) -> list[str]:
        return list(self._find_notes())

    def _find_notes(self) -> Iterator[str]:
        if self.glue:
            yield "Registrars call the addresses glue or host records. Add them before the name servers."
        if local := [address for _, address in self.glue if is_private_address(address)]:
            yield f"The Internet cannot reach {', '.join(local)}. For a public zone, change the name servers first."
            yield "A private zone needs none of these records. Let your resolvers forward the domain instead."
        if len(self.name_servers) == 1:
            yield "Most registrars require two name servers."


def build_delegation(zone: StoredZone, apex: Sequence[ApexRecord], records: Sequence[Record]) -> Delegation | None:
    """Return the delegation of a zone from the records that it serves, or None if it has no name servers yet."""
    if is_secondary_or_catalog(
        zone
    ):  # A catalog is not delegated, and the delegation of a secondary zone is up to its primary.
        return None
    # A zone that is private only by default may be a trial that is about to become public, unless it is a second view.
    is_private_on_purpose = declared_reach(zone) is not None or zone.spec.include is not None
    if is_private_on_purpose and servers_of(zone).is_private:
        return None
    domain = zone.domain
    names = [value.removesuffix(".") for each in apex if each.type == "NS" for value in each.values]
    if not names:
        return None
    served: list[ApexRecord | Record] = [*apex, *published_by_key(records).values()]
    # All of these are inside the zone, which is where a name server needs glue.
    addresses = [each for each in served if each.type in ("A", "AAAA") and each.fqdn in names]
    glue = sorted((each.fqdn, value) for each in addresses for value in each.values)
    return Delegation(domain, names, glue, dnssec_status(zone.manifest).get("ds", ()))
