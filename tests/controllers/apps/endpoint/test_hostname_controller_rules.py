"""Tests for the individual rules that decide which RecordSets an endpoint owns, writes, deletes and reports."""

from dataclasses import replace
from functools import partial
from typing import Any
from unittest.mock import AsyncMock, MagicMock

import pytest

from controllers.api.condition import ORDINARY_CHANGE_S, STALLED
from controllers.api.endpoint import MAX_TARGETS, EndpointReason
from controllers.api.endpoint_group import (
    MANAGED_BY_LABEL,
    OMITTED_HOSTNAMES_ANNOTATION,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
)
from controllers.api.group import GO_ENDPOINT_FINALIZER
from controllers.api.zone import find_zone_rejection
from controllers.apps.endpoint import retirement, writer
from controllers.apps.endpoint.conversion_api import ConversionApi, parse_front_proxy
from controllers.apps.endpoint.conversion_client import CACHE_TTL_S, EndpointConversionClient, EndpointFailure
from controllers.apps.endpoint.hostname_controller import HostnameController
from controllers.apps.endpoint.inputs import HostnameKey, owner_key
from controllers.apps.endpoint.plan import (
    EndpointConversionRequest,
    HostnamePlan,
    build_requests,
    previous_zones,
    report_unused_targets,
)
from controllers.apps.endpoint.resources import MAX_OVERRIDE_TARGETS, validate_endpoint
from controllers.apps.endpoint.retention import UNREADABLE_RETRY_S, Decision
from controllers.apps.endpoint.status.report import RECORDS_RETAINED_MESSAGE, report_hostname
from controllers.apps.endpoint.watches import AffectedHostnames
from controllers.apps.shared.backlog import SourceBacklog
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, SkippedHostname, encode_skipped
from controllers.apps.source.events import HostnameEvents
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from controllers.runtime.controller import Blocked
from lib.kube.errors import Forbidden
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectMeta
from tests.controllers.apps.caches import DELETING, HOSTNAME, NAMESPACE, Caches, owner_labels, status, store
from tests.support.objects import zone_class

ONE = ObjectKey(NAMESPACE, "one")
KEY = HostnameKey(NAMESPACE, HOSTNAME)
REMOVED = "removed.example.test"
OTHER_ADDRESS = {"a": {"addresses": ["192.0.2.9"]}}
IN_OLD_ZONE = {"zoneRef": {"namespace": NAMESPACE, "name": "zz-old"}, "name": "app.example"}
CNAME = {"type": "CNAME", "a": None, "cname": {"target": "lb.example.net"}}
PROGRAMMED = status("Programmed", "True", "Programmed")
EXPENSIVE_RECORDS = {"records": [{"type": "HIP", "rdata": ["2 00 AA== " + ". " * 650_000]}]}


@pytest.fixture
def caches() -> Caches:
    found = Caches()
    found.zone()
    found.endpoint()
    return found


@pytest.fixture
def controller(caches: Caches) -> HostnameController:
    async def convert(_: object, request: dict[str, Any]) -> object:
        return ConversionApi(HOSTED).handle(request)

    caches.client.create = convert
    return HostnameController(caches.context, caches.informers, DeletionDelay(0), None, timeout_s=1)


def reason(plan: HostnamePlan) -> EndpointReason | None:
    return plan.failure.reason if plan.failure else None


@pytest.mark.parametrize("label", [MANAGED_BY_LABEL, OWNER_NAMESPACE_LABEL, OWNER_NAME_LABEL])
def test_record_set_is_generated_only_with_all_owner_labels(caches: Caches, label: str) -> None:
    assert owner_key(caches.record_set()) == ONE
    assert owner_key(caches.record_set(labels={**owner_labels(), label: ""})) is None


@pytest.mark.parametrize("forgery", [{"namespace": "intruder", "published": False}, {"spec": {"name": "another"}}])
def test_forged_labels_do_not_share_a_record_set(caches: Caches, forgery: dict[str, Any]) -> None:
    caches.record_set(labels=owner_labels("sibling"), **forgery)
    assert caches.inputs().record_sets == []


