"""Each namespace's share of a ZoneHistory."""

import random
import tracemalloc

import pytest

from controllers.api.zone_history import MAX_STORED_BYTES, RecordChange, Revision, ZoneHistorySpec


def append(spec: ZoneHistorySpec, *, incomplete: bool = False, **texts: str) -> ZoneHistorySpec:
    """Add a revision with one change for each namespace."""
    changes = tuple(RecordChange(namespace=name, record_set="r", new={"txt": text}) for name, text in texts.items())
    return spec.extend([Revision(number=spec.revision + 1, time="", changes=changes, incomplete=incomplete)], 0)


def numbers(spec: ZoneHistorySpec, namespace: str) -> list[int]:
    return [each.number for each in spec.decode() for change in each.changes if change.namespace == namespace]


def noise(size_kb: int) -> str:
    return random.randbytes(size_kb * 512).hex()


def test_large_edits_drop_only_their_own_namespaces_changes() -> None:
    # The owner's changes are longer, but take less space.
    spec = append(append(ZoneHistorySpec(), owner="x" * 2**20), owner="small", tenant="small")
    for _ in range(8):
        spec = append(spec, tenant=noise(124))
    assert len(spec.log) <= MAX_STORED_BYTES
    assert numbers(spec, "owner") == [1, 2]
    kept = numbers(spec, "tenant")
    assert kept == list(range(kept[0], 11))
    assert spec.dropped == {"tenant": kept[0] - 1}


@pytest.mark.parametrize(("limit", "value", "text"), [("MAX_REVISIONS", 6, "x"), ("MAX_LOG_BYTES", 6000, "x" * 1000)])
def test_frequent_edits_drop_only_their_own_namespaces_changes(
    limit: str, value: int, text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(f"controllers.api.zone_history.{limit}", value)
    spec = append(append(ZoneHistorySpec(), owner="x"), owner="x", tenant="x")
    for _ in range(20):
        spec = append(spec, tenant=text)
    assert numbers(spec, "owner") == [1, 2]
    assert numbers(spec, "tenant")[-1] == 22
    assert len(spec.decode()) <= 6


def test_included_records_use_the_share_of_their_tenant(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 4)
    spec, copy = (
        append(ZoneHistorySpec(), owner="x"),
        RecordChange(namespace="owner", record_set="copy", tenant="tenant"),
    )
    for _ in range(8):
        spec = spec.extend([Revision(number=spec.revision + 1, time="", changes=(copy,))], 0)
    assert numbers(spec, "owner")[0] == 1


def test_change_that_exceeds_the_log_is_dropped_alone() -> None:
    spec = append(append(ZoneHistorySpec(), owner="x"), owner="y", tenant=noise(1200))
    assert (numbers(spec, "owner"), numbers(spec, "tenant"), spec.dropped) == ([1, 2], [], {"tenant": 2})


def test_gap_stays_marked_until_it_reaches_the_start_of_the_log(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 4)
    spec = append(append(ZoneHistorySpec(), owner="x"), tenant="x", incomplete=True)
    for _ in range(5):
        spec = append(spec, tenant="x")
    assert [(each.number, each.incomplete) for each in spec.decode()] == [(1, False), (2, True), (6, False), (7, False)]
    for _ in range(9):
        spec = append(spec, incomplete=True)
    assert len(spec.decode()) <= 4
    assert spec.dropped is None


def revision(number: int, text: str = "x") -> Revision:
    change = RecordChange(namespace="owner", record_set="r", new={"txt": text})
    return Revision(number=number, time=f"t{number}", changes=(change,))


def history(*stored: int) -> ZoneHistorySpec:
    """Return a history with the given revisions. Its checksum is the number of the latest one."""
    return ZoneHistorySpec().extend([revision(number) for number in stored], stored[-1])


def test_recent_revisions_continue_the_archive() -> None:
    archive = history(1, 2)
    assert archive.without_log().with_archive(archive) == archive
    recent = archive.without_log().extend_recent([revision(3)], 3)
    assert recent is not None
    assert (numbers(recent, "owner"), recent.archived) == ([3], 2)
    assert recent.with_archive(archive) == history(1, 2, 3)


def test_archive_that_is_ahead_after_an_interrupted_write_counts_alone() -> None:
    recent = history(3).model_copy(update={"archived": 2})
    assert recent.with_archive(history(1, 2, 3, 4)) == history(1, 2, 3, 4)


@pytest.mark.parametrize(
    "archive", [None, history(1), history(1, 2).model_copy(update={"log": "AAAA"})], ids=["missing", "old", "corrupt"]
)
def test_history_starts_after_an_unusable_archive(archive: ZoneHistorySpec | None) -> None:
    assert history(3).model_copy(update={"archived": 2}).with_archive(archive) == history(3)


def test_archive_of_a_deleted_history_is_ignored() -> None:
    assert history(1).with_archive(history(1, 2, 3)) == history(1)


def test_recent_revisions_are_never_trimmed(monkeypatch: pytest.MonkeyPatch) -> None:
    recent = history(1)
    assert recent.extend_recent([revision(2, noise(8))], 0) is None
    monkeypatch.setattr("controllers.api.zone_history.MAX_LOG_BYTES", 1000)
    assert recent.extend_recent([revision(2, "x" * 1000)], 0) is None
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 2)
    assert recent.extend_recent([revision(2)], 0) is not None
    assert recent.extend_recent([revision(2), revision(3)], 0) is None


