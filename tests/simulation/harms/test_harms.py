"""Each cell of the table in safeguards.md is what its writer meets."""

import json
import re
from dataclasses import replace
from datetime import timedelta

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.update_key import UPDATE_KEYS
from controllers.providers.shared.lifecycle.events import RETAINED
from controllers.runtime.recorder import EVENTS
from dns_api.operations.change.checks import CHECKS, beyond_undo
from dns_api.operations.diagnose.doctor import settings
from tests.simulation.harms.situations import HARMS, Harm
from tests.simulation.harms.writers import WRITERS, CannotOccurError, Writer
from tests.simulation.public_zones import complaints
from tests.simulator.cluster import run_cluster
from tests.simulator.site import HOSTED, Site, create_namespaces
from tools.process import ROOT

CANNOT_OCCUR = "—"


@pytest.fixture(autouse=True)
def _short_sync(monkeypatch: pytest.MonkeyPatch) -> None:
    """A key counts as older than its Zone after an hour, which takes long to simulate."""
    monkeypatch.setattr(settings, "_ONE_SYNC", timedelta(seconds=30))


def read_table() -> dict[str, dict[str, str]]:
    text = (ROOT / "docs/reference/safeguards.md").read_text()
    lines = text[text.index("| Harm |") :].partition("\n\n")[0].splitlines()
    (_, *columns), _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in lines)
    return {title: dict(zip(columns, cells, strict=True)) for title, *cells in rows}


def test_table_has_every_harm_and_writer() -> None:
    assert {title: list(cells) for title, cells in read_table().items()} == {each: [*WRITERS] for each in HARMS}


def test_every_check_of_the_commands_has_a_row() -> None:
    """`beyond_undo` says what the history will lack, which changes no answer. The undo itself tells every user."""
    assert {check for each in HARMS.values() for check in each.checks} == set(CHECKS) - {beyond_undo}


@pytest.mark.slow
@pytest.mark.parametrize("column", WRITERS)
@pytest.mark.parametrize("title", HARMS)
def test_writer_meets_what_the_table_says(title: str, column: str) -> None:
    outcome, details = attempt(HARMS[title], WRITERS[column])
    assert outcome == read_table()[title][column], details


def attempt(harm: Harm, kind: type[Writer]) -> tuple[str, str]:
    features = replace(
        kind.features, providers={harm.provider, harm.other_provider} - {HOSTED}, sources=frozenset({"dnsendpoint"})
    )
    with run_cluster(features) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", harm.provider, signed=harm.is_signed)
        site.create()
        zone_class = site.public.zone_class()
        cluster.apply(zone_class | {"spec": zone_class["spec"] | dict(harm.class_spec)}, site.public.zone())
        writer = kind(site.public)
        writer.evidence = harm.evidence
        try:
            has_happened = harm.attempt(writer)
        except CannotOccurError:
            return CANNOT_OCCUR, ""
        reports = read_reports(writer)
        return classify(
            writer, has_happened, [name for name, text in reports.items() if re.search(harm.evidence, text)]
        ), str(reports)


def read_reports(writer: Writer) -> dict[str, str]:
    """Return what the writer's user can see, starting with what is hardest to miss."""
    cluster = writer.cluster
    objects = (
        each
        for ref in (ZONES, ZONE_CLASSES, RECORD_SETS, ENDPOINT_RECORD_SETS, UPDATE_KEYS)
        for each in cluster.list(ref)
    )
    conditions = (condition for each in objects for condition in each.get("status", {}).get("conditions", ()))
    return {
        "warns": writer.reply.text,
        "Event": "\n".join(each["message"] for each in cluster.list(EVENTS) if is_notable(each)),
        "status": "\n".join(sorted({f"{each['reason']}: {each.get('message')}" for each in conditions})),
        "doctor": "\n".join(map(json.dumps, complaints(cluster.cli))),
    }


def is_notable(event) -> bool:
    """Keeping records is what the deletion policy asks for, so that Event is not a warning."""
    return event["type"] == "Warning" or event["reason"] == RETAINED


def classify(writer: Writer, has_happened: bool, reported: list[str]) -> str:
    if has_happened:
        return next(iter(reported), "silent")
    if "warns" in reported and writer.reply.is_question:
        return "asks"
    if "Event" in reported or "status" in reported:
        return "held"
    if writer.reply.is_refusal or writer.reply.is_question:
        return "refused" if "warns" in reported else "failed"
    return "prevented"