def test_published_record_set_in_another_namespace_is_replaced_and_decides_no_owner(caches: Caches) -> None:
    caches.endpoint("sibling")
    elsewhere = caches.record_set(labels=owner_labels("sibling"), namespace="intruder")
    assert (caches.inputs().owner.key, caches.decide().deleted) == (ONE, [elsewhere])


def test_rejection_of_an_earlier_zone_generation_is_ignored(caches: Caches) -> None:
    assert find_zone_rejection(caches.zone(status=status("Accepted", "False", "ZoneConflict"))) is not None
    assert find_zone_rejection(caches.zone(status=status("Accepted", "False", "ZoneConflict", generation=1))) is None


def test_terminating_zone_is_reported_as_such_even_if_it_is_rejected(caches: Caches) -> None:
    caches.zone(status=status("Accepted", "False", "ZoneConflict"), **DELETING)
    assert reason(caches.plan()) is EndpointReason.ZONE_DELETING


def test_only_the_desired_live_record_set_counts_as_programmed(caches: Caches) -> None:
    name = caches.plan().desired[0].key.name
    caches.record_set(name, status=PROGRAMMED)
    assert caches.plan().programmed
    caches.record_set(name, OTHER_ADDRESS, PROGRAMMED)
    assert not caches.plan().programmed
    caches.record_set(name, status=PROGRAMMED, **DELETING)
    assert not caches.plan().programmed


def test_alternate_name_is_used_only_while_a_type_change_or_deletion_is_undone(caches: Caches) -> None:
    usual = caches.plan().desired[0].key
    caches.record_set(usual.name, **DELETING)
    assert caches.plan().desired[0].key != usual
    caches.record_set(usual.name, published=False, **DELETING)
    assert caches.plan().desired[0].key == usual
    caches.record_set("cname", CNAME)
    assert caches.plan().desired[0].key != usual
    caches.record_set(usual.name, {"name": "foreign"}, labels={})
    assert reason(caches.plan()) is EndpointReason.RECORD_SET_NOT_OWNED


@pytest.mark.parametrize(("zone", "record_set", "expected"), [({}, {}, 1), (DELETING, {}, 0), ({}, DELETING, 0)])
def test_previous_zone_is_maintained_only_while_it_and_the_record_set_are_live(
    caches: Caches, zone: dict[str, Any], record_set: dict[str, Any], expected: int
) -> None:
    caches.zone("zz-old", spec={"domainName": "test"}, **zone)
    caches.record_set(spec=IN_OLD_ZONE, **record_set)
    assert len(previous_zones(caches.plan(), caches.inputs())) == expected


@pytest.mark.parametrize(
    ("zone", "record_set", "delayed"),
    [({}, {}, True), (DELETING, {}, False), ({}, DELETING, False), ({}, {"published": False}, False)],
)
def test_deletion_is_delayed_only_for_published_records_in_a_live_zone(
    caches: Caches, zone: dict[str, Any], record_set: dict[str, Any], delayed: bool
) -> None:
    caches.zone(**zone)
    caches.record_set(labels=owner_labels("gone"), spec={"name": "removed"}, **record_set)
    assert bool(caches.decide(hostname=REMOVED, delay_s=5).kept) is delayed


def test_deletion_is_delayed_while_a_new_type_has_not_replaced_the_published_one(caches: Caches) -> None:
    caches.record_set("old", {**CNAME, "name": "removed"}, labels=owner_labels("gone"), **DELETING)
    caches.record_set("new", {"name": "removed"}, labels=owner_labels("gone"), published=False)
    assert caches.decide(hostname=REMOVED, delay_s=5).deleted == []


@pytest.mark.parametrize(("namespace", "deleted_at"), [(NAMESPACE, 35), ("other", 5)])
def test_deletion_delay_starts_once_the_sources_of_the_own_namespace_are_read(
    caches: Caches, namespace: str, deleted_at: int
) -> None:
    caches.record_set(labels=owner_labels("gone"), spec={"name": "removed"})
    backlog, delay = SourceBacklog("Ingress", (), lambda key: None), DeletionDelay(5)
    backlog.add(ObjectKey(namespace, "route"))
    deletions = []
    for now in range(0, 60, 5):
        if now == 30:
            backlog.remove(ObjectKey(namespace, "route"))
        context = replace(caches.context, clock=partial(float, now), backlogs=[backlog])
        if Decision.from_plans(replace(caches.inputs(REMOVED), context=context), [], delay).deleted:
            deletions.append(now)
    assert deletions[0] == deleted_at


