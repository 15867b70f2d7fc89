"""Build a ZoneUnit item with a health check, and read its Healthy condition."""

from typing import Any

from controllers.api.condition import find_condition
from controllers.providers.shared.lifecycle.model import Item
from tests.controllers.providers.shared.health.fake import CHECK
from tests.controllers.providers.shared.lifecycle.fake import a
from tests.controllers.providers.shared.lifecycle.harness import Cluster

ONE, TWO, BACKUP = "192.0.2.1", "192.0.2.2", "203.0.113.1"


def www(*addresses: str, **fields: Any) -> Item:
    options = {"routing": {"healthCheck": CHECK, "backup": [BACKUP]}}
    return a("www", *(addresses or (ONE, TWO)), **{"options": options, **fields})


def healthy(cluster: Cluster) -> str | None:
    entry = cluster.entry()
    assert entry is not None
    condition = find_condition(entry.conditions, "Healthy")
    return condition.reason if condition else None
