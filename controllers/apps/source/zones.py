"""Look up the settings of the Zones that contain a source object's hostnames.

The endpoint controller decides which Zones publish a hostname, but it reads only EndpointRecordSets and not the source
objects. So the source controller matches the Zones' selectors against the object's labels and annotations, and stores
the results in the EndpointRecordSet.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice

from controllers.api.endpoint import MAX_SELECTOR_RESULTS, EndpointRecordSetSpec, HostnameSpec, Origin
from controllers.api.meta import selector_matches
from controllers.api.source_history import stored_settings
from controllers.api.zone import Zone
from controllers.api.zone_sources import ALL_SOURCES, NO_DEFAULTS, SourceSettings
from controllers.apps.endpoint.budget import Budget, RequestSize
from controllers.apps.endpoint.inputs import allowed_zones
from controllers.apps.endpoint.matching import SourceMetadata, label_selectors, result_key
from controllers.apps.endpoint.precedent import Precedent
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
from lib.kube.objects import ObjectKey


def earlier_settings(zone: Zone) -> list[SourceSettings]:
    """Return the versions of a Zone's source settings in `status.sourceHistory` that differ from its `spec.sources`."""
    current = SourceSettings(sources=zone.spec.sources)
    return [each for each in stored_settings(zone) if each != current]


class SourceZones:
    """Lookups of the Zone settings that apply to a source object's hostnames. They read only the informer's cache."""

    def __init__(self, context: AppContext) -> None:
        self._context = context

    def may_have_default_targets(self, hostname: str) -> bool:
        """Return whether some Zone may have default targets for a hostname whose source object has no address."""
        # An invalid Zone's settings cannot be read, so assume that it has default targets. Otherwise the hostname would
        # be left out of the EndpointRecordSet, and its records would be deleted.
        if not self._context.invalid_zones_by_domain().keys().isdisjoint(domain_suffixes(hostname)):
            return True
        all_sources = (each.sources or ALL_SOURCES for each in self._settings_for([hostname]))
        return any((each.defaults or NO_DEFAULTS).targets for each in all_sources)

    def may_ignore_target_annotations(self, hostname: str) -> bool:
        zones = deciding_zones(hostname, self._of_domain)
        return any((each.spec.sources or ALL_SOURCES).ignore_target_annotations for each in zones)

    def find_replaced_parents(
        self,
        source: ObjectKey,
        selectable: Selectable,
        previous: Mapping[str, bool],
        budget: Budget,
        spec: HostnameSpec,
    ) -> list[Origin]:
        """Return the lost Gateways or ListenerSets of a route's hostname that other parents replace in every Zone.

        The route need not keep the addresses of such a parent for the rest of the grace period. All hostnames of
        the route must share one `budget`. Beyond that budget nothing is returned, so the grace period runs to its end.
        """
        zones = deciding_zones(spec.hostname, self._of_domain)
        size = RequestSize.of([spec])
        if not zones or not all(budget.spend(size, each, self._of_domain(each.spec.domain_name)) for each in zones):
            return []
        origins = spec.origins or ()
        gateways = [each.gateway for each in origins if each.gateway]
        results = self.evaluate_selectors([spec.hostname], gateways, selectable, previous)
        request = SourceRequest(source, spec, origins, SourceMetadata(source.namespace, results), is_tls_only=False)
        # Without the published records, a private address replaces nothing in a public Zone. That only delays the drop.
        precedents = [Precedent(each, self._context.servers_of(each)) for each in zones]
        return find_replaced_origins(precedents, self._of_domain, request)

    def evaluate_selectors(
        self, hostnames: Iterable[str], gateways: Iterable[str], selectable: Selectable, previous: Mapping[str, bool]
    ) -> dict[str, bool]:
        """Match the selectors of the hostnames' Zones against a source object and its Gateways.

        The result becomes `spec.selectorResults` of the EndpointRecordSet. If `selectable` lacks an object, such as a
        deleted Gateway, each selector for that object keeps its result from `previous`.
        """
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
        """Return whether the Zones' settings deliberately exclude every hostname of a source object.

        Hostnames that are in no Zone are ignored. If no hostname is in a Zone, the result is False.
        """
        inside = [each for each in hostnames if candidate_zones(each, self._of_domain)]
        requests = (SourceRequest.from_spec(endpoint, spec, each) for each in inside)
        budget = Budget()
        return bool(inside) and all(explain_left_out(each, self._of_domain, budget) for each in requests)

    def _settings_for(self, hostnames: Iterable[str]) -> Iterator[SourceSettings]:
        """Yield the current source settings of the Zones that contain the hostnames, and then their earlier settings.

        Earlier settings matter because records stay frozen when an edit of a Zone leaves out a source that the earlier
        settings selected.
        """
        zones = list(self._containing(hostnames))
        yield from (SourceSettings(sources=each.spec.sources) for each in zones if each.spec.sources is not None)
        for zone in zones:
            yield from earlier_settings(zone)

    def _containing(self, hostnames: Iterable[str]) -> Iterator[Zone]:
        """Yield the Zones whose domain contains one of the hostnames, longest domain first.

        Parent Zones are included, because a parent keeps publishing a hostname until the child Zone serves it.
        """
        domains = {domain for each in hostnames for domain in domain_suffixes(each)}
        for domain in sorted(domains, key=lambda each: (-len(each), each)):
            yield from sorted(self._of_domain(domain), key=lambda zone: zone.key)[:MAX_ZONES_PER_DOMAIN]

    def _of_domain(self, domain: str) -> list[Zone]:
        return allowed_zones(self._context, domain)
