"""Detect an equal request: a RecordSet for a hostname whose holder already publishes the same records.

Suppose that `shop` is the holder of `www`, and an Ingress in `blog` requests `www` with the same address. The RecordSet
of `blog` is rejected and gets no item in the ZoneUnit, so it cannot affect the records of `shop`. But DNS already gives
the answer that `blog` requests, so the hostname is reported as live for `blog` too. When `shop` gives up `www`, `blog`
gets the hostname before any namespace that requests another address.
"""

from collections.abc import Mapping
from typing import Any

from controllers.api.record_set import RecordSetSpec
from controllers.api.routing import ROUTING
from controllers.api.zone_unit import UnitRecordSet
from lib.zonemodel.records import encode_bodies, present_body_fields

type Records = RecordSetSpec | UnitRecordSet
type Options = Mapping[str, Any] | None


def is_answered_by(request: Records, published: Records) -> bool:
    """Return whether the `published` record set already gives the answers that `request` declares for the same name.

    The type, options and values must be equal, but the TTL may differ.
    """
    if request.type != published.type or without_members(request.options) != without_members(published.options):
        return False
    wanted, present = weighted_members(request.options), weighted_members(published.options)
    if wanted or present:
        # A weighted request needs only a share of the answers, so the published record set may have more members.
        return bool(wanted) and all(member in present for member in wanted)
    try:
        return _rdatas(request) == _rdatas(published)
    # The records are malformed, which is possible if the RecordSet has bypassed admission.
    except ValueError:
        return False


def weighted_members(options: Options) -> list[dict[str, Any]]:
    """Return the members of `options.routing.weighted` without their IDs, which do not affect DNS answers."""
    members = _routing(options).get("weighted")
    if not isinstance(members, list):
        return []
    return [{**member, "id": None} for member in members if isinstance(member, dict)]


def without_members(options: Options) -> dict[str, Any]:
    """Return a record set's options without `routing.weighted`. Shared settings, such as the health check, remain."""
    routing = {name: value for name, value in _routing(options).items() if name != "weighted"}
    return {**(options or {}), ROUTING: routing}


def _rdatas(records: Records) -> tuple[bytes, ...]:
    """Return a record set's values in wire format. An alias has no values, because its target is in the options."""
    return encode_bodies(records, records.type) if present_body_fields(records) else ()


def _routing(options: Options) -> Mapping[str, Any]:
    routing = (options or {}).get(ROUTING)
    return routing if isinstance(routing, dict) else {}