async def test_delayed_deletion_puts_the_sources_of_its_namespace_ahead_of_the_initial_pass(caches: Caches) -> None:
    caches.record_set(labels=owner_labels("gone"), spec={"name": "removed"})
    enqueued: list[ObjectKey] = []
    backlog = SourceBacklog("Ingress", (), enqueued.append)
    for namespace in ("busy", NAMESPACE):
        backlog.add(ObjectKey(namespace, "route"))
    caches.context.backlogs.append(backlog)
    controller = HostnameController(caches.context, caches.informers, DeletionDelay(5), None, timeout_s=1)
    for _ in range(2):
        await controller.reconcile(HostnameKey(NAMESPACE, REMOVED))
    assert enqueued == [ObjectKey(NAMESPACE, "route")]


def test_orphans_exclude_desired_and_terminating_record_sets(caches: Caches) -> None:
    caches.record_set("desired")
    caches.record_set("orphan", CNAME)
    caches.record_set("terminating", CNAME, **DELETING)
    assert [each.meta.name for each in caches.decide().deleted] == ["orphan"]


def test_record_set_in_a_terminating_zone_is_deleted_although_the_hostname_is_unresolved(caches: Caches) -> None:
    caches.zone(**DELETING)
    caches.record_set()
    assert len(caches.decide().deleted) == 1


@pytest.mark.parametrize(("rejection", "deleted"), [(EndpointReason.NOT_ALLOWED_BY_ZONE, False), (None, True)])
def test_replaced_type_is_deleted_only_if_the_hostname_is_resolved(
    caches: Caches, rejection: EndpointReason | None, deleted: bool
) -> None:
    caches.record_set("cname", CNAME)
    plan = caches.plan().with_failure(rejection, "") if rejection else caches.plan()
    assert bool(caches.decide(plan).deleted) is deleted


@pytest.mark.parametrize(
    ("target", "standby", "expected"),
    [("192.0.2.2", None, None), ("lb.example.net", None, EndpointReason.TARGET_CONFLICT), ("192.0.2.2", True, None)],
)
def test_only_dropped_active_targets_are_a_conflict(
    caches: Caches, target: str, standby: bool | None, expected: EndpointReason | None
) -> None:
    caches.endpoint("two", target, {"standby": standby})
    assert reason(report_unused_targets(caches.plan(), caches.cached_endpoint("two").key, caches.inputs())) is expected


def test_status_of_a_failed_hostname_lists_what_is_still_published(caches: Caches) -> None:
    caches.record_set("cname", CNAME)
    plan = caches.plan()
    moving = replace(plan, previous=plan.desired)

    def summary(plan: HostnamePlan) -> tuple[list[str], str]:
        (entry,) = caches.report("one", plan).dump()["hostnames"]
        return [each["type"] for each in entry["recordSets"]], entry["conditions"][0]["message"]

    assert summary(plan) == (["A"], "")
    assert summary(replace(plan, desired=())) == (["CNAME"], "")
    assert "is moving to Zone" in summary(moving)[1]
    rejected = moving.with_failure(EndpointReason.RECORD_SET_REJECTED, "No.")
    assert summary(rejected) == (["CNAME"], f"No. {RECORDS_RETAINED_MESSAGE}")
    assert summary(plan.with_failure(EndpointReason.TARGET_CONFLICT, "No."))[1] == "No."


@pytest.mark.parametrize(("spec", "generation", "stalled"), [({}, 2, True), ({}, 1, False), (OTHER_ADDRESS, 2, False)])
def test_endpoint_is_stalled_only_by_the_current_record_set(
    caches: Caches, spec: dict[str, Any], generation: int, stalled: bool
) -> None:
    caches.record_set(spec=spec, status=status(STALLED, "True", "RecordSetConflict", generation))
    conditions = caches.report().dump()["conditions"]
    assert any(each["reason"] == "RecordSetConflict" for each in conditions) is stalled


