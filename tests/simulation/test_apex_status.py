"""The status of a zone's SOA and NS records, which have no RecordSet to report one."""

import pytest

from controllers.api.group import ENDPOINT_SLICES, RECORD_SETS
from tests.simulation.undo_sites import on_call

pytestmark = pytest.mark.slow


def apex_rows(user):
    user.world.sleep(90)
    rows = [each.split() for each in user.run("record list z0.test").stdout.splitlines()]
    soa, servers = (next(each for each in rows if kind in each) for kind in ("SOA", "NS"))
    return set(soa) & set(servers)


def test_held_records_leave_them_live_but_hide_no_outage():
    with on_call() as user:
        for label in "abcd":
            user.act(f"record add {label}.z0.test A 192.0.2.1")
        zone_class = user.views[0].zone_class()
        zone_class["spec"]["changeGuard"] = {"minRecords": 1}
        user.cluster.apply(zone_class)
        user.cluster.delete(*user.cluster.list(RECORD_SETS))
        assert "Live" in apex_rows(user)
        assert "blockedChange" in user.cluster.get(user.views[0].zone())["status"]
        user.cluster.delete(*user.cluster.list(ENDPOINT_SLICES))
        assert "ProviderUnavailable" in apex_rows(user)
