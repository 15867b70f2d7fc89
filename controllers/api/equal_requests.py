"""Equal requests: a RecordSet that waits for a name, whose holder already publishes what it asks for.

Such a request counts as live, and inherits the name. It has no ZoneUnit item, so it cannot affect the holder's records.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from controllers.api.record_set import RecordSetSpec
from controllers.api.routing import ROUTING
from controllers.api.zone_unit import UnitRecordSet
from zonemodel.records import encode_bodies, present_body_fields

Records = RecordSetSpec | UnitRecordSet
Options = Mapping[str, Any] | None


def is_answered_by(request: Records, published: Records) -> bool:
    """Return whether the records of a name's holder fulfil another request for that name. The TTL may differ."""
    if request.type != published.type or without_members(request.options) != without_members(published.options):
        return False
    wanted, present = weighted_members(request.options), weighted_members(published.options)
    if wanted or present:
        # A weighted request asks for a share of the answers, so other members may exist.
        return bool(wanted) and all(member in present for member in wanted)
    try:
        return _rdatas(request) == _rdatas(published)
    except ValueError:  # The RecordSet has bypassed admission.
        return False


def weighted_members(options: Options) -> list[dict[str, Any]]:
    """Return the weighted members in a record set's options, without their IDs, which do not affect the answer."""
    members = _routing(options).get("weighted")
    if not isinstance(members, list):
        return []
    return [{**member, "id": None} for member in members if isinstance(member, dict)]


def without_members(options: Options) -> dict[str, Any]:
    """Return the options that apply to all weighted members, such as the health check."""
    routing = {name: value for name, value in _routing(options).items() if name != "weighted"}
    return {**(options or {}), ROUTING: routing}


def _rdatas(records: Records) -> tuple[bytes, ...]:
    """An alias has no body. Its target is in the options."""
    return encode_bodies(records, records.type) if present_body_fields(records) else ()


def _routing(options: Options) -> Mapping[str, Any]:
    routing = (options or {}).get(ROUTING)
    return routing if isinstance(routing, dict) else {}
