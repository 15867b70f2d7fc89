"""The messages for tenants, operators and moves when ownership is why a provider does not publish a change."""

import json

import pytest

from controllers.api.condition import Cause, ConditionResult, Reason, condition_false
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.ownership import SHARED_RECORDS, TRACKING_BLOCKED
from controllers.providers.rfc2136.backend import PrimaryBackend
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, Rejection
from tests.simulation.moving_zones import run_moving_site
from tests.simulation.zone_edits import INGRESS, SETTLE_S, publish, run_shared_site
from tests.simulator.site import HOSTED, SHOP

pytestmark = pytest.mark.slow

OTHER_OWNER = "secret-cluster"
OWN_WORDS = f"Ask '{OTHER_OWNER}'."
SUMMARIES = {Cause.SHARED: SHARED_RECORDS, Cause.TRACKING_BLOCKED: TRACKING_BLOCKED}


def block_changes(monkeypatch: pytest.MonkeyPatch, reason: Reason, cause: Cause) -> None:
    class BlockedError(ChangeRejectedError):
        @property
        def condition(self) -> ConditionResult:
            return condition_false(reason, OWN_WORDS, cause)

    async def refuse(*_: object) -> None:
        raise BlockedError(Rejection.INVALID, reason, OWN_WORDS)

    monkeypatch.setattr(PrimaryBackend, "apply", refuse)


@pytest.mark.parametrize(
    ("reason", "cause", "state", "advice"),
    [
        (Reason.PROVIDER_CONFLICT, Cause.SHARED, "Frozen", "Make the same change"),
        (Reason.PROVIDER_CONFLICT, Cause.TRACKING_BLOCKED, "Refused", "Zone's status"),
        (Reason.PROVIDER_INVALID_REQUEST, Cause.TRACKING_BLOCKED, "Refused", "Zone's status"),
        (Reason.PROVIDER_ACCESS_DENIED, Cause.TRACKING_BLOCKED, "Waiting", "Zone's status"),
        (Reason.PROVIDER_UNAVAILABLE, Cause.TRACKING_BLOCKED, "Waiting", "Zone's status"),
    ],
)
def test_hostname_and_doctor_name_the_cause(
    monkeypatch: pytest.MonkeyPatch, reason: Reason, cause: Cause, state: str, advice: str
) -> None:
    with run_shared_site("rfc2136") as site:
        cluster = site.cluster
        publish(site, "ingress", site.change(SHOP, "web"))
        publish(site, "recordset", site.change(SHOP, "db"))
        block_changes(monkeypatch, reason, cause)
        INGRESS.publish(site, site.change(SHOP, "web"))
        cluster.apply(site.public.record_set(site.change(SHOP, "db")))
        cluster.world.sleep(2 * SETTLE_S)

        (endpoints,) = cluster.list(ENDPOINT_RECORD_SETS)
        publication = endpoints["status"]["hostnames"][0]["publication"]
        assert (publication["state"], publication["reason"]) == (state, reason)
        assert publication["message"].startswith(SUMMARIES[cause])
        assert advice in publication["fix"]
        assert OTHER_OWNER not in json.dumps(publication)

        findings = json.loads(cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
        blocked = (each for each in findings if OWN_WORDS in each["message"] or SUMMARIES[cause] in each["message"])
        remedies = [each["remedy"] for each in blocked]
        assert len(remedies) > 1
        assert all(advice in each for each in remedies), remedies


def test_zone_moves_with_a_shared_record_whose_edit_is_blocked(monkeypatch: pytest.MonkeyPatch) -> None:
    with run_moving_site("rfc2136", HOSTED) as (site, zone):
        publish(site, "recordset", site.change(SHOP, "web"))
        block_changes(monkeypatch, Reason.PROVIDER_CONFLICT, Cause.SHARED)
        site.cluster.apply(site.public.record_set(edit := site.change(SHOP, "web")))
        site.cluster.world.sleep(SETTLE_S)
        zone.start(away := zone.destination(HOSTED))
        zone.wait_for("Ready")
        away.wait_for("web", edit.value)
        assert not zone.status.get("problems")


def test_move_waits_while_tracking_cannot_tell_who_owns_a_name(monkeypatch: pytest.MonkeyPatch) -> None:
    with run_moving_site("rfc2136", HOSTED) as (site, zone):
        block_changes(monkeypatch, Reason.PROVIDER_CONFLICT, Cause.TRACKING_BLOCKED)
        site.cluster.apply(site.public.record_set(site.change(SHOP, "web")))
        site.cluster.world.sleep(SETTLE_S)
        zone.start(zone.destination(HOSTED))
        site.cluster.world.sleep(SETTLE_S)
        assert zone.status["phase"] != "Ready"
        assert "Ownership tracking" in zone.status["problems"][0]