def test_only_relevant_changes_requeue_a_hostname(caches: Caches) -> None:
    def requeues(keys: Any, old: object, new: object, key: ObjectKey = ONE) -> bool:
        return KEY in set(keys(Change(key, old, new)))

    endpoint, affected = caches.endpoint(), AffectedHostnames(caches.context, caches.informers.endpoints, None)
    assert not requeues(affected.by_endpoint, endpoint, caches.endpoint())
    assert requeues(affected.by_endpoint, endpoint, caches.endpoint(generation=3))
    assert requeues(affected.by_provider, replace(endpoint, spec=None), endpoint)  # type: ignore[arg-type]
    assert not requeues(affected.by_provider, endpoint, endpoint)
    namespace, key = ObjectMeta(NAMESPACE), ObjectKey("", NAMESPACE)
    assert not requeues(affected.by_namespace, namespace, namespace, key)
    assert requeues(affected.by_namespace, namespace, replace(namespace, labels={"team": "a"}), key)


def test_terminating_zone_requeues_hostnames_that_no_source_lists(caches: Caches) -> None:
    caches.record_set(spec={"name": "removed"}, labels=owner_labels("gone"))
    zone, affected = caches.zone(), AffectedHostnames(caches.context, caches.informers.endpoints, None)
    assert HostnameKey(NAMESPACE, REMOVED) in set(affected.by_zone(Change(zone.key, zone, caches.zone(**DELETING))))


async def reconcile_queued(controller: HostnameController, count: int) -> None:
    for _ in range(count):
        key = await controller.controller.queue.get()
        await controller.reconcile(key)
        controller.controller.queue.done(key)


async def test_status_waits_once_for_hostnames_that_are_planned_again(
    caches: Caches, controller: HostnameController
) -> None:
    other = HostnameKey(NAMESPACE, "other.example.test")
    spec = caches.cached_endpoint().spec.dump() | {"hostnames": [HOSTNAME, other.name]}
    store(caches.informers.endpoints, "one", {"spec": spec}, generation=3)
    await controller.reconcile(other)
    for writes in (0, 1, 1, 2):
        await reconcile_queued(controller, 1)
        controller.controller.queue.add(other)
        await controller.statuses.reconcile(ONE)
        assert caches.client.patch_merge.call_count == writes


def test_blocked_hostnames_of_a_source_share_one_event(caches: Caches) -> None:
    recorder, clock = MagicMock(), MagicMock()
    events, source = HostnameEvents(replace(caches.context, recorder=recorder, clock=clock)), MagicMock()
    for second in range(2 * int(ORDINARY_CHANGE_S)):
        clock.return_value = second
        events.record_blocked(source, Blocked(ONE, f"RecordSet {second} is forbidden", 0, ORDINARY_CHANGE_S))
    assert recorder.event.call_count == 2


async def test_status_describes_only_the_version_that_was_planned(
    caches: Caches, controller: HostnameController
) -> None:
    old, report = caches.cached_endpoint(), report_hostname(caches.cached_endpoint(), caches.decide())
    controller.statuses.store(old, HOSTNAME, report)
    caches.endpoint(generation=3)
    controller.statuses.store(old, HOSTNAME, report)
    await controller.statuses.reconcile(ONE)
    caches.client.patch_merge.assert_not_called()

    await controller.reconcile(KEY)
    await controller.statuses.reconcile(ONE)
    assert caches.client.patch_merge.call_args.args[1]["status"]["observedGeneration"] == 3


async def test_status_that_someone_else_changes_is_corrected(caches: Caches, controller: HostnameController) -> None:
    await controller.reconcile(KEY)
    for stored, writes in ((caches.report().dump(), 0), ({"observedGeneration": 1}, 1)):
        store(caches.informers.endpoints, "one", {"spec": caches.cached_endpoint().spec.dump(), "status": stored})
        await controller.statuses.reconcile(ONE)
        assert caches.client.patch_merge.call_count == writes


async def test_go_finalizer_stays_while_record_sets_remain(caches: Caches, controller: HostnameController) -> None:
    caches.endpoint(finalizers=[GO_ENDPOINT_FINALIZER], **DELETING)
    caches.record_set(namespace="intruder", published=False)
    for owner, writes in (("one", 0), ("successor", 1)):
        caches.record_set(labels=owner_labels(owner), **DELETING)
        await controller.statuses.reconcile(ONE)
        assert caches.client.patch_merge.call_count == writes


