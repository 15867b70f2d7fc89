"""The RecordSet events of dynamic updates whose reconcile is delayed."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL, UNDO_ANNOTATION, UNHURRIED_ANNOTATION
from controllers.core.zoneunit.open_updates import OpenUpdates
from kube.informer import Change
from kube.objects import ObjectKey
from tests.controllers.core import build


def dynamic(name: str, *annotations: str, namespace: str = "team") -> RecordSet:
    claim = build.record_set(name, name)
    marks = dict.fromkeys(annotations, "x")
    meta = replace(claim.meta, namespace=namespace, labels={DYNAMIC_LABEL: "true"}, annotations=marks)
    return replace(claim, meta=meta)


def can_wait(updates: OpenUpdates, new: RecordSet, old: RecordSet | None = None, zone: ObjectKey = build.ZONE) -> bool:
    return updates.observe(zone, Change(new.key, old, new))


@pytest.mark.parametrize("marks", [(), (UNHURRIED_ANNOTATION,)])
def test_writes_wait_and_the_last_one_only_if_unhurried(marks: tuple[str, ...]) -> None:
    updates, holder = OpenUpdates(), dynamic("a", UNDO_ANNOTATION, *marks)
    assert can_wait(updates, holder)
    assert can_wait(updates, dynamic("b"))
    assert can_wait(updates, dynamic("a"), holder) is bool(marks)
    assert not can_wait(updates, dynamic("c"))


def test_undo_log_delays_no_other_record_sets() -> None:
    updates = OpenUpdates()
    assert can_wait(updates, dynamic("a", UNDO_ANNOTATION))
    assert not can_wait(updates, build.record_set("static", "static"))
    assert not can_wait(updates, dynamic("b", namespace="other"))
    assert not can_wait(updates, dynamic("b"), zone=ObjectKey("team", "other"))


def test_deleting_the_holder_ends_the_update() -> None:
    updates, holder = OpenUpdates(), dynamic("a", UNDO_ANNOTATION)
    assert can_wait(updates, holder)
    assert not updates.observe(build.ZONE, Change(holder.key, holder, None))
    assert not can_wait(updates, dynamic("b"))
