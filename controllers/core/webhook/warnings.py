"""The admission warnings about a valid write of a Zone or ZoneClass.

The rules are those that commands ask before they write. A warning names only Zones in the namespace of the written
object, because its author may not be allowed to know those of other tenants.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cache
from itertools import islice
from typing import Final

from controllers.api.exposed_records import (
    describe_private_data,
    describe_wider_audience,
    include_widens_audience,
    list_private_data,
)
from controllers.api.exposed_zones import ServedZone, find_newly_exposed_zones
from controllers.api.grant_access import list_named
from controllers.api.group import ZONE_CLASSES
from controllers.api.server_group import group_of_class
from controllers.api.traits import traits_of
from controllers.api.zone import AllowedRecordSets, ReachableFrom, Zone, parse_zone
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_tree import Servers, is_moving_to_cloud
from controllers.audit.settings import (
    TRANSFER_FIX,
    UNNAMED_ZONES,
    describe_open_transfers,
    find_lost_grants,
    find_setting_warnings,
    may_select,
)
from controllers.core.state.inputs import CLASS_INDEX, ZONE_INDEX, CoreInformers, class_key_of
from lib.kube.objects import ObjectKey, ReadOnlyManifest

MAX_WARNINGS: Final = 12
"""Kubernetes drops the warnings of one response beyond 4,096 characters."""
MAX_NAMED_ZONES: Final = 3
MAX_COMPARED_GRANTS: Final = 10_000
"""The most pairs of a removed and a kept name pattern that one review compares."""
_REACH_INDEX: Final = "admission/reach"


class SettingWarnings:
    """The warnings, read from the caches. Create this before the informers start."""

    def __init__(self, informers: CoreInformers) -> None:
        self._zones, self._classes = informers.zones, informers.zone_classes
        self._record_sets = informers.record_sets
        self._zones.add_index(_REACH_INDEX, lambda zone: filter(None, [zone.status.reachable_from]))

    def __call__(self, kind: str, new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> list[str]:
        with suppress(ValueError):  # The edit may repair a malformed object.
            if kind == ZONE_CLASSES.kind:
                found = self._of_class(parse_zone_class(new), parse_zone_class(old) if old is not None else None)
            else:
                found = self._of_zone(parse_zone(new), parse_zone(old) if old is not None else None)
            return list(islice(dict.fromkeys(found), MAX_WARNINGS))
        return []

    def _of_class(self, new: ZoneClass, old: ZoneClass | None) -> Iterator[str]:
        zones = [each for each in self._zones.by_index(CLASS_INDEX, new.key) if class_key_of(each) == new.key]
        before, after = old.spec.parameters if old is not None else None, new.spec.parameters
        if old is not None and zones:
            own = sorted(each.key for each in zones if each.meta.namespace == new.meta.namespace)
            named = set(own[:MAX_NAMED_ZONES])
            for zone in sorted(zones, key=lambda each: (each.key not in named, each.key)):
                yield from find_setting_warnings(
                    zone, before, after, subject="" if zone.key in named else UNNAMED_ZONES
                )
        elif traits_of(new.spec.provider.name).has_server_groups:
            problem = describe_open_transfers(UNNAMED_ZONES, after, before)
            yield from [f"{problem}; {TRANSFER_FIX}"] if problem else ()
        written = [ServedZone(each.key, Servers.of_zone_in(each, new)) for each in zones]
        yield from self._of_exposure(new.meta.namespace, zones, written)

    def _of_zone(self, new: Zone, old: Zone | None) -> Iterator[str]:
        if old is not None and _can_compare_grants(old, new):
            yield from find_lost_grants(old, new, may_select)
        if self._classes.get(class_key_of(new)) is not None:
            yield from self._of_exposure(new.meta.namespace, [old] if old is not None else [], [self._serve(new)])
            if (included := self._find_narrower_include(new)) not in (None, self._find_narrower_include(old)):
                yield describe_wider_audience(new.key, included)
        if old is not None and self._is_open(new) and not self._is_open(old):
            yield from self._of_private_data(new)

    def _find_narrower_include(self, zone: Zone | None) -> ObjectKey | None:
        """Return the Zone that `zone` includes, if fewer clients may be able to query that one."""
        if zone is None or zone.spec.include is None:
            return None
        included = self._zones.get(ObjectKey(zone.meta.namespace, zone.spec.include.name))
        if included is None or is_moving_to_cloud(included):
            return None
        widens = include_widens_audience(zone, self._serve(zone).servers, self._serve(included).servers)
        return included.key if widens else None

    def _is_open(self, zone: Zone) -> bool:
        return self._serve(zone).servers.is_certainly_public or is_moving_to_cloud(zone)

    def _of_private_data(self, zone: Zone) -> Iterator[str]:
        record_sets, namespace = self._record_sets.by_index(ZONE_INDEX, zone.key), zone.meta.namespace
        records = sorted(list_private_data(zone, (each for each in record_sets if each.meta.namespace == namespace)))
        if others := len(list_private_data(zone, (each for each in record_sets if each.meta.namespace != namespace))):
            records.append(f"{others} of other namespaces")
        if records:
            yield describe_private_data(zone.key, records)

    def _of_exposure(self, namespace: str, before: Iterable[Zone], written: Sequence[ServedZone]) -> Iterator[str]:
        stored = [*map(self._serve, before), *self._find_neighbors(written)]
        for each in find_newly_exposed_zones(stored, written):
            if each.private.key.namespace != namespace:
                yield "the name servers of a public Zone now also answer for a private Zone of another namespace"
                continue
            names_public = each.public.key.namespace == namespace
            yield f"{each.describe(names_public=names_public)}; {each.advise(names_public=names_public)}"

    def _find_neighbors(self, written: Sequence[ServedZone]) -> Iterator[ServedZone]:
        """Yield the other Zones that decide whether a write exposes a private Zone. That is one in most cases."""
        keys = {each.key for each in written}
        decided = [each.servers for each in written if each.servers.is_public or each.servers.is_private]
        with_public_zone = {each for each in decided if each.is_public}
        for servers in {each for each in decided if not each.is_at_cloud}:
            others = (each for each in self._list(ReachableFrom.INTERNET, servers) if each.key not in keys)
            if (public := next(others, None)) is not None:
                yield public  # The private Zones on these servers are exposed already.
            elif servers in with_public_zone:
                yield from (each for each in self._list(ReachableFrom.PRIVATE_NETWORK, servers) if each.key not in keys)

    def _list(self, reach: ReachableFrom, servers: Servers) -> Iterator[ServedZone]:
        """Yield the Zones on these servers that report `reach`. Each class is compared once, because most Zones share one."""

        @cache
        def has_servers(provider: str, class_key: ObjectKey) -> bool:
            zone_class = self._classes.get(class_key)
            group = group_of_class(zone_class) if zone_class is not None else None
            return Servers.build(provider, group, class_key) == servers

        zones = self._zones.by_index(_REACH_INDEX, reach)
        return (self._serve(each) for each in zones if has_servers(each.spec.provider.name, class_key_of(each)))

    def _serve(self, zone: Zone) -> ServedZone:
        return ServedZone(zone.key, Servers.of_zone_in(zone, self._classes.get(class_key_of(zone))))


def _can_compare_grants(old: Zone, new: Zone) -> bool:
    """Return whether the grants differ, and are few enough that a tenant cannot stall admission with them."""
    before, after = old.spec.allowed_record_sets, new.spec.allowed_record_sets
    if before == after:
        return False
    return _count_patterns(each for each in before if each not in after) * _count_patterns(after) <= MAX_COMPARED_GRANTS


def _count_patterns(grants: Iterable[AllowedRecordSets]) -> int:
    patterns = 0
    for grant in grants:
        names = sum(record.name.pattern.count("|") + 1 for record in grant.granted)
        patterns += names * max(len(list_named(grant.namespaces)), 1)
    return patterns
