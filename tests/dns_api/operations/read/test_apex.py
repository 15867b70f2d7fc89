"""The status of the records that come from a zone's settings."""

import pytest

from controllers.api.zone import BlockCause
from dns_api.operations.read.apex import ApexRecord
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import ObjectStatus

OF_OTHER_RECORDS = {BlockCause.CHANGE_GUARD, BlockCause.DELETION_PROTECTION}


def status_during(cause, reason="ProviderChangePending", **meta):
    conditions = [
        {"type": "Accepted", "status": "True", "reason": "Accepted"},
        {"type": "Programmed", "status": "False", "reason": reason, "message": "Why."},
    ]
    manifest = {
        "kind": "Zone",
        "metadata": {"name": "a", "namespace": "b", **meta},
        "spec": {"domainName": "a.test", "provider": {"name": "p", "version": "v1"}, "zoneClassRef": {"name": "c"}},
        "status": {
            "conditions": conditions,
            "blockedChange": {"cause": cause, "confirmation": "1", "message": "Held."},
        },
    }
    return ApexRecord(StoredZone.parse(manifest), "@", "NS", None, ()).status


@pytest.mark.parametrize("cause", BlockCause)
def test_only_a_held_change_of_other_records_leaves_them_live(cause):
    assert status_during(cause) == (ObjectStatus.LIVE if cause in OF_OTHER_RECORDS else ObjectStatus.NEEDS_CONFIRMATION)


@pytest.mark.parametrize("cause", BlockCause)
def test_held_change_hides_neither_a_failure_nor_the_deletion_of_the_zone(cause):
    assert status_during(cause, "ProviderUnavailable") == "ProviderUnavailable"
    assert status_during(cause, deletionTimestamp="2026-01-01T00:00:00Z") == ObjectStatus.DELETING
