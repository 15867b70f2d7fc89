"""Only the event of a status or a plain edit that the core controller has just written is ignored."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.record_set import RecordSet, RecordSetStatus
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.progress import WriteProgress
from controllers.core.zoneunit.writer import find_plain_edits
from tests.controllers.core.build import deleting, inputs, record_set, units, zone

OLD = record_set("www")
SENT = RecordSetStatus(observed_generation=1)
ECHO = replace(OLD, meta=replace(OLD.meta, resource_version="99"), status=SENT)


@pytest.fixture
def progress() -> WriteProgress:
    return WriteProgress(sent_statuses={OLD.key: SENT})


def test_status_is_an_echo_only_once(progress: WriteProgress) -> None:
    assert [progress.take_echo(OLD, ECHO), progress.take_echo(OLD, ECHO)] == [True, False]


def test_status_of_another_client_is_no_echo(progress: WriteProgress) -> None:
    assert not progress.take_echo(OLD, replace(ECHO, status=RecordSetStatus(observed_generation=7)))


@pytest.mark.parametrize("edit", [{"generation": 2}, {"labels": {"a": "b"}}, {"finalizers": ("a/b",)}, {"uid": "new"}])
def test_status_that_arrives_with_another_change_is_no_echo(progress: WriteProgress, edit: dict[str, Any]) -> None:
    assert not progress.take_echo(OLD, replace(ECHO, meta=replace(ECHO.meta, **edit)))


@pytest.mark.parametrize("other", ["nothing", "spec", "status", "metadata", "reconcile"])
def test_spec_is_an_echo_only_if_nothing_else_has_happened(other: str) -> None:
    (old,), (edited,) = units(compose(inputs())), units(compose(inputs(OLD)))
    new = replace(
        old, meta=replace(old.meta, resource_version="99", generation=old.meta.generation + 1), spec=edited.spec
    )
    progress = WriteProgress(sent_specs={0: edited.spec})
    if other == "reconcile":
        progress.forget_sent()
    variants = {
        "spec": replace(new, spec=old.spec),
        "status": replace(new, status=edited.status),
        "metadata": replace(new, meta=replace(new.meta, finalizers=("a/b",))),
    }
    assert progress.take_spec_echo(old, variants.get(other, new)) is (other == "nothing")


@pytest.mark.parametrize(
    ("claims", "zone_generation", "is_plain"),
    [
        pytest.param([OLD, record_set("new", "new")], 1, True, id="added"),
        pytest.param([record_set("www", metadata={"generation": 2}, ttl=7)], 1, True, id="edited"),
        pytest.param([record_set("www", ttl=7)], 1, False, id="recreated"),
        pytest.param([record_set("www", metadata=deleting())], 1, False, id="deleted"),
        pytest.param([], 1, False, id="lost"),
        pytest.param([OLD], 2, False, id="zone edited"),
    ],
)
def test_plain_edits(claims: list[RecordSet], zone_generation: int, is_plain: bool) -> None:
    given = inputs(*claims, zone=zone({"generation": zone_generation}), units=units(compose(inputs(OLD))))
    assert bool(find_plain_edits(given, compose(given))) is is_plain
