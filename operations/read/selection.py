"""Which objects of a kind to read, so that the cost of a command does not depend on unrelated zones (ADR 0025)."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from itertools import product
from math import prod
from typing import Any, Final, NamedTuple

from kube.client import MAX_SEARCH_TEXTS
from kube.objects import ObjectKey, ResourceRef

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

    def matches(self, obj: Mapping[str, Any]) -> bool:
        return all(_read_field(obj, path) in values for path, values in self.fields.items())


EVERYTHING: Final = Selection()


def named(names: Iterable[str]) -> Selection:
    """Select by name. No object has a slash in it, and Kubernetes would use the name as a path segment."""
    return Selection({"metadata.name": {each for each in names if "/" not in each}})


def with_domain(domains: Iterable[str]) -> Selection:
    """Select Zones by their domain."""
    return Selection({"spec.domainName": set(domains)})


def in_zones(zones: Iterable[ObjectKey]) -> Selection:
    """Select by `zoneRef`. Its namespace is optional, so this includes the objects of namesakes in other namespaces."""
    return Selection({"spec.zoneRef.name": {each.name for each in zones}})


def units_of(zones: Iterable[ObjectKey]) -> Selection:
    """Select the ZoneUnits of Zones and of their namesakes, at all places."""
    return Selection({"spec.zone.ref.name": {each.name for each in zones}})


def _read_field(obj: Mapping[str, Any], path: str) -> str:
    value: Any = obj
    for name in path.split("."):
        value = value.get(name) if isinstance(value, dict) else None
    if isinstance(value, bool):
        return "true" if value else "false"
    return "" if value is None else str(value)
