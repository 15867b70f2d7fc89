"""What a source needs to know about the Zones that contain its hostnames."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice

from controllers.api.endpoint import MAX_SELECTOR_RESULTS, EndpointRecordSetSpec, HostnameSpec, Origin
from controllers.api.meta import selector_matches
from controllers.api.source_history import stored_settings
from controllers.api.zone import Zone
from controllers.api.zone_sources import ALL_SOURCES, NO_DEFAULTS, SourceSettings
from controllers.apps.endpoint.inputs import DOMAIN_INDEX
from controllers.apps.endpoint.matching import SourceMetadata, label_selectors, result_key
from controllers.apps.endpoint.selection import (
    MAX_ZONES_PER_DOMAIN,
    SourceRequest,
    candidate_zones,
    deciding_zones,
    domain_suffixes,
    explain_left_out,
    find_replaced_origins,
)
from controllers.apps.shared.context import AppContext
from controllers.apps.source.plan import Selectable
from kube.objects import ObjectKey


def earlier_settings(zone: Zone) -> list[SourceSettings]:
    """Return a Zone's stored settings, except those that have nothing but its current `spec.sources`."""
    current = SourceSettings(sources=zone.spec.sources)
    return [each for each in stored_settings(zone) if each != current]


class SourceZones:
    """Lookups in the cache of Zones."""

    def __init__(self, context: AppContext) -> None:
        self._context = context

    def may_have_default_targets(self, hostname: str) -> bool:
        # The defaults of an invalid Zone are unknown, and a hostname that leaves the spec loses its records.
        if not self._context.invalid_zones_by_domain().keys().isdisjoint(domain_suffixes(hostname)):
            return True
        all_sources = (each.sources or ALL_SOURCES for each in self._settings_for([hostname]))
        return any((each.defaults or NO_DEFAULTS).targets for each in all_sources)

    def may_ignore_target_annotations(self, hostname: str) -> bool:
        zones = deciding_zones(hostname, self._of_domain)
        return any((each.spec.sources or ALL_SOURCES).ignore_target_annotations for each in zones)

    def find_replaced_parents(
        self, source: ObjectKey, selectable: Selectable, previous: Mapping[str, bool], spec: HostnameSpec
    ) -> list[Origin]:
        """Return the lost parents of a route's hostname that no Zone needs, because other parents serve the name."""
        origins = spec.origins or ()
        gateways = [each.gateway for each in origins if each.gateway]
        results = self.evaluate_selectors([spec.hostname], gateways, selectable, previous)
        request = SourceRequest(source, spec, origins, SourceMetadata(source.namespace, results), is_tls_only=False)
        return find_replaced_origins(deciding_zones(spec.hostname, self._of_domain), self._of_domain, request)

    def evaluate_selectors(
        self, hostnames: Iterable[str], gateways: Iterable[str], selectable: Selectable, previous: Mapping[str, bool]
    ) -> dict[str, bool]:
        """Return a source's `spec.selectorResults`. Those for an object that is missing keep their `previous` value."""
        gateways = sorted(gateways)
        requested = (
            each
            for settings in self._settings_for(hostnames)
            for selector in settings.selectors
            for each in label_selectors(selector, gateways)
        )
        results = {}
        for subject, selector in islice(requested, MAX_SELECTOR_RESULTS):
            key = result_key(subject, selector)
            if (values := selectable.get(subject)) is not None:
                results[key] = selector_matches(selector, values)
            elif subject not in selectable and key in previous:
                results[key] = previous[key]
        return results

    def is_left_out(self, endpoint: ObjectKey, spec: EndpointRecordSetSpec, hostnames: Iterable[str]) -> bool:
        """Return whether Zones contain some of a source's hostnames, and deliberately publish none of them."""
        inside = [each for each in hostnames if candidate_zones(each, self._of_domain)]
        requests = (SourceRequest.from_spec(endpoint, spec, each) for each in inside)
        return bool(inside) and all(explain_left_out(each, self._of_domain) for each in requests)

    def _settings_for(self, hostnames: Iterable[str]) -> Iterator[SourceSettings]:
        """Yield the settings of the hostnames' Zones, and then the earlier ones, which decide what stays frozen."""
        zones = list(self._containing(hostnames))
        yield from (SourceSettings(sources=each.spec.sources) for each in zones if each.spec.sources is not None)
        for zone in zones:
            yield from earlier_settings(zone)

    def _containing(self, hostnames: Iterable[str]) -> Iterator[Zone]:
        """Yield the Zones at and above the hostnames, nearest first. A parent keeps a name until its child serves it."""
        domains = {domain for each in hostnames for domain in domain_suffixes(each)}
        for domain in sorted(domains, key=lambda each: (-len(each), each)):
            yield from sorted(self._of_domain(domain), key=lambda zone: zone.key)[:MAX_ZONES_PER_DOMAIN]

    def _of_domain(self, domain: str) -> list[Zone]:
        return [
            each for each in self._context.zones.by_index(DOMAIN_INDEX, domain) if not self._context.is_denied(each)
        ]
