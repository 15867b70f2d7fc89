"""Differential tests: the incremental content, layout and status of a zone must equal those built from scratch."""

import random
from dataclasses import replace

import pytest

from controllers.api.condition import ACCEPTED, PROGRAMMED
from controllers.api.zone_unit import ZoneUnitStatus
from controllers.providers.hosted.zoneunit.content import Restrictions, build_content
from controllers.providers.hosted.zoneunit.layout import build_layout
from controllers.providers.hosted.zoneunit.publisher import PublishResult, ZoneCache
from controllers.providers.hosted.zoneunit.snapshot import (
    DesiredRecordSet,
    DesiredRecordSets,
    SnapshotHistory,
    changed_keys,
)
from controllers.providers.hosted.zoneunit.status import PENDING, RolloutStatus, build_item_results
from controllers.providers.hosted.zoneunit.view import PublishAction, PublishDecision
from controllers.providers.shared.status import StatusDelay, StatusUpdate, ZoneResult, compute_statuses
from tests.controllers.providers.hosted.builders import NOW, header, manifest, single_item, unit
from tests.controllers.providers.hosted.harness import item
from tests.effort import effort

PARTS = 5


def random_item(rng: random.Random, claim: str) -> DesiredRecordSet:
    spec = item(rng.choice("abcdefgh"), claim=claim, ttl=rng.choice([1, 2]), allowed=rng.random() > 0.1)
    spec["deletionRequested"] = rng.random() < 0.2
    if rng.random() < 0.3:
        return single_item({**spec, "type": "CNAME", "a": None, "cname": {"target": "x.test"}})
    desired = single_item(spec)
    return replace(desired, entry=None, error="unresolved", unresolved=PENDING) if rng.random() < 0.15 else desired


@pytest.mark.parametrize("seed", range(effort(3, full=30)))
@pytest.mark.slow
def test_incremental_publication_equals_full_publication(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("lib.zonemodel.snapshot.MAX_INLINE_BYTES", 200)
    monkeypatch.setattr("lib.zonemodel.snapshot.PAGE_TARGET_BYTES", 64)
    rng, cache, history, update = random.Random(seed), ZoneCache(), SnapshotHistory(), StatusUpdate()
    units = [unit(part=part) for part in range(PARTS)]
    parts: list[DesiredRecordSets] = [()] * PARTS
    layout, skipped = build_layout("zone", header(), {}, 0, None), 0
    for step in range(1, 250):
        if rng.random() < 0.7:
            parts[rng.randrange(PARTS)] = tuple(random_item(rng, f"r{step}-{each}") for each in range(rng.randrange(4)))
        base, restrictions = history.entries or {}, Restrictions(frozen=step % 50 > 44)
        content = cache.get_content(tuple(parts), base, restrictions)
        assert content == build_content(parts, base, restrictions)
        assert sorted(changed_keys(base, content.entries)) == sorted(changed_keys(base, dict(content.entries)))
        if rng.random() < 0.8:
            arguments = ("zone", header(), content.entries, layout.page_count)
            layout = build_layout(*arguments, layout)
            assert layout == build_layout(*arguments, None)
            history.advance(layout.digest, step, layout.entries, ())

        rollout = RolloutStatus(min(step % 20, 2), 2, history.revision - rng.randrange(2), (), ())
        published = (PublishResult(manifest(), content), history, rollout, PublishDecision(PublishAction.SERVE))
        results = build_item_results(parts, *published)
        with monkeypatch.context() as patch:
            patch.setattr(SnapshotHistory, "changed_after", lambda *_: None)
            assert results == build_item_results(parts, *published)

        current = [update.statuses.get(part, ZoneUnitStatus()) for part in range(PARTS)]
        expired = frozenset(StatusDelay if step % 2 else ())
        reported = (units, current, ZoneResult(ACCEPTED, PROGRAMMED), parts, results, expired, NOW)
        update = compute_statuses(*reported, update)
        assert update == compute_statuses(*reported)
        skipped += sum(update.statuses[part] is current[part] for part in range(PARTS) if parts[part])
    assert skipped
