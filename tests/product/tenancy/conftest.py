"""Fixtures for a zone owner and a tenant in separate namespaces."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.group import NAMESPACES
from lib.kube.client import Client
from tests.product.claim import Claim
from tests.product.conftest import new_harness
from tests.product.harness import Harness, Object
from tests.product.product import Up
from tests.support.objects import zone


@pytest.fixture
async def tenant(product: Up, client: Client, harness: Harness) -> Harness:
    """Return a harness for a second namespace with the owner's domain."""
    return replace(await new_harness(product, client), domain=harness.domain)


def zone_with_grant(domain: str, selector: Object, records: Iterable[tuple[str, str]]) -> Object:
    """Return a Zone with one grant. `records` contains (name pattern, type) pairs."""
    found = zone(domain)
    listed = [{"name": {"pattern": pattern}, "types": [kind]} for pattern, kind in records]
    found["spec"]["allowedRecordSets"] = [{"namespaces": {"selector": selector}, "records": listed}]
    return found


def tenant_record_set(owner: Harness, each: Claim) -> Object:
    """Return a RecordSet that references the Zone in the owner's namespace."""
    found = each.manifest()
    found["spec"]["zoneRef"]["namespace"] = owner.namespace
    return found


async def label(harness: Harness, **labels: Any) -> None:
    await harness.client.patch_merge(NAMESPACES, {"metadata": {"labels": labels}}, name=harness.namespace)