async def test_published_hostname_keeps_its_records_beside_many_refused_ones(caches: Caches) -> None:
    refused = [f"a{number}.example.test" for number in range(MAX_SKIPPED_HOSTNAMES + 20)]
    targets = [{"type": "IPAddress", "value": f"192.0.2.{number}"} for number in range(11)]
    store(caches.informers.endpoints, "one", {"spec": {"hostnames": [*refused, HOSTNAME], "targets": targets}})
    caches.record_set()
    controller = HostnameController(caches.context, caches.informers, DeletionDelay(0), None, 1, max_hostnames=1)
    await reconcile_queued(controller, len(refused) + 1)
    assert caches.client.method_calls == []

    await controller.statuses.reconcile(ONE)
    entries = caches.client.patch_merge.call_args.args[1]["status"]["hostnames"]
    assert [each["publication"]["state"] for each in entries] == ["Refused"] * MAX_SKIPPED_HOSTNAMES + ["Frozen"]


@pytest.mark.parametrize(("skipped", "is_released"), [(HOSTNAME, False), (REMOVED, True)])
async def test_source_without_an_address_releases_nothing(
    caches: Caches, controller: HostnameController, skipped: str, is_released: bool
) -> None:
    retaining = zone_class(spec={"parameters": {"recordDeletionPolicy": "Retain"}})
    store(caches.context.zone_classes, "class", retaining)
    waiting = encode_skipped([SkippedHostname(hostname=skipped, reason=EndpointReason.NO_TARGETS, message="")])
    annotations = {OMITTED_HOSTNAMES_ANNOTATION: waiting}
    store(caches.informers.endpoints, "one", {"spec": {"hostnames": []}}, annotations=annotations)
    caches.record_set()
    await controller.reconcile(KEY)
    assert (caches.client.patch_merge.called, caches.client.delete.called) == (is_released, not is_released)


def test_record_set_of_an_unreadable_source_is_kept_and_checked_again(caches: Caches) -> None:
    existing = caches.record_set(spec={"name": "removed"})
    store(caches.informers.endpoints, "one", {"spec": {"hostnames": 7}})
    assert caches.decide(hostname=REMOVED).kept[existing.key].recheck_s == UNREADABLE_RETRY_S


def test_record_set_without_a_known_hostname_stays_as_long_as_its_source(caches: Caches) -> None:
    existing = caches.record_set(spec=IN_OLD_ZONE, annotations={})
    assert caches.decide(hostname="").deleted == []
    caches.endpoint(**DELETING)
    assert caches.decide(hostname="").deleted == [existing]


async def test_rejected_write_keeps_the_type_that_it_would_replace(
    caches: Caches, controller: HostnameController
) -> None:
    caches.record_set("cname", CNAME)
    caches.client.apply.side_effect = Forbidden("exceeded quota", code=403)
    assert await controller.reconcile(KEY) is not None
    caches.client.delete.assert_not_called()


@pytest.mark.parametrize(
    ("existing", "writes"), [({}, 0), ({"spec": OTHER_ADDRESS}, 1), (DELETING | {"published": False}, 0)]
)
async def test_only_an_outdated_live_record_set_is_written(
    caches: Caches, existing: dict[str, Any], writes: int
) -> None:
    caches.record_set(caches.plan().desired[0].key.name, **existing)
    await writer.RecordSetWriter(caches.client, MagicMock())._apply_plan(caches.plan())
    assert caches.client.apply.call_count + caches.client.patch_merge.call_count == writes


@pytest.mark.parametrize(("other_publisher", "retired"), [(False, ["192.0.2.1"]), (True, [])])
def test_address_is_retired_unless_another_record_set_publishes_it(
    caches: Caches, monkeypatch: pytest.MonkeyPatch, other_publisher: bool, retired: list[str]
) -> None:
    monkeypatch.setattr(retirement.AddressRetirer, "_supports_withdrawal", lambda *_: True)
    monkeypatch.setattr(retirement, "_wants_withdrawals", lambda *_: True)
    removed = caches.record_set()
    if other_publisher:
        caches.record_set("manual", status=status("Accepted", "False", "RecordSetConflict"), labels={})
    found = retirement.AddressRetirer(caches.context)._find_retired(caches.inputs(), [], [removed])
    assert [each.address for each in found] == retired


