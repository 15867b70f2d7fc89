"""The three-way comparison of record sets, which also decides what a sync may delete."""

from dataclasses import replace

import pytest

from dns_api.operations.read.digests import digest_record
from dns_api.operations.read.store import Owner
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.sync.edits import Outcome, Wanted, decide
from dns_api.operations.sync.state import State
from lib.kube.objects import ObjectKey
from tests.dns_api.operations.record_editing import editor, stored_zone

STATE = State(ObjectKey("a", "git"), None, "11111111")
ONE, TWO, THREE = (f"www 60 A 192.0.2.{number}\n" for number in (1, 2, 3))
CNAME, TEXT = "www 60 CNAME example.net.\n", 'www 60 TXT "one"\n'


def records(text):
    return [each for each in editor(text).records if each.name == "www"]


def wanted(text):
    return [Wanted(f"{each.name} {each.type}", each, digest_record(each)) for each in records(text)]


def synced(text, now=None, state=STATE):
    """Return the RecordSets that a sync has written for `text`, with the values of `now` if someone has edited them."""
    written = [each.mark(each.record, state) for each in wanted(text)]
    if now is None:
        return written
    return [with_spec(old, **new.manifest["spec"]) for old, new in zip(written, records(now), strict=True)]


def with_spec(record, **spec):
    return replace(record, manifest=record.manifest | {"spec": record.manifest["spec"] | spec})


def compare(last, declared, live, overwrite=False):
    state = STATE.with_digests({each.subject: each.digest for each in wanted(last)})
    return decide(wanted(declared), ZoneEditor(stored_zone(), live, "a"), "a", state, overwrite=overwrite)


def outcomes(*arguments, **options):
    return [each.outcome for each in compare(*arguments, **options).of_files]


@pytest.mark.parametrize(
    ("declared", "live", "outcome"),
    [
        pytest.param(ONE, synced(ONE), Outcome.FOLLOWS_FILE, id="nothing has changed"),
        pytest.param(TWO, synced(ONE), Outcome.FOLLOWS_FILE, id="the file has changed"),
        pytest.param(ONE, synced(ONE, THREE), Outcome.KEEPS_EDIT, id="edited"),
        pytest.param(ONE, [], Outcome.KEEPS_EDIT, id="deleted"),
        pytest.param(ONE, [with_spec(*synced(ONE), disabled=True)], Outcome.KEEPS_EDIT, id="disabled"),
        pytest.param(ONE, records(CNAME), Outcome.KEEPS_EDIT, id="replaced"),
        pytest.param(TWO, synced(ONE, THREE), Outcome.REPLACES_EDIT, id="both have changed"),
        pytest.param(TWO, records(THREE), Outcome.REPLACES_EDIT, id="created again"),
        pytest.param(THREE, synced(ONE, THREE), Outcome.FOLLOWS_FILE, id="the file has followed"),
    ],
)
def test_record_set_is_compared_in_three_ways(declared, live, outcome):
    assert outcomes(ONE, declared, live) == [outcome]


def test_overwrite_replaces_an_edit():
    assert outcomes(ONE, ONE, synced(ONE, THREE), overwrite=True) == [Outcome.REPLACES_EDIT]


def test_weights_that_were_added_are_an_edit():
    weighted = with_spec(*synced(ONE), options={"routing": {"weighted": [{"value": "192.0.2.1", "weight": 0}]}})
    assert outcomes(ONE, ONE, [weighted]) == [Outcome.KEEPS_EDIT]


def test_annotation_is_newer_than_the_state_after_an_interrupted_sync():
    assert outcomes(ONE, ONE, synced(TWO)) == [Outcome.FOLLOWS_FILE]


@pytest.mark.parametrize(
    ("live", "outcome"),
    [
        ([], Outcome.FOLLOWS_FILE),
        (records(ONE), Outcome.FOLLOWS_FILE),
        (records(TWO), Outcome.NEEDS_CONSENT),
        (records(CNAME), Outcome.NEEDS_CONSENT),
    ],
)
def test_first_run_asks_before_it_changes_a_record_of_people(live, outcome):
    assert outcomes("", ONE, live) == [outcome]


@pytest.mark.parametrize(
    ("last", "live", "is_removed"),
    [
        pytest.param(ONE, synced(ONE), True, id="written by the sync"),
        pytest.param("", synced(ONE), True, id="after an interrupted sync"),
        pytest.param(ONE, synced(ONE, TWO), True, id="edited since"),
        pytest.param(ONE, records(ONE), True, id="brought back by an undo"),
        pytest.param(ONE, records(TWO), False, id="created again with other values"),
        pytest.param("", records(ONE), False, id="written by hand"),
        pytest.param("", synced(ONE, state=replace(STATE, id="22222222")), False, id="released"),
        pytest.param("", synced(ONE, state=replace(STATE, directory=ObjectKey("a", "b"))), False, id="other directory"),
        pytest.param(ONE, [replace(*synced(ONE), owner=Owner("Flux", ""))], False, id="taken over by a tool"),
    ],
)
def test_only_what_the_sync_has_written_is_removed(last, live, is_removed):
    assert compare(last, "", live).removed == (live if is_removed else [])


def test_cname_that_must_go_for_one_type_brings_the_others_back():
    decisions = compare(ONE + TEXT, ONE + TEXT.replace("one", "two"), records(CNAME))
    assert [each.outcome for each in decisions.of_files] == [Outcome.REPLACES_EDIT] * 2
    assert decisions.others == []
    assert compare(ONE + TEXT, ONE + TEXT, records(CNAME)).others == records(CNAME)


def with_meta(record, **meta):
    return replace(record, manifest=record.manifest | {"metadata": record.manifest["metadata"] | meta})


@pytest.mark.parametrize(
    "live", [with_meta(*records(ONE), namespace="b"), replace(*records(ONE), owner=Owner("Ingress", "", True))]
)
def test_record_of_another_team_or_of_a_source_is_not_the_one_in_the_file(live):
    (decision,) = compare("", ONE, [live]).of_files
    assert decision.live is None


def test_changed_file_names_the_cname_that_it_replaces():
    live = [*synced(ONE), *records(CNAME)]
    assert outcomes(ONE, TWO, live) == [Outcome.REPLACES_EDIT]


def test_disabled_record_in_the_file_replaces_no_cname():
    (declared,) = wanted(ONE)
    declared = replace(declared, record=with_spec(declared.record, disabled=True))
    decisions = decide([declared], ZoneEditor(stored_zone(), records(CNAME), "a"), "a", STATE, overwrite=False)
    assert ([each.outcome for each in decisions.of_files], decisions.others) == ([Outcome.FOLLOWS_FILE], records(CNAME))


def test_record_of_another_directory_needs_consent():
    other = replace(STATE, directory=ObjectKey("a", "b"))
    assert outcomes("", ONE, synced(TWO, state=other)) == [Outcome.NEEDS_CONSENT]


def test_what_counts_as_equal_to_the_file():
    (declared,), (live,) = wanted(ONE), records(ONE)
    weighted = with_spec(live, options={"routing": {"weighted": [{"value": "192.0.2.1", "weight": 0}]}})
    assert declared.matches(live)
    assert not replace(declared, is_adjusted=True).matches(live)
    # Only a manifest can say that a record has no weights.
    assert declared.matches(weighted)
    assert not replace(declared, manifest_location="www.yaml").matches(weighted)
