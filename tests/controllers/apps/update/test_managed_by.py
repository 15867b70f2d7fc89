"""The RecordSets that an UpdateKey must not take over."""

from typing import Any

import pytest

from controllers.api.group import DNSSEC_LABEL
from controllers.api.managed_by import find_adoption_obstacle


@pytest.mark.parametrize(
    ("metadata", "spec", "obstacle"),
    [
        ({"managedFields": [{"manager": "kubectl"}], "ownerReferences": [{"kind": "App", "name": "a"}]}, {}, None),
        ({"ownerReferences": [{"kind": "App", "name": "a", "controller": True}]}, {}, "App a"),
        ({"labels": {DNSSEC_LABEL: "ds"}}, {}, "DNSSEC"),
        ({"labels": {"app.kubernetes.io/managed-by": "dns-api-endpoint"}}, {}, "dns-api-endpoint"),
        ({"annotations": {"meta.helm.sh/release-name": "a"}}, {}, "Helm"),
        ({"managedFields": [{"manager": "dns-api-up"}]}, {}, "up -f"),
        ({}, {"options": {"proxied": True}}, "options"),
    ],
)
def test_obstacle(metadata: dict[str, Any], spec: dict[str, Any], obstacle: str | None) -> None:
    found = find_adoption_obstacle({"metadata": metadata, "spec": spec})
    assert found is None if obstacle is None else obstacle in str(found)
