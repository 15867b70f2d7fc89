"""Clearing of managedFields."""

import pytest

from controllers.api.patch import stop_tracking_fields
from lib.kube.objects import ObjectMeta


@pytest.mark.parametrize(("operations", "is_cleared"), [(["Update"], True), (["Update", "Apply"], False)])
def test_fields_stay_tracked_for_a_client_that_applies_them(operations: list[str], is_cleared: bool) -> None:
    entries = [{"manager": "provider", "operation": operation} for operation in operations]
    meta = ObjectMeta.parse({"metadata": {"name": "zone", "managedFields": entries}})
    assert bool(stop_tracking_fields(meta)) is is_cleared