def test_waiting_record_set_does_not_keep_a_replaced_address_from_being_retired(
    caches: Caches, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(retirement.AddressRetirer, "_supports_withdrawal", lambda *_: True)
    monkeypatch.setattr(retirement, "_wants_withdrawals", lambda *_: True)
    caches.record_set()
    caches.record_set("waiting", status=status("Accepted", "False", "RecordSetConflict"), labels={})
    caches.endpoint(target="192.0.2.2")
    found = retirement.AddressRetirer(caches.context)._find_retired(caches.inputs(), caches.plan().desired, [])
    assert [each.address for each in found] == ["192.0.2.1"]


def test_deleted_namespace_is_assumed_to_have_had_a_grant_only_for_the_endpoint(caches: Caches) -> None:
    retirer, zone = retirement.AddressRetirer(caches.context), caches.zone()
    assert retirer._is_granted(caches.record_set(labels={**owner_labels(), OWNER_NAMESPACE_LABEL: "deleted"}), zone)
    assert not retirer._is_granted(caches.record_set(namespace="unknown"), zone)


async def test_cached_conversion_expires(caches: Caches, monkeypatch: pytest.MonkeyPatch) -> None:
    now, posts = [0.0], []

    async def post(*arguments: object) -> tuple[()]:
        posts.append(arguments)
        return ()

    conversions = EndpointConversionClient(caches.client, lambda: now[0])
    monkeypatch.setattr(conversions, "_post", post)
    (request,) = build_requests(caches.inputs())
    assert isinstance(request, EndpointConversionRequest)
    assert request.input is not None
    for now[0], expected in ((0, 1), (1, 1), (CACHE_TTL_S + 1, 2)):
        await conversions.convert(request.api, request.input)
        assert len(posts) == expected


@pytest.mark.parametrize(("targets", "is_evicted"), [(1, False), (MAX_TARGETS, True)])
async def test_conversion_cache_keeps_fewer_large_inputs(
    caches: Caches, monkeypatch: pytest.MonkeyPatch, targets: int, is_evicted: bool
) -> None:
    cache_kib = 10
    monkeypatch.setattr("controllers.apps.endpoint.conversion_client.MAX_CACHE_KIB", cache_kib)
    post = AsyncMock(return_value=())
    conversions = EndpointConversionClient(caches.client, lambda: 0.0)
    monkeypatch.setattr(conversions, "_post", post)
    (request,) = build_requests(caches.inputs())
    assert isinstance(request, EndpointConversionRequest)
    assert request.input is not None
    sized = request.input.model_copy(update={"targets": request.input.targets * targets})
    inputs = [sized.model_copy(update={"name": f"app{number}"}) for number in range(cache_kib)]

    for each in (*inputs, inputs[-1], inputs[0]):
        await conversions.convert(request.api, each)
    assert post.await_count == len(inputs) + is_evicted


async def test_conversion_backoff_is_shared_between_hostnames(caches: Caches, monkeypatch: pytest.MonkeyPatch) -> None:
    now_s = 0.0
    failure = EndpointFailure(EndpointReason.CONVERSION_UNAVAILABLE, "")
    post = AsyncMock(return_value=failure)
    conversions = EndpointConversionClient(caches.client, lambda: now_s)
    monkeypatch.setattr(conversions, "_post", post)
    (request,) = build_requests(caches.inputs())
    assert isinstance(request, EndpointConversionRequest)
    assert request.input is not None
    inputs = [request.input.model_copy(update={"name": f"app{number}"}) for number in range(40)]

    for backoff_periods in (1, 2):
        for each in inputs:
            assert await conversions.convert(request.api, each) == failure
        assert post.await_count == backoff_periods
        now_s += conversions.retry_after_s(request.api)


def test_requests_that_fail_together_count_as_one_outage(caches: Caches) -> None:
    conversions = EndpointConversionClient(caches.client, lambda: 10.0)
    failure = EndpointFailure(EndpointReason.CONVERSION_UNAVAILABLE, "")
    for started_s, failures in ((9.0, 0), (9.5, 0), (10.0, 1)):
        conversions._record_outage(HOSTED.resource, failure, started_s)
        assert conversions._outages[HOSTED.resource].failures == failures


@pytest.mark.parametrize(("ca_pem", "headers"), [(" ", '["X-Remote-User"]'), ("PEM", "[]")])
def test_front_proxy_needs_a_ca_and_a_username_header(ca_pem: str, headers: str) -> None:
    with pytest.raises(ValueError, match="no request-header CA or no username headers"):
        parse_front_proxy({"data": {"requestheader-client-ca-file": ca_pem, "requestheader-username-headers": headers}})


def test_grant_is_checked_before_record_data_is_parsed(caches: Caches) -> None:
    caches.zone(**DELETING)
    caches.zone("foreign", namespace="platform")
    caches.endpoint(override={"records": [{"type": "HIP", "rdata": ["not a record"]}]})
    assert reason(caches.plan()) is EndpointReason.NOT_ALLOWED_BY_ZONE


def test_stored_endpoint_with_expensive_records_is_rejected(caches: Caches) -> None:
    caches.endpoint(override=EXPENSIVE_RECORDS)
    assert reason(caches.plan()) is EndpointReason.RECORD_SET_REJECTED


def test_record_limit_covers_all_hostnames_of_an_endpoint_and_all_endpoints_of_a_hostname(caches: Caches) -> None:
    def records(kind: str) -> list[dict[str, Any]]:
        return [{"type": kind, "rdata": ['"" ' * 6000]}]

    overrides = [{"hostname": name, "records": records("TXT")} for name in (HOSTNAME, "other.example.test")]
    spec = {"hostnames": [each["hostname"] for each in overrides], "overrides": overrides}
    store(caches.informers.endpoints, "one", {"spec": spec})
    assert reason(caches.plan()) is EndpointReason.RECORD_SET_REJECTED
    caches.endpoint("one", override={"records": records("TXT")})
    caches.endpoint("two", override={"records": records("SPF")})
    assert reason(caches.plan()) is EndpointReason.RECORD_SET_REJECTED


@pytest.mark.parametrize(
    "override",
    [EXPENSIVE_RECORDS, {"targets": [{"type": "IPAddress", "value": "192.0.2.1"}] * (MAX_OVERRIDE_TARGETS + 1)}],
    ids=["records", "targets"],
)
def test_admission_rejects_expensive_overrides(override: dict[str, Any]) -> None:
    spec = {"hostnames": [HOSTNAME], "overrides": [{"hostname": HOSTNAME, **override}]}
    assert [error.field for error in validate_endpoint({"spec": spec}, None)] == ["spec.overrides"]


def test_endpoint_with_records_needs_no_targets_field(caches: Caches) -> None:
    spec = {
        "hostnames": [HOSTNAME],
        "overrides": [{"hostname": HOSTNAME, "records": [{"type": "TXT", "rdata": ["a"]}]}],
    }
    assert validate_endpoint({"spec": spec}, None) == []
    store(caches.informers.endpoints, "one", {"spec": spec})
    assert [each.spec.type for each in caches.plan().desired] == ["TXT"]


def test_record_set_in_the_previous_zone_stays_until_the_new_one_is_programmed(caches: Caches) -> None:
    caches.zone("zz-old", spec={"domainName": "test"})
    old = caches.record_set(spec=IN_OLD_ZONE)
    assert caches.decide().deleted == []
    caches.record_set(caches.plan().desired[0].key.name, status=PROGRAMMED)
    assert caches.decide().deleted == [], "without their class, the Zones may be in different views"
    store(caches.context.zone_classes, "class", zone_class())
    assert caches.decide().deleted == [old]


@pytest.mark.parametrize(("problem", "announced", "deleted"), [("DuplicateOwner", 2, 0), ("Unreadable", 0, 2)])
async def test_deletion_of_both_families_is_announced_beside_a_twin(
    caches: Caches, problem: str, announced: int, deleted: int
) -> None:
    caches.zone(status={"ownership": {"ownerID": "prod", "problem": {"reason": problem, "message": ""}}})
    both = [
        caches.record_set("a"),
        caches.record_set("aaaa", {"type": "AAAA", "a": None, "aaaa": {"addresses": ["2001:db8::1"]}}),
    ]
    await writer.RecordSetWriter(caches.client, MagicMock())._delete_together(both, caches.inputs(), [])
    assert (caches.client.patch_merge.await_count, caches.client.delete.await_count) == (announced, deleted)
