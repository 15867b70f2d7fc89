"""Helpers that run the lifecycle's planner with a provider's codec."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, cast

from controllers.providers.shared.lifecycle.model import BatchLimits, BatchSize, Item, Listing, RemoteRecord, RemoteZone
from controllers.providers.shared.lifecycle.plan import Plan, Planner
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Codec
from controllers.providers.shared.lifecycle.state import NO_RECORDS, RecordSetState
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

LIMIT = BatchSize(1000, 32_000)
ZONE = RemoteZone("Z1", (), BatchLimits(LIMIT, LIMIT, "1,000 records"))
UNUSED = cast("Any", None)


def describe(codec: Codec) -> ApiProvider:
    return ApiProvider(
        name="test",
        title="Test",
        codec=codec,
        identities=None,
        parse_parameters=UNUSED,
        adopted_zone_id=UNUSED,
        connect=UNUSED,
    )


def plan_all(
    codec: Codec,
    items: list[Item],
    states: Mapping[ObjectKey, RecordSetState],
    records: Iterable[RemoteRecord],
    at: datetime | None = None,
) -> list[Plan]:
    """Return the plan of each item, with unsafe changes blocked and replacements coupled."""
    planner = Planner(describe(codec), ZONE, Fqdn("example.com"), Listing(list(records), at))
    plans = planner.plan(items, {item.key: states.get(item.key, NO_RECORDS) for item in items})
    return planner.couple_replacements(planner.block_unsafe(list(plans)))
