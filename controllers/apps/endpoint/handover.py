"""Remember whether a Zone publishes a hostname for Gateway API routes, or for other kinds of source.

Suppose that an Ingress has published `www`, and that its team adds an HTTPRoute to test a new Gateway. The Gateway may
not even have a certificate yet, so the route gets no traffic until the Ingress gives up the hostname. Likewise, an
Ingress that is added later takes no traffic from a published route. `selection.py` applies that rule.

The choice is stored in an annotation of the generated RecordSets, so that it survives a restart. The owner labels cannot
serve that purpose: they are the same in all views, and may name a source whose targets are not published.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum

from controllers.api.endpoint import CONVERTED_TYPES
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, SERVED_BY_ANNOTATION
from controllers.api.record_set import RecordSet
from kube.objects import ObjectKey


class ServedBy(StrEnum):
    """The sources that have a hostname in one Zone."""

    OTHER_KINDS = ""
    """Sources that are not routes. A hostname without RecordSets starts with this value, which needs no annotation."""
    DEFAULT_TARGETS = "default-targets"
    """Sources that are not routes and have no address, such as Traefik's, and that get the Zone's default targets."""
    ROUTES = "routes"
    BOTH = "both"
    """Routes and other sources, as separate members of a routing policy."""

    @property
    def annotations(self) -> dict[str, str]:
        return {SERVED_BY_ANNOTATION: self.value} if self.value else {}


def read_served_by(record_sets: Iterable[RecordSet], zone: ObjectKey) -> ServedBy:
    """Return which sources have a hostname in a Zone, given one namespace's RecordSets for the hostname in all Zones.

    A Zone without RecordSets follows the other Zones, so that moving a hostname to a child Zone moves no traffic.
    """

    def relevance(each: RecordSet) -> tuple[bool, bool, str]:
        is_in_zone = each.spec.zone_ref.resolve_key(each.meta.namespace) == zone
        gets_updates = not each.deleting and FROZEN_BY_ANNOTATION not in each.meta.annotations
        # During a change of type, the newer RecordSet has the current value.
        return is_in_zone, gets_updates, each.meta.creation_timestamp

    latest = max((each for each in record_sets if each.spec.type in CONVERTED_TYPES), key=relevance, default=None)
    value = latest.meta.annotations.get(SERVED_BY_ANNOTATION) if latest is not None else None
    return next((each for each in ServedBy if each == value), ServedBy.OTHER_KINDS)
