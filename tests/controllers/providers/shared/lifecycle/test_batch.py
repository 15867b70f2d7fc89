"""Tests for packing changes into batches and isolating those that are rejected."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.condition import Reason
from controllers.providers.shared.lifecycle import batch
from controllers.providers.shared.lifecycle.batch import Batch, History, Submission, plans_of, select_batches, submit
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection, Scope
from controllers.providers.shared.lifecycle.model import BatchLimits, BatchSize, Change
from controllers.providers.shared.lifecycle.plan import Plan, total_size
from controllers.providers.shared.lifecycle.state import NO_RECORDS
from lib.kube.objects import ObjectKey
from tests.controllers.providers.shared.lifecycle.fake import INVALID, OTHER_ADDRESS, OVER_QUOTA, FakeService, Record, a
from tests.controllers.providers.shared.lifecycle.harness import published
from tests.controllers.providers.shared.planning import ZONE
from tests.ownership.fake_zone import run


def creation(claim: str, records: int = 1, characters: int = 0) -> Plan:
    created = tuple(f"192.0.2.{number}" for number in range(records))
    return Plan(a(claim), NO_RECORDS, change=Change(a(claim), None, BatchSize(records, characters), created))


def deletion(claim: str) -> Plan:
    deleting = a(claim, deleting=True)
    return Plan(deleting, NO_RECORDS, change=Change(deleting, None, BatchSize(1), deleted_ids=(claim,)))


def replacement() -> list[Plan]:
    new, old = creation("new"), deletion("old")
    return [replace(each, item=replace(each.item, name=new.item.name), is_atomic=True) for each in (new, old)]


def select(plans: Iterable[Plan], records: int = 1000, failed: Collection[str] = (), per_sync: int = 99) -> list[Batch]:
    target = BatchSize(records, 100)
    limits = BatchLimits(target, target, "", per_sync)
    return select_batches(plans, limits, lambda key: History(Rejection.INVALID if key.name in failed else None))


def names(batches: Iterable[Batch]) -> list[list[str]]:
    return [[each.key.name for each in plans_of([one])] for one in batches]


def names_of(keys: Iterable[ObjectKey]) -> set[str]:
    return {key.name for key in keys}


def send(service: FakeService, batches: Sequence[Batch]) -> Submission:
    return run(submit(service, ZONE, batches))


@given(st.lists(st.tuples(st.integers(1, 10), st.integers(0, 100)), max_size=12))
def test_every_change_is_in_one_batch_and_every_batch_fits(sizes: list[tuple[int, int]]) -> None:
    plans = [creation(f"n{number}", *size) for number, size in enumerate(sizes)]
    batches = select(plans, records=10)
    assert plans_of(batches) == plans
    assert all(each and total_size(plans_of([each])).fits(BatchSize(10, 100)) for each in batches)


def test_batches_are_filled_to_the_limit_without_splitting_a_record_set() -> None:
    plans = [creation("a", 3), creation("b", 3), creation("c", 3), creation("large", 7), creation("d", 3)]
    assert names(select(plans, records=6)) == [["a", "b"], ["c"], ["large"], ["d"]]


def test_deletions_come_first_and_plans_without_a_change_are_left_out() -> None:
    assert names(select([creation("a"), Plan(a("idle"), NO_RECORDS), deletion("b")])) == [["b", "a"]]


def test_replacement_is_not_divided_between_batches() -> None:
    assert names(select([creation("a"), *replacement()], records=1)) == [["old", "new"], ["a"]]


def test_changes_that_failed_before_are_sent_alone_and_last() -> None:
    plans = [creation("a"), creation("b"), creation("c"), *replacement()]
    assert names(select(plans, failed={"a", "new"})) == [["b", "c"], ["old", "new"], ["a"]]


def test_one_sync_sends_a_bounded_number_of_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(batch, "MAX_RETRIES_PER_SYNC", 1)
    assert names(select(map(creation, "abcde"), records=1, failed="ab", per_sync=2)) == [["c"], ["d"], ["a"]]


@pytest.mark.parametrize(("count", "position"), [(1, 0), (2, 0), (2, 1), (7, 3), (100, 0), (100, 57), (100, 99)])
def test_invalid_change_is_isolated_in_logarithmic_calls(count: int, position: int) -> None:
    service = FakeService(rejections={f"n{position}": INVALID})
    submission = send(service, select(creation(f"n{number}") for number in range(count)))
    assert (names_of(submission.rejected), len(submission.accepted)) == ({f"n{position}"}, count - 1)
    assert len(service.batches) <= 2 * count.bit_length() + 1


def test_replacement_is_rejected_as_a_whole() -> None:
    service = FakeService(records=[Record("old")], rejections={"new": INVALID})
    submission = send(service, select([creation("a"), *replacement()]))
    assert (names_of(submission.rejected), names_of(submission.accepted)) == ({"old", "new"}, {"a"})
    assert Record("old") in service.records


def test_request_lists_all_deletions_before_the_creations() -> None:
    service = FakeService()
    send(service, select([*replacement(), deletion("gone")]))
    assert service.batches == [["old", "gone", "new"]]


@pytest.mark.parametrize(("is_retry", "max_calls"), [(True, 3), (False, 14)])
def test_record_set_over_quota_does_not_block_smaller_ones(is_retry: bool, max_calls: int) -> None:
    plans = [creation(f"{prefix}{number}", size) for prefix, size in (("a", 4), ("b", 1)) for number in range(20)]
    service = FakeService(quota=1)
    submission = send(service, select(plans, failed=names_of(each.key for each in plans) if is_retry else ()))
    assert names_of(submission.accepted) == {"b0"}
    assert list(submission.rejected.values()) == [OVER_QUOTA] * 39
    assert len(service.batches) <= max_calls


def test_deletion_proceeds_when_zone_is_at_quota() -> None:
    service = FakeService(records=[Record("gone")], quota=1)
    submission = send(service, select([creation("a", 4), creation("b", 4), deletion("gone")], failed={"gone"}))
    assert names_of(submission.accepted) == {"gone"}


def test_quota_error_for_a_change_that_adds_nothing_does_not_affect_others() -> None:
    service = FakeService(rejections={"new": OVER_QUOTA})
    assert names_of(send(service, select([*replacement(), creation("a")])).accepted) == {"a"}


def test_failed_request_ends_the_submission_and_keeps_its_progress() -> None:
    outage = ProviderError("The service is unavailable.")
    service = FakeService(rejections={"b": outage})
    submission = send(service, select(map(creation, "abc"), records=1))
    assert (names_of(submission.accepted), names_of(submission.interrupted)) == ({"a"}, {"b"})
    assert (submission.failure, submission.rejected, service.batches) == (outage, {}, [["a"], ["b"]])


def test_batches_are_limited_by_characters_too() -> None:
    assert names(select(creation(claim, characters=50) for claim in "abc")) == [["a", "b"], ["c"]]


class DeniedError(ProviderError):
    reason = Reason.PROVIDER_ACCESS_DENIED


class RevokedError(DeniedError):
    scope = Scope.ACCOUNT


def creations(namespace: str, count: int) -> list[Plan]:
    items = [a(f"{namespace}{number}", record_set_namespace=namespace) for number in range(count)]
    return [Plan(each, NO_RECORDS, change=Change(each, None, BatchSize(1), ("192.0.2.1",))) for each in items]


def refusing(plans: Iterable[Plan], error: ProviderError) -> FakeService:
    return FakeService(rejections={each.key.name: error for each in plans})


@pytest.mark.parametrize("position", [0, 500, 999])
def test_one_forbidden_change_is_found_in_a_full_batch(position: int) -> None:
    plans = creations("team", 1000)
    submission = send(refusing([plans[position]], DeniedError("Denied.")), select(plans))
    assert (set(submission.rejected), len(submission.accepted)) == ({plans[position].key}, 999)


@pytest.mark.parametrize("error", [DeniedError("Denied."), INVALID])
def test_many_refused_changes_do_not_hold_up_another_namespace(error: ProviderError) -> None:
    guest, owner = creations("guest", 500), creations("owner", 2)
    service = refusing(guest, error)
    submission = send(service, select([*guest[:250], *owner, *guest[250:]]))
    assert set(submission.accepted) == {each.key for each in owner}
    assert len(service.batches) <= batch.MAX_REJECTIONS_PER_SYNC + 1
    assert 0 < len(submission.rejected) < len(guest)


@pytest.mark.parametrize("namespaces", [1, 100])
def test_revoked_permission_costs_a_bounded_number_of_requests(namespaces: int) -> None:
    plans = [each for number in range(namespaces) for each in creations(f"team{number}-", 300 // namespaces)]
    service = refusing(plans, DeniedError("Denied for another tenant's name."))
    submission = send(service, select(plans))
    assert (len(service.batches), len(submission.rejected)) == (batch.MAX_UNSPECIFIC_REJECTIONS_PER_SYNC, 300)
    sent_alone = {each[0] for each in service.batches if len(each) == 1}
    assert {key.name for key, each in submission.rejected.items() if "tenant's" in each.message} == sent_alone


def test_changes_that_were_all_refused_are_retried_together() -> None:
    limits = BatchLimits(BatchSize(1000), BatchSize(1000), "")
    assert len(select_batches(creations("team", 300), limits, lambda _: History(Rejection.UNSPECIFIC))) == 1


def test_invalid_changes_of_many_namespaces_are_still_isolated() -> None:
    plans = [each for number in range(200) for each in creations(f"team{number}-", 1)]
    assert send(refusing(plans, INVALID), select(plans)).rejected


def test_revoked_credentials_cost_one_request() -> None:
    plans = creations("team", 300)
    service = refusing(plans, RevokedError("Revoked."))
    assert (send(service, select(plans)).rejected, len(service.batches)) == ({}, 1)


@pytest.mark.parametrize("is_partial", [True, False])
def test_changes_of_a_partly_applied_request_may_have_been_applied(is_partial: bool) -> None:
    plans = creations("team", 100)
    error = ChangeRejectedError(Rejection.UNSPECIFIC, Reason.PROVIDER_INVALID_REQUEST, "Failed.", is_partial=is_partial)
    assert bool(send(refusing(plans, error), select(plans)).possibly_applied) is is_partial


DENIED = DeniedError("Denied.")


def as_edits(plans: Iterable[Plan]) -> list[Plan]:
    return [replace(each, owned=[Record(each.key.name)]) for each in plans]


def one_per_namespace(count: int) -> list[Plan]:
    return [each for number in range(count) for each in creations(f"team{number}-", 1)]


def test_edits_and_new_records_share_a_request() -> None:
    service = FakeService()
    send(service, select([creation("new"), *as_edits([creation("www")]), deletion("gone")]))
    assert service.batches == [["gone", "www", "new"]]


@pytest.mark.parametrize("error", [DENIED, INVALID, OVER_QUOTA])
@pytest.mark.parametrize("refused", [creations("team", 16), creations("team", 1500), one_per_namespace(400)])
@pytest.mark.parametrize("live", [as_edits([creation("www")]), [deletion("gone")], replacement()])
def test_live_change_is_the_second_request_beside_refused_new_records(
    error: ProviderError, refused: list[Plan], live: list[Plan]
) -> None:
    service = refusing(refused, error)
    send(service, select([*refused, *live], per_sync=1))
    assert set(service.batches[1]) == names_of(each.key for each in live)


def test_refused_adoptions_count_as_new_records() -> None:
    adoptions = [replace(each, adopts=True) for each in as_edits(creations("team", 400))]
    service = refusing(adoptions, DENIED)
    send(service, select([*adoptions, *as_edits([creation("www")])]))
    assert service.batches[1] == ["www"]


def test_retries_of_refused_edits_do_not_delay_a_first_attempt() -> None:
    retries, first_attempts = as_edits(creations("team", 400)), as_edits(map(creation, ("bad", "www")))
    service = refusing([*retries, first_attempts[0]], INVALID)
    send(service, select([*retries, *first_attempts], failed=names_of(each.key for each in retries)))
    assert service.batches[:3] == [["bad", "www"], ["bad"], ["www"]]


@pytest.mark.parametrize("denied", [creations("team", 50), one_per_namespace(50)])
def test_allowed_edit_is_found_at_once_among_fifty_denied_ones(denied: list[Plan]) -> None:
    new = creations("guest", 100)
    for position in range(len(denied) + 1):
        edits = as_edits([*denied[:position], creation("www"), *denied[position:]])
        assert names_of(send(refusing([*denied, *new], DENIED), select([*new, *edits])).accepted) == {"www"}


def test_denied_edits_do_not_use_up_the_requests_of_new_records() -> None:
    edits = as_edits(creations("guest", 400))
    submission = send(refusing(edits, DENIED), select([*edits, creation("new")]))
    assert (names_of(submission.accepted), len(submission.rejected)) == ({"new"}, 400)


def test_revoked_permission_costs_more_only_at_the_first_attempt_of_edits() -> None:
    items = [a(f"live{number}") for number in range(100)]
    cluster = published(*items)
    changed = [a(name, OTHER_ADDRESS) for number in range(100) for name in (f"live{number}", f"new{number}")]
    cluster.service.rejections = {each.key.name: DENIED for each in changed}
    cluster.apply(*changed)
    assert cluster.service.calls.count("apply") == 64 + 16
    cluster.service.calls.clear()
    for _ in range(10):
        cluster.reconcile(60.0)
    assert cluster.service.calls.count("apply") == 2 * 16


@pytest.mark.parametrize("denied", [creations("team", 40), one_per_namespace(40)])
def test_retries_find_an_allowed_new_record_among_denied_ones(denied: list[Plan]) -> None:
    limits = BatchLimits(BatchSize(1000), BatchSize(1000), "")
    plans = [*denied, creation("www")]
    # Each retry sends at least 5 of the 41 alone, so 200 of them all miss it with a probability below 1e-11.
    retries = (select_batches(plans, limits, lambda _: History(Rejection.UNSPECIFIC)) for _ in range(200))
    assert any(send(refusing(denied, DENIED), batches).accepted for batches in retries)


@pytest.mark.parametrize("count", [16, 40, 400])
def test_edit_after_denied_new_records_is_programmed_at_the_next_poll(count: int) -> None:
    cluster = published(a("www"))
    denied = [a(f"bad{number}") for number in range(count)]
    cluster.service.rejections = {each.key.name: DENIED for each in denied}
    start = cluster.now
    for address in (OTHER_ADDRESS, "192.0.2.3"):
        cluster.apply(*denied, a("www", address))
        assert [record.value for record in cluster.service.records] == [address]
        assert cluster.condition("www").reason == "Programmed"
    assert cluster.now - start == 4 * cluster.provider.intervals.change_poll_s
    # The shared request, one for each edit, and the search among the new records.
    assert cluster.service.calls.count("apply") == 1 + 2 + batch.MAX_UNSPECIFIC_REJECTIONS_PER_SYNC


def test_edit_goes_first_after_a_shared_request_had_an_unknown_outcome() -> None:
    limits = BatchLimits(BatchSize(1000), BatchSize(1000), "")
    plans = [*creations("team", 40), *as_edits([creation("www")])]
    assert names(select_batches(plans, limits, lambda _: History(interruptions=1)))[0] == ["www"]


def test_tenants_take_turns_in_the_first_batch() -> None:
    late = replace(creation("late"), item=a("late", record_set_namespace="shop"))
    plans = [creation("new"), *(deletion(f"old-{number}") for number in range(5)), late]
    limits = BatchLimits(BatchSize(3), BatchSize(3), "3 records")
    assert [plan.key.name for plan in plans_of(select_batches(plans, limits, lambda _: History()))] == [
        "old-0",
        "late",
        "old-1",
    ]


UNSPECIFIC = ChangeRejectedError(Rejection.UNSPECIFIC, Reason.PROVIDER_ACCESS_DENIED, "Not allowed.")


def blamed_on_credentials(submission: Submission) -> set[str]:
    return names_of(key for key, error in submission.rejected.items() if error.message == batch.ALL_REFUSED)


def test_bisection_continues_once_the_service_has_accepted_something() -> None:
    plans = [creation(f"host-{number}") for number in range(128)]
    service = FakeService(rejections={each.key.name: INVALID for each in plans[31::32]})
    submission = send(service, select(plans))
    assert (len(submission.accepted), len(service.batches)) == (124, 47)


def test_invalid_changes_are_not_blamed_on_the_credentials() -> None:
    invalid, forbidden = ([creation(f"{prefix}-{number}") for number in range(40)] for prefix in ("bad", "denied"))
    rejections = {each.key.name: INVALID if each in invalid else UNSPECIFIC for each in (*invalid, *forbidden)}
    submission = send(FakeService(rejections=rejections), select([*invalid, *forbidden], records=40))
    assert {name.partition("-")[0] for name in blamed_on_credentials(submission)} == {"denied"}


def test_one_forbidden_change_does_not_show_that_everything_is_refused() -> None:
    plans = [creation(f"host-{number}") for number in range(200)]
    rejections = {each.key.name: INVALID for each in plans} | {"host-0": UNSPECIFIC}
    assert blamed_on_credentials(send(FakeService(rejections=rejections), select(plans))) == set()
