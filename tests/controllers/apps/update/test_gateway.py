"""Requests to a gateway, and the progress of changes, with caches that the test fills."""

import asyncio
from base64 import b64encode
from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock, Mock

import dns.message
import dns.opcode
import dns.rrset
import dns.tsig
import dns.update
import pytest
from dns.flags import AA
from dns.rcode import Rcode
from dns.rdataclass import RdataClass
from dns.rdatatype import RdataType

from controllers.api.record_set import RecordSet, RecordSetStatus
from controllers.api.server_group import SERVER_GROUP_FIELD
from controllers.api.update_key import ADOPTED_ANNOTATION, DYNAMIC_LABEL, UPDATE_KEYS
from controllers.api.zone_unit import UnitRecordSetStatus
from controllers.apps.update.controller import Update, UpdateReconciler
from controllers.apps.update.keys import MAX_API_REQUESTS, Credentials
from controllers.apps.update.message import RateLimitedError, Record, RejectedError, Request
from controllers.apps.update.plan import Changes, Content
from controllers.apps.update.publication import Progress, find_progress
from controllers.apps.update.replay import Signature
from controllers.apps.update.view import Scope, dynamic_scopes
from controllers.apps.update.writer import PendingError, Transaction
from controllers.core.zoneunit.compose import compose
from lib.kube.informer import Change
from tests.controllers.apps.update.harness import CLOUD, GRANT, SECRET, Gateway, dynamic, put, unit_of
from tests.controllers.core import build

WWW = ("www", RdataType.A)


@pytest.fixture
async def gateway() -> Gateway:
    tasks: Any = Mock(create_task=asyncio.create_task)  # Every test awaits the updates that it starts.
    return Gateway(tasks)


@pytest.mark.parametrize(
    ("question", "answer", "authority"),
    [
        ("www A", ["A"], []),
        ("www TXT", [], ["SOA"]),
        ("@ SOA", ["SOA"], []),
        ("@ NS", ["NS"], []),
        ("www NS", [], []),
        ("@ AXFR", ["SOA", "NS", "A", "SOA"], []),
    ],
)
async def test_key_reads_its_names(gateway: Gateway, question: str, answer: list[str], authority: list[str]) -> None:
    gateway.use_key("team", "www")
    reply = await gateway.query(*question.split())
    assert {each.rdtype.name for each in reply.answer} == set(answer)
    assert sum(each.rdtype == RdataType.A for each in reply.answer) == answer.count("A")
    assert [each.rdtype.name for each in reply.authority] == authority
    assert reply.flags & AA


async def test_other_names_classes_and_namespaces_are_not_readable(gateway: Gateway) -> None:
    assert (await gateway.query("www", "A", "CH")).rcode() == Rcode.REFUSED
    assert {each.rdtype.name for each in (await gateway.query("@", "ANY")).answer} == {"NS"}
    gateway.use_key("tenant")
    assert {each.rdtype.name for each in (await gateway.query("@", "AXFR")).answer} == {"SOA", "NS"}
    with pytest.raises(RejectedError):
        gateway.view("stranger")


@pytest.mark.parametrize(("name", "rcode"), [("app", Rcode.NOERROR), ("static", Rcode.REFUSED)])
async def test_prerequisites_cannot_probe_a_cloud_zone(gateway: Gateway, name: str, rcode: Rcode) -> None:
    gateway.use_key("tenant")
    (reply,) = await gateway.send(gateway.probe(name))
    assert (reply.rcode(), reply.flags & AA) == (rcode, 0)
    put(gateway.context.zones, build.zone(allowedRecordSets=[GRANT]))  # Anyone can query a hosted zone.
    put(
        gateway.context.zone_units, *build.units(compose(build.inputs(dynamic(), build.record_set("static", "static"))))
    )
    assert (await gateway.send(gateway.probe(name)))[0].rcode() == Rcode.NOERROR


async def test_malformed_packets(gateway: Gateway) -> None:
    wire = dns.message.make_query("example.com", "SOA").to_wire()
    assert await gateway.send(wire[:11]) == await gateway.send(wire[:2] + b"\x80" + wire[3:]) == []
    for malformed in (wire + b"x", wire[:5] + b"\x02" + wire[6:]):
        assert (await gateway.send(malformed))[0].rcode() == Rcode.FORMERR


