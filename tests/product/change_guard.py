"""Set up a change guard, wait until it blocks a change, and confirm that change."""

import re
from typing import Any

from controllers.api.group import CONFIRM_CHANGE, ZONES
from tests.product.claim import ZONE, zone_class
from tests.product.harness import Harness, Object, condition, is_programmed


def guarded(**guard: Any) -> Object:
    """Return the ZoneClass, with a change guard if any settings are given."""
    manifest = zone_class()
    return {**manifest, "spec": {**manifest["spec"], **({"changeGuard": guard} if guard else {})}}


async def until_blocked(harness: Harness, counts: str) -> str:
    """Wait until the Zone reports a blocked change with these counts, and return its confirmation hash."""

    def predicate(obj: Object) -> bool:
        found = condition(obj, "Programmed")
        return found is not None and counts in found["message"]

    found = condition(await harness.until_exists(ZONES, ZONE, predicate), "Programmed")
    assert found is not None
    assert (found["status"], found["reason"]) == ("False", "ProviderChangePending")
    match = re.search(rf"{re.escape(CONFIRM_CHANGE)}: ([0-9a-f]+)$", found["message"])
    assert match is not None, found["message"]
    return match[1]


async def annotate(harness: Harness, value: str) -> None:
    patch = {"metadata": {"annotations": {CONFIRM_CHANGE: value}}}
    await harness.client.patch_merge(ZONES, patch, name=ZONE, namespace=harness.namespace)


async def until_unblocked(harness: Harness) -> None:
    await harness.until_exists(ZONES, ZONE, is_programmed)