def trim(script: str) -> ZoneHistorySpec:
    """Record a revision for each word, which names a namespace. `*` marks an automated change, and `gone` a deletion."""
    spec = ZoneHistorySpec()
    for number, word in enumerate(script.split(), 1):
        source = "Ingress" if "*" in word else None
        change = RecordChange(namespace=word.strip("*"), record_set=word, source=source, new={"txt": noise(1)})
        spec = spec.extend([Revision(number=number, time="", changes=(change,))], 0, lambda name: "gone" in name)
    return spec


def previews(pattern: str) -> str:
    return "".join(pattern.format(number) for number in range(45))


@pytest.mark.parametrize(
    ("limit", "value"), [("MAX_REVISIONS", 20), ("MAX_LOG_BYTES", 24_000), ("MAX_STORED_BYTES", 17_000)]
)
@pytest.mark.parametrize(
    ("protected", "flood"),
    [
        pytest.param("own " * 13, "own* " * 30, id="own sources"),
        pytest.param("own " * 13, previews("live{}* "), id="live previews"),
        pytest.param("own own* " * 7, previews("gone{}* "), id="deleted previews"),
        pytest.param("own own* " * 7, previews("gone{} "), id="deleted previews with manifests"),
        pytest.param("own own* " * 4, "shop* " * 30, id="tenant claims a source"),
        pytest.param("own own own* ", "shop " * 30, id="tenant edits"),
    ],
)
def test_flood_leaves_other_changes_alone(
    protected: str, flood: str, limit: str, value: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(f"controllers.api.zone_history.{limit}", value)
    spec = trim(protected + flood)
    count = len(protected.split())
    assert numbers(spec, "own")[:count] == list(range(1, count + 1))
    assert len(spec.decode()) < 25
    assert bool(spec.dropped) == ("*" not in flood)


def test_drops_of_deleted_namespaces_do_not_pile_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 2)
    assert trim("own " + previews("gone{} ")).dropped == {"gone42": 44, "gone43": 45}


@pytest.mark.parametrize(
    ("script", "kept"),
    [("edit key key key", [1, 2, 4]), ("key key edit", [2, 3]), ("key delete", []), ("edit delete", [1, 2])],
)
def test_trimming_keeps_who_took_over_a_record_set(
    script: str, kept: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 4)
    changes = {
        "edit": RecordChange(namespace="own", record_set="www", new={"txt": "x"}),
        "key": RecordChange(namespace="own", record_set="www", new={"txt": "y"}, source="key"),
        "delete": RecordChange(namespace="own", record_set="www", old={"txt": "y"}),
        "other": RecordChange(namespace="own", record_set="other", new={"txt": "z"}, source="key"),
    }
    spec = ZoneHistorySpec()
    for number, word in enumerate(script.split() + ["other"] * 6, 1):
        spec = spec.extend([Revision(number=number, time="", changes=(changes[word],))], 0)
    assert [each.number for each in spec.decode() for change in each.changes if change.record_set == "www"] == kept


@pytest.mark.parametrize(
    ("script", "start"),
    [
        ("own* own* own* own own* own*", 1),
        ("gone gone gone own own own", 1),
        ("own own own own own own", 3),
        ("own own* own* blog shop wiki news", 5),
    ],
)
def test_start_of_the_log_moves_only_past_lost_edits(script: str, start: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 4)
    revisions = trim(script).decode()
    assert revisions[0].number == start
    assert len(revisions) <= 4


def test_reading_trims_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 2)
    recent = history(3).model_copy(update={"archived": 2})
    assert numbers(recent.with_archive(history(1, 2)), "owner") == [1, 2, 3]


def test_trimming_does_not_decode_the_records_of_the_whole_log_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    content = {"name": "host", "type": "A", "ttl": 60, "a": {"addresses": ["192.0.2.1"]}}
    changes = tuple(
        RecordChange(namespace="shop", record_set=f"r{each}", old=content, new=content) for each in range(20)
    )
    revisions = [Revision(number=number, time="", changes=changes) for number in range(1, 101)]
    spec = ZoneHistorySpec().extend(revisions, 0)
    log_bytes = sum(map(len, spec._lines()))
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 90)

    tracemalloc.start()
    try:
        trimmed = spec.extend([], 0)
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    assert trimmed.decode() == revisions[10:]
    assert peak_bytes < 5 * log_bytes