@pytest.mark.parametrize("problem", ["short", "terminating", "algorithm"])
async def test_unusable_key_is_rejected_without_an_explanation(gateway: Gateway, problem: str) -> None:
    if problem == "short":
        gateway.secret["data"]["secret"] = b64encode(b64encode(b"short"))
        gateway.key = dns.tsig.Key(gateway.key.name, b"short")
    elif problem == "terminating":
        gateway.secret["metadata"]["deletionTimestamp"] = build.NOW
    else:
        gateway.key = dns.tsig.Key(gateway.key.name, SECRET, "hmac-sha512")
    reply = await gateway.query("www", "A")
    assert (reply.tsig_error, list(reply.options)) == (Rcode.BADKEY, [])


async def test_view_prefers_dynamic_record_sets_and_omits_terminating_items(gateway: Gateway) -> None:
    assert [gateway.view().node(name)[RdataType.A].read_only for name in ("www", "static")] == [False, True]
    put(gateway.context.zone_units, unit_of(build.record_set("static", "static"), deletion_requested=True))
    assert gateway.view().node("static") == {}
    assert dynamic_scopes(dynamic(labels={})) == ()
    put(gateway.context.zones, build.zone(domainName="example.net"))
    with pytest.raises(RejectedError):
        gateway.view()


PENDING, CONFLICT = ("False", "ProviderChangePending"), ("False", "ProviderConflict")


@pytest.mark.parametrize(
    ("item", "programmed", "reported_generation", "hosted", "cloud"),
    [
        ({}, ("True", "Programmed"), 1, Progress.CONFIRMED, Progress.CONFIRMED),
        ({}, PENDING, 1, Progress.COMPOSED, Progress.CONFIRMED),
        ({}, CONFLICT, 0, Progress.COMPOSED, Progress.COMPOSED),
        ({"observed_generation": 0}, CONFLICT, 0, Progress.STORED, Progress.STORED),
        ({"deletion_requested": True}, ("True", "Programmed"), 1, Progress.STORED, Progress.STORED),
        ({}, CONFLICT, 1, None, None),
    ],
)
async def test_progress_of_a_write(
    gateway: Gateway,
    item: dict[str, Any],
    programmed: tuple[str, str],
    reported_generation: int,
    hosted: Progress | None,
    cloud: Progress | None,
) -> None:
    unit = unit_of(dynamic(), **item)
    conditions = [build.condition("Accepted", "True", "Accepted"), build.condition("Programmed", *programmed)]
    stored = unit.status.record_sets[0].dump() | {"observedGeneration": reported_generation, "conditions": conditions}
    results = (UnitRecordSetStatus.model_validate(stored),)
    put(gateway.context.zone_units, replace(unit, status=unit.status.model_copy(update={"record_sets": results})))
    view = gateway.view()
    for view.confirms_serving, expected in ((True, hosted), (False, cloud)):
        if expected is None:
            with pytest.raises(RejectedError, match="ProviderConflict"):
                find_progress(view, [WWW])
        else:
            assert find_progress(view, [WWW]) == find_progress(view, [("www", RdataType.ANY)]) == expected
        assert find_progress(view, [("other", RdataType.A)]) == Progress.CONFIRMED


async def test_progress_of_a_deletion_and_of_a_rejected_record_set(gateway: Gateway) -> None:
    put(gateway.context.record_sets, dynamic(**build.deleting()))
    assert find_progress(gateway.view(), [WWW]) == Progress.STORED
    put(gateway.context.zone_units, unit_of(dynamic(), deletion_requested=True))
    view = gateway.view()
    for view.confirms_serving, expected in ((True, Progress.COMPOSED), (False, Progress.CONFIRMED)):
        assert find_progress(view, [WWW]) == expected

    status = RecordSetStatus.model_validate({"conditions": [build.condition("Accepted", "False", "RecordSetConflict")]})
    put(gateway.context.record_sets, replace(dynamic(), status=status))
    with pytest.raises(RejectedError, match="RecordSetConflict"):
        find_progress(gateway.view(), [WWW])


async def test_transfer_omits_other_types_and_aliases_and_a_referral_is_not_authoritative(gateway: Gateway) -> None:
    delegation = build.record_set("sub", "sub", type="NS", ns={"nameServers": ["ns.test"]})
    put(gateway.context.zone_units, unit_of(build.record_set("alias", "alias"), delegation, a=None))
    assert "alias" not in {each.name.to_text().split(".")[0] for each in gateway.view().visible(gateway.update_key)}
    assert not (await gateway.query("sub", "NS")).flags & AA
    gateway.use_key("team", types="TXT")
    assert [each.rdtype.name for each in gateway.view().visible(gateway.update_key)] == ["NS"]


