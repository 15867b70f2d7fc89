"""When the ZoneUnit reconciler renews signatures and adds its finalizer, checked one call at a time."""

import asyncio
from math import inf
from unittest.mock import Mock

import pytest

from controllers.providers.hosted.parameters import DAY_S
from controllers.providers.hosted.zoneunit.view import PublishAction, PublishDecision
from controllers.providers.shared.reporter import StatusReporter
from lib.kube import own_writes
from lib.zonemodel.hosted_zone import SERVER_GROUP_LABEL
from tests.controllers.providers.hosted.builders import KEY, build_items
from tests.controllers.providers.hosted.harness import item
from tests.controllers.providers.hosted.reconciling import Steps


@pytest.fixture
def steps(monkeypatch: pytest.MonkeyPatch) -> Steps:
    return Steps(monkeypatch)


async def test_unpublished_zone_is_not_renewed(steps: Steps) -> None:
    assert await steps.renew() == inf
    steps.prepare.assert_not_called()


async def test_renewal_does_not_start_signing_an_unsigned_zone(steps: Steps) -> None:
    await steps.zone.publish(item("www"))
    assert await steps.renew() == inf
    steps.prepare.assert_not_called()


async def test_zone_without_its_first_part_is_not_renewed(steps: Steps) -> None:
    await steps.publish_signed()
    steps.zone.overrides["parts"] = ()
    assert await steps.renew() == inf
    steps.prepare.assert_not_called()


async def test_fresh_signatures_are_kept_until_they_are_due(steps: Steps) -> None:
    await steps.publish_signed()
    before = steps.signatures
    assert DAY_S < await steps.renew() < inf
    assert steps.signatures == before


async def test_aging_signatures_are_renewed(steps: Steps) -> None:
    await steps.publish_signed()
    before = steps.signatures
    steps.zone.passed_s = 20 * DAY_S
    await steps.renew()
    assert steps.signatures != before


async def test_renewal_reads_the_snapshot_that_its_reconcile_has_published(steps: Steps) -> None:
    zone = steps.zone
    await steps.publish_signed()
    stale = zone.view().manifest
    zone.passed_s = 20 * DAY_S
    await zone.publish(item("www"), item("new"))
    zone.overrides["manifest"] = stale
    informer = own_writes.UnseenWrites(lambda _: not zone.overrides)

    def deliver_event() -> None:
        zone.overrides.clear()
        informer.check(KEY)

    with own_writes.collect():
        informer.expect(own_writes.Write(KEY, "uid", "2"))
        asyncio.get_running_loop().call_later(1, deliver_event)
        assert await steps.renew() > DAY_S
    assert "new" in zone.names()


async def test_fresh_signatures_are_replaced_when_the_keys_change(steps: Steps) -> None:
    await steps.publish_signed()
    before = steps.signatures
    steps.zone.use_new_keys()
    await steps.renew()
    assert steps.signatures != before


@pytest.mark.parametrize(
    ("action", "is_published", "needs_finalizer"),
    [(PublishAction.SERVE, False, True), (PublishAction.FREEZE, True, True), (PublishAction.FREEZE, False, False)],
)
async def test_finalizer_precedes_keys_if_there_will_be_something_to_delete(
    steps: Steps, monkeypatch: pytest.MonkeyPatch, action: PublishAction, is_published: bool, needs_finalizer: bool
) -> None:
    if is_published:
        await steps.zone.publish(item("www"))
    add_finalizers = Mock(return_value=[])
    monkeypatch.setattr(StatusReporter, "add_finalizers", add_finalizers)
    steps.prepare.side_effect = InterruptedError  # Stop at the first step that can create an object.
    view = steps.zone.view()

    with pytest.raises(InterruptedError):
        await steps.reconciler._sync(view, view.parts[0], PublishDecision(action, header=steps.zone.header))

    assert add_finalizers.called is needs_finalizer


@pytest.mark.parametrize(
    ("action", "labels", "stays"),
    [
        (PublishAction.SERVE, {}, True),
        (PublishAction.CONFLICT, {}, False),
        (PublishAction.SERVE, {SERVER_GROUP_LABEL: "other"}, False),
    ],
)
async def test_snapshot_is_removed_if_it_loses_its_domain_or_is_in_another_server_group(
    steps: Steps, action: PublishAction, labels: dict[str, str], stays: bool
) -> None:
    zone = steps.zone
    await zone.publish(item("www"))
    zone.manifest["metadata"].setdefault("labels", {}).update(labels)
    view, decision = zone.view(), PublishDecision(action, header=zone.header)

    await steps.reconciler._publish(
        view, view.parts[0], decision, zone.cache, (build_items(item("www")),), zone.signing
    )

    assert bool(zone.store.objects) is stays
