"""Which objects of a kind to read, so that the cost of a command does not depend on unrelated zones (ADR 0025)."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv6Address
from itertools import product
from math import prod
from typing import Any, Final, NamedTuple

from lib.kube.client import MAX_SEARCH_TEXTS
from lib.kube.objects import ObjectKey, ResourceRef, field_text

MAX_REQUESTS: Final = 24
"""A field selector has no alternatives, so each value takes a request. With more values, one full list is cheaper."""


class ListRequest(NamedTuple):
    """The arguments of `Client.list`."""

    ref: ResourceRef
    namespace: str = ""
    field_selector: str | None = None
    search: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Selection:
    """A part of a list. The default is all of it.

    Attributes:
        fields: The permitted values of selectable fields, by dotted path. No other objects are returned.
        search: Lowercase texts, of which each wanted object has one in its compact JSON. Others can be returned too,
            so the caller must check what it gets.
    """

    fields: Mapping[str, Collection[str]] = field(default_factory=dict)
    search: Collection[str] = ()

    def requests(self, ref: ResourceRef, namespace: str) -> list[ListRequest]:
        """Return requests whose results do not overlap, and together include the selected objects."""
        search = tuple(sorted(self.search)) if len(self.search) <= MAX_SEARCH_TEXTS else ()
        terms = [[f"{path}={value}" for value in sorted(set(values))] for path, values in self.fields.items()]
        if not terms or prod(map(len, terms)) > MAX_REQUESTS:
            return [ListRequest(ref, namespace, search=search)]
        return [ListRequest(ref, namespace, ",".join(each), search) for each in product(*terms)]

    def is_applied_by(self, requests: Iterable[ListRequest]) -> bool:
        """Return whether the API server returns only selected objects for `requests`, so that none needs `matches`."""
        if not self.fields:
            return True
        values = (value for permitted in self.fields.values() for value in permitted)
        return all(request.field_selector for request in requests) and not _has_selector_syntax(values)

    def matches(self, obj: Mapping[str, Any]) -> bool:
        return all(field_text(obj, path) in values for path, values in self.fields.items())


EVERYTHING: Final = Selection()


def _has_selector_syntax(values: Iterable[str]) -> bool:
    return any(char in value for value in values for char in ",=\\")


def named(names: Iterable[str]) -> Selection:
    """Select by name. No object has a slash in it, and Kubernetes would use the name as a path segment."""
    return Selection({"metadata.name": {each for each in names if "/" not in each}})


def with_domain(domains: Iterable[str]) -> Selection:
    """Select Zones by their domain."""
    return Selection({"spec.domainName": set(domains)})


def in_zones(zones: Iterable[ObjectKey]) -> Selection:
    """Select by `zoneRef`. Its namespace is optional, so this includes the objects of namesakes in other namespaces."""
    return Selection({"spec.zoneRef.name": {each.name for each in zones}})


def at_names(zones: Collection[ObjectKey], names: Collection[str]) -> Selection:
    """Select the RecordSets of `in_zones` that have one of the relative `names`, or all if that is cheaper."""
    selected = in_zones(zones)
    if _has_selector_syntax(names) or len(zones) * len(names) > MAX_REQUESTS:
        return selected
    return Selection({**selected.fields, "spec.name": set(names)})


def units_of(zones: Iterable[ObjectKey]) -> Selection:
    """Select the ZoneUnits of Zones and of their namesakes, at all places."""
    return Selection({"spec.zone.ref.name": {each.name for each in zones}})


def of_types(types: Iterable[str]) -> Selection:
    """Select RecordSets by their record type."""
    return Selection({"spec.type": set(types)})


# The selections below are searches. They can return other objects too, so the caller must check the result.


def mentioning(texts: Iterable[str]) -> Selection:
    """Search for objects with one of the texts anywhere. `example.com` also finds a CNAME to `www.example.com`."""
    return Selection(search=set(texts))


def using_classes(names: Iterable[str]) -> Selection:
    """Search for the Zones that name one of these ZoneClasses, at any place."""
    return Selection(search={f'"{each}"' for each in names})


def below_domains(domains: Iterable[str]) -> Selection:
    """Search for the Zones of subdomains. `example.com` finds the Zone of `shop.example.com`."""
    return Selection(search={f'.{each}"' for each in domains})


def with_automatic_pointers() -> Selection:
    """Search for the Zones that have `spec.reverse`."""
    return Selection(search=['"reverse":'])


def with_addresses(addresses: Iterable[IPv4Address | IPv6Address], *, among: Selection = EVERYTHING) -> Selection:
    """Search for objects that have one of the addresses, in any notation. `among` must not be a search."""
    texts = set()
    for address in addresses:
        if address.version == 4:
            texts.add(f'"{address}"')
            continue
        # Only the end is predictable: 2001:db8::102 can also be written 2001:db8:0::0102 or 2001:db8::0.0.1.2.
        last_group = int(address) & 0xFFFF
        texts.add(f'{last_group:x}"')
        texts.add(f'.{address.packed[-1]}"')
        if last_group == 0:
            texts.add('::"')
    return Selection(among.fields, texts)


def with_records_at(names: Iterable[str], *, or_types: Iterable[str] = (), among: Selection) -> Selection:
    """Search for RecordSets or ZoneUnits by the relative name or the type of a record. `among` must not be a search."""
    texts = {f'"name":"{each}"' for each in names}
    texts.update(f'"type":"{each.lower()}"' for each in or_types)
    return Selection(among.fields, texts)