@pytest.mark.parametrize(
    ("section", "rdclass", "kind"), [("answer", "ANY", "TSIG"), ("answer", "IN", "OPT"), ("additional", "IN", "A")]
)
def test_only_additional_opt_and_tsig_records_are_special(section: str, rdclass: str, kind: str) -> None:
    message = dns.message.make_query("example.com", "SOA")
    getattr(message, section).append(dns.rrset.from_text_list("x.", 0, rdclass, kind, []))
    request = Request(message.to_wire())
    assert (request.tsig, request.edns_version) == (None, -1)


async def test_only_some_rejections_are_logged_and_an_unverified_one_is_not_signed(gateway: Gateway) -> None:
    log = gateway.gateway._log = Mock()
    await gateway.send(dns.message.make_query("example.com", "A").to_wire())
    assert log.warning.call_count == 0
    gateway.gateway._log_budget = Mock(try_acquire=Mock(side_effect=[True, False]))
    gateway.gateway.ready.clear()
    for _ in range(2):
        (reply,) = await gateway.send(gateway.probe("www"))
        assert (reply.rcode(), reply.had_tsig) == (Rcode.SERVFAIL, False)
    assert log.warning.call_count == 1


@pytest.mark.parametrize("is_cancelled", [True, False])
async def test_unfinished_update_fails(gateway: Gateway, is_cancelled: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.apps.update.gateway.TIMEOUT_S", 0)
    result: asyncio.Future[None] = asyncio.Future()
    if is_cancelled:
        result.cancel()
    monkeypatch.setattr("controllers.apps.update.replay.ReplayLog.find", lambda *_: result)
    with pytest.raises(RejectedError, match="interrupted"):
        await gateway.gateway._update_once(
            Request(gateway.probe("www")), gateway.update_key, gateway.update_key, "client"
        )


async def test_recreated_key_inherits_signatures_but_not_the_secret(gateway: Gateway) -> None:
    keys, old = gateway.gateway._keys, gateway.update_key
    new, signature = replace(old, meta=replace(old.meta, uid="new")), Signature(2**40, "x")
    keys.state(old).cached = Credentials(old, SECRET)
    keys.replay_log(old).add(signature, asyncio.Future())
    keys._on_change(Change(old.key, old, new))
    assert keys.state(old).cached is None
    assert keys.replay_log(new).find(signature) is not None


@pytest.mark.parametrize("change", [{"uid": "new"}, {"deletion_timestamp": build.NOW}])
async def test_queued_update_fails_if_its_key_was_revoked(gateway: Gateway, change: dict[str, Any]) -> None:
    key, reconciler = gateway.update_key, gateway.reconciler()
    assert reconciler._stage(gateway.view(), Update(key, [], []), {}) is None
    put(gateway.gateway._keys.informer._store, replace(key, meta=replace(key.meta, **change)))
    assert "deleted" in str(reconciler._stage(gateway.view(), Update(key, [], []), {}))


@pytest.mark.parametrize(
    ("error", "size", "age_s", "retried"),
    [
        (PendingError("", Rcode.SERVFAIL), 2, 0, [2]),
        (PendingError("", Rcode.SERVFAIL), 2, 1000, []),
        (RejectedError(""), 3, 0, [1, 2]),
        (RejectedError(""), 1, 0, []),
    ],
)
async def test_failed_batch_is_retried_bisected_or_failed(
    gateway: Gateway, error: RejectedError, size: int, age_s: int, retried: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("controllers.apps.update.controller.RETRY_S", 0)
    monkeypatch.setattr(UpdateReconciler, "_process", process := AsyncMock())
    batch = [Update(gateway.update_key, [], []) for _ in range(size)]
    batch[0].received_at -= age_s
    await gateway.reconciler()._retry_or_fail(gateway.view().scope, batch, error)
    assert [len(call.args[1]) for call in process.call_args_list] == retried
    assert [each.result.done() for each in batch] == [not retried] * size


@pytest.mark.parametrize(("writer", "patches"), [("", 0), ("other", 1)])
async def test_single_deletion_needs_no_undo_log_and_records_a_new_author(
    gateway: Gateway, writer: str, patches: int
) -> None:
    client: Any = gateway.context.client
    view = gateway.view()
    transaction = Transaction(
        gateway.context, view.scope, view.zone.spec.provider, view.claims_at(["www"]), {WWW: Content(writer=writer)}
    )
    await transaction._write(WWW, dry_run=True)
    await transaction.commit(transaction.before)
    assert client.patch_merge.call_count == patches


@pytest.mark.parametrize(("marked_name", "is_dynamic"), [("static", True), ("original", False)])
def test_adoption_mark_does_not_apply_to_a_copy(marked_name: str, is_dynamic: bool) -> None:
    metadata = {"labels": {DYNAMIC_LABEL: "true"}, "annotations": {ADOPTED_ANNOTATION: marked_name}}
    assert bool(dynamic_scopes(build.record_set("static", "static", metadata=metadata))) == is_dynamic


@pytest.mark.parametrize(
    ("namespace", "cached", "is_adoptable"),
    [
        ("team", build.record_set("static", "static"), True),
        ("tenant", build.record_set("static", "static"), False),
        ("team", build.record_set("static", "static", metadata=build.deleting()), False),
        ("team", build.record_set("static", "recreated"), False),
    ],
)
async def test_only_a_live_record_set_of_the_namespace_is_adoptable(
    gateway: Gateway, namespace: str, cached: RecordSet, is_adoptable: bool
) -> None:
    put(gateway.context.record_sets, cached)
    view = gateway.view(namespace)
    assert view.node("static")[RdataType.A].adoptable == is_adoptable
    assert view.find_adopted({("static", RdataType.A): Content(), WWW: Content()}) == [cached] * is_adoptable


@pytest.mark.parametrize(("namespace", "name", "is_refused"), [("team", "free", False), ("tenant", "static", True)])
async def test_deletion_leaves_a_record_set_that_waits_for_its_name(
    gateway: Gateway, namespace: str, name: str, is_refused: bool
) -> None:
    """A waiting RecordSet has no item in the ZoneUnit. The namespace `team` holds the name `static`."""
    put(gateway.context.record_sets, build.record_set("waiting", name, namespace=namespace))
    gateway.use_key(namespace, adopt=True)
    deletion = Update(gateway.update_key, [], [Record(name, RdataType.A, RdataClass.ANY, 0, b"")])
    changes: Changes = {}
    error = gateway.reconciler()._stage(gateway.view(namespace), deletion, changes)
    assert changes == {}
    assert "not managed by dynamic updates" in str(error) if is_refused else error is None


async def test_concurrent_updates_share_one_status_write_and_one_confirmation(gateway: Gateway) -> None:
    client: Any = gateway.context.client
    await gateway.send(gateway.probe("first"))
    client.get, client.patch_merge = AsyncMock(side_effect=gateway._get), AsyncMock()
    await asyncio.gather(*(gateway.send(gateway.probe(f"host{number}")) for number in range(10)))
    key_reads = [call for call in client.get.call_args_list if call.args[0] == UPDATE_KEYS]
    assert (client.patch_merge.call_count, len(key_reads)) == (1, 1)


async def test_batch_separates_updates_that_are_answered_early(
    gateway: Gateway, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(UpdateReconciler, "_process", process := AsyncMock())
    key, reconciler = gateway.update_key, gateway.reconciler()
    early = replace(key, spec=key.spec.model_copy(update={"respond_when": "Stored"}))
    for each in (key, key, early):
        reconciler.submit(Update(each, [], []))
    await reconciler.reconcile(Scope.of(key))
    assert [len(call.args[1]) for call in process.call_args_list] == [2, 1]


@pytest.mark.parametrize(("respond_when", "publications"), [("Served", 1), ("Stored", 0)])
async def test_only_updates_that_wait_until_served_are_published_or_rolled_back(
    gateway: Gateway, respond_when: str, publications: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    publish, store = AsyncMock(), AsyncMock()
    monkeypatch.setattr(UpdateReconciler, "_store", store)
    monkeypatch.setattr(UpdateReconciler, "_publish", publish)
    gateway.use_key("team", respondWhen=respond_when)
    update = Update(gateway.update_key, [], [])
    await gateway.reconciler()._process(Scope.of(update.key), [update])
    assert (update.result.result(), publish.call_count) == (None, publications)


@pytest.mark.parametrize(
    ("respond_when", "names", "waits"),
    [("Stored", "ab", 1), ("Stored", "a", 0), ("Stored", "", 0), ("Served", "ab", 0)],
)
async def test_answered_undo_logs_wait_until_the_previous_one_is_composed(
    gateway: Gateway, respond_when: str, names: str, waits: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(UpdateReconciler, "_store", AsyncMock())
    monkeypatch.setattr(UpdateReconciler, "_publish", AsyncMock())
    monkeypatch.setattr(UpdateReconciler, "_wait_for_progress", wait := AsyncMock(side_effect=TimeoutError))
    gateway.use_key("team", respondWhen=respond_when)
    reconciler = gateway.reconciler()
    for owners in ("xy", names):
        wait.reset_mock()
        update = Update(gateway.update_key, [], [Record(each, 1, 1, 60, bytes(4)) for each in owners])
        await reconciler._process(Scope.of(update.key), [update])
        assert update.result.result() is None
    assert [call.args[1] for call in wait.call_args_list] == [{("x", 1), ("y", 1)}] * waits


async def test_postponed_scope_gets_the_next_worker_of_its_namespace(
    gateway: Gateway, monkeypatch: pytest.MonkeyPatch
) -> None:
    reconciler, scope, release = gateway.reconciler(), Scope.of(gateway.update_key), asyncio.Event()
    first, second = (scope._replace(zone=scope.zone._replace(name=name)) for name in "ab")
    enqueued: list[Scope] = []
    monkeypatch.setattr("controllers.apps.update.controller.WORKERS_PER_NAMESPACE", 1)
    monkeypatch.setattr(reconciler, "_recover", lambda _: release.wait())
    monkeypatch.setattr(reconciler.controller, "enqueue", enqueued.append)
    running = asyncio.create_task(reconciler.reconcile(scope))
    await asyncio.sleep(0)
    assert [await reconciler.reconcile(each) for each in (first, second)] == [None, None]
    release.set()
    await running
    assert enqueued == [first]
    await reconciler.reconcile(first)
    assert enqueued == [first, second]


@pytest.mark.parametrize(
    ("provider", "reported", "expected"),
    [
        (CLOUD, None, True),
        (build.PROVIDER, "inside", True),
        (build.PROVIDER, "other", False),
        (build.PROVIDER, None, False),
    ],
)
async def test_hosted_zone_is_reachable_only_through_its_server_group(
    gateway: Gateway, provider: dict[str, str], reported: str | None, expected: bool
) -> None:
    status = {"provider": {"data": {SERVER_GROUP_FIELD: reported}}} if reported else {}
    zone = build.zone(provider=provider)
    put(gateway.context.zones, replace(zone, status=zone.status.model_validate(status)))
    assert gateway.gateway._is_in_group(build.ZONE, "inside") is expected


@pytest.mark.parametrize(
    ("fields", "password", "reason"),
    [({}, b"", "Accepted"), ({"dyndns": {}}, b"", "InvalidSecret"), ({"dyndns": {}}, b"x" * 32, "Accepted")],
)
async def test_only_a_key_for_dyndns_needs_a_password(
    gateway: Gateway, fields: dict[str, Any], password: bytes, reason: str
) -> None:
    gateway.use_key("team", **fields)
    gateway.secret["data"]["password"] = b64encode(password)
    assert (await gateway.gateway._keys._evaluate(gateway.update_key))[0] == reason


@pytest.mark.parametrize("fields", [{"other_data": b"client"}, {"tsig_error": Rcode.BADTIME}])
def test_reply_does_not_repeat_the_error_fields_of_a_request(gateway: Gateway, fields: dict[str, Any]) -> None:
    query = dns.message.make_query("example.com", "SOA")
    query.use_tsig(gateway.key, **fields)
    request = Request(query.to_wire())
    reply = dns.message.from_wire(request._add_tsig(dns.message.Message().to_wire(), 0, 512), keyring=False)
    assert reply.tsig is not None
    assert (reply.tsig[0].error, reply.tsig[0].other) == (0, b"")


async def test_api_reads_of_a_key_run_one_at_a_time_and_cannot_pile_up(gateway: Gateway) -> None:
    keys, may_finish, started = gateway.gateway._keys, asyncio.Event(), []

    async def read(number: int) -> None:
        async with keys.admit(dns.opcode.QUERY, gateway.update_key):
            started.append(number)
            await may_finish.wait()

    reads = [asyncio.create_task(read(number)) for number in range(MAX_API_REQUESTS)]
    with pytest.raises(RateLimitedError, match="in progress"):
        await asyncio.create_task(read(-1))
    assert started == [0]
    may_finish.set()
    await asyncio.gather(*reads)
    await read(-1)
    assert len(started) == MAX_API_REQUESTS + 1
