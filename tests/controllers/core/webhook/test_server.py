"""Tests for the webhook server over TLS: routing, limits, timeouts and certificate reloading."""

import asyncio
import io
import ssl
from collections.abc import AsyncIterator, Mapping
from pathlib import Path
from typing import Any

import aiohttp
import orjson
import pytest

from controllers.api.group import ZONES
from controllers.core.webhook.handler import MAX_TRACKED_FIELDS, AdmissionHandlers, AdmissionHook, Operation, allow
from controllers.core.webhook.server import (
    MAX_OBJECT_VALUES,
    CertificateError,
    ServerLimits,
    ServingCertificate,
    WebhookServer,
)
from lib.base.fairness import FairScheduler
from tests.controllers.core.webhook.build import FakeReader, Manifest, record_set, review, zone
from tools.certificates import CertificateAuthority, KeyPairFiles

pytestmark = pytest.mark.real_process  # The simulator skips TLS.

ZONES_PATH = "/validate/dns.appthrust.io/v1alpha1/zones"


@pytest.fixture(scope="module")
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
def pair(authority: CertificateAuthority, tmp_path: Path) -> KeyPairFiles:
    written = KeyPairFiles(tmp_path)
    authority.write(written, serial=1001)
    return written


@pytest.fixture
async def client(authority: CertificateAuthority) -> AsyncIterator[aiohttp.ClientSession]:
    connector = aiohttp.TCPConnector(ssl=authority.client_context(), force_close=True)
    async with aiohttp.ClientSession(connector=connector) as session:
        yield session


def server(pair: KeyPairFiles, *hooks: AdmissionHook, limits: ServerLimits | None = None) -> WebhookServer:
    certificate = ServingCertificate(pair.certificate, pair.key)
    return WebhookServer(
        hooks or AdmissionHandlers(FakeReader()).hooks(), certificate, host="127.0.0.1", port=0, limits=limits
    )


def hook(handle: Any) -> AdmissionHook:
    return AdmissionHook(ZONES, None, frozenset({Operation.CREATE}), handle)


def url(listening: WebhookServer, path: str = ZONES_PATH) -> str:
    return f"https://localhost:{listening.port}{path}"


async def test_review_is_served_over_tls(pair: KeyPairFiles, client: aiohttp.ClientSession) -> None:
    async with server(pair) as listening:
        good = await client.post(f"{url(listening)}?timeout=10s", json=review("zones", "CREATE", zone()))
        bad = await client.post(url(listening), json=review("zones", "CREATE", zone({"spec.domainName": "X."})))

        assert (good.status, (await good.json())["response"]) == (200, {"uid": "7b4f", "allowed": True})
        assert (bad.status, (await bad.json())["response"]["allowed"]) == (200, False)


async def test_every_hook_is_routed(pair: KeyPairFiles, client: aiohttp.ClientSession) -> None:
    async with server(pair) as listening:
        for each in AdmissionHandlers(FakeReader()).hooks():
            answer = await client.post(url(listening, each.path), json=review("zones", "CREATE", None))
            assert (answer.status, await answer.text()) == (
                400,
                "request.object: must be an object, got NoneType",
            )
        assert (await client.post(url(listening, "/validate/other"), json={})).status == 404
        assert (await client.get(url(listening))).status == 405


@pytest.mark.parametrize(
    "body", [b"", b"[]", b"{", b"null", b"[" * 5000], ids=["nothing", "a list", "half", "null", "deep"]
)
async def test_malformed_body_returns_400(pair: KeyPairFiles, client: aiohttp.ClientSession, body: bytes) -> None:
    async with server(pair) as listening:
        answer = await client.post(url(listening), data=body, headers={"Content-Type": "application/json"})

        assert answer.status == 400
        assert "must be an AdmissionReview" in await answer.text()


async def test_non_json_content_type_returns_415(pair: KeyPairFiles, client: aiohttp.ClientSession) -> None:
    async with server(pair) as listening:
        answer = await client.post(url(listening), data=b"{}", headers={"Content-Type": "text/plain"})

        assert answer.status == 415


async def test_oversized_body_returns_413(pair: KeyPairFiles, client: aiohttp.ClientSession) -> None:
    async with server(pair, limits=ServerLimits(max_body_bytes=1000)) as listening:
        answer = await client.post(url(listening), json=review("zones", "CREATE", zone({"metadata.x": "a" * 2000})))

        assert answer.status == 413


async def test_body_with_too_many_json_values_returns_413(pair: KeyPairFiles, client: aiohttp.ClientSession) -> None:
    body = io.BytesIO(b"[" + b"{}," * 400_000 + b"{}]")
    async with server(pair) as listening:
        answer = await client.post(url(listening), data=body, headers={"Content-Type": "application/json"})

        assert answer.status == 413


@pytest.mark.usefixtures("virtual_time")
async def test_slow_handler_is_cancelled_with_504(pair: KeyPairFiles, client: aiohttp.ClientSession) -> None:
    cancelled = asyncio.Event()

    async def never(admission_review: Mapping[str, Any]) -> Manifest:
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()
        raise AssertionError("unreachable")

    async with server(pair, hook(never), limits=ServerLimits(request_timeout_s=0.05)) as listening:
        answer = await client.post(url(listening), json={})

        assert answer.status == 504
        assert cancelled.is_set()


async def test_stalled_upload_returns_504(pair: KeyPairFiles, authority: CertificateAuthority) -> None:
    async with server(pair, limits=ServerLimits(request_timeout_s=0.05)) as listening:
        reader, writer = await asyncio.open_connection(
            "localhost", listening.port, ssl=authority.client_context(), family=2
        )
        head = f"POST {ZONES_PATH} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 99\r\n\r\n"
        writer.write(head.encode() + b"{")
        status = await reader.readline()
        writer.close()
        await writer.wait_closed()

        assert b" 504 " in status


async def test_handler_exception_returns_500_and_server_continues(
    pair: KeyPairFiles, client: aiohttp.ClientSession
) -> None:
    calls: list[Mapping[str, Any]] = []

    async def breaks_once(admission_review: Mapping[str, Any]) -> Manifest:
        calls.append(admission_review)
        if len(calls) == 1:
            raise RuntimeError("secret detail")
        return allow("1")

    async with server(pair, hook(breaks_once)) as listening:
        first, second = [await client.post(url(listening), json={}) for _ in range(2)]

        assert (first.status, second.status) == (500, 200)
        assert "secret" not in await first.text()


async def test_concurrent_requests_are_limited(pair: KeyPairFiles, authority: CertificateAuthority) -> None:
    running, peak, release = 0, 0, asyncio.Event()
    full = asyncio.Event()

    async def counts(admission_review: Mapping[str, Any]) -> Manifest:
        nonlocal running, peak
        running += 1
        peak = max(peak, running)
        if running == 2:
            full.set()
        await release.wait()
        running -= 1
        return allow("1")

    connector = aiohttp.TCPConnector(ssl=authority.client_context(), force_close=True)
    async with (
        aiohttp.ClientSession(connector=connector) as client,
        server(pair, hook(counts), limits=ServerLimits(max_in_flight=2)) as listening,
        asyncio.TaskGroup() as tasks,
    ):
        requests = [tasks.create_task(_status(client, url(listening))) for _ in range(6)]
        await full.wait()
        release.set()

    assert {task.result() for task in requests} == {200}
    assert peak == 2


async def _status(client: aiohttp.ClientSession, address: str) -> int:
    async with client.post(address, json={}) as answer:
        return answer.status


async def test_reloaded_certificate_is_served_without_restart(
    pair: KeyPairFiles, authority: CertificateAuthority
) -> None:
    certificate = ServingCertificate(pair.certificate, pair.key)
    async with WebhookServer((), certificate, host="127.0.0.1", port=0) as listening:
        before = await _serial(listening.port, authority)
        authority.write(pair, serial=2002)
        assert certificate.reload() is True
        after = await _serial(listening.port, authority)
        nameless = await _serial(listening.port, authority, named=False)

    assert (before, after, nameless) == (1001, 2002, 2002)


async def test_mismatched_key_pair_keeps_the_previous_certificate(
    pair: KeyPairFiles, authority: CertificateAuthority
) -> None:
    certificate = ServingCertificate(pair.certificate, pair.key)
    async with WebhookServer((), certificate, host="127.0.0.1", port=0) as listening:
        old_key = pair.key.read_bytes()
        authority.write(pair, serial=3003)
        new_key = pair.key.read_bytes()
        pair.key.write_bytes(old_key)
        assert certificate.reload() is False
        between = await _serial(listening.port, authority)
        pair.key.write_bytes(new_key)
        assert certificate.reload() is True
        after = await _serial(listening.port, authority)

    assert (between, after) == (1001, 3003)


async def test_watcher_reloads_a_changed_certificate(pair: KeyPairFiles, authority: CertificateAuthority) -> None:
    certificate = ServingCertificate(pair.certificate, pair.key)
    async with WebhookServer((), certificate, host="127.0.0.1", port=0) as listening, asyncio.timeout(20):
        watcher = asyncio.create_task(certificate.watch(interval_s=0.01))
        authority.write(pair, serial=4004)
        while await _serial(listening.port, authority) != 4004:
            pass
        watcher.cancel()
        await asyncio.gather(watcher, return_exceptions=True)


def test_invalid_key_fails_at_startup(pair: KeyPairFiles) -> None:
    pair.key.write_text("nonsense")

    with pytest.raises(CertificateError, match=r"tls\.key"):
        ServingCertificate(pair.certificate, pair.key)


async def test_unencrypted_http_is_rejected(pair: KeyPairFiles) -> None:
    async with server(pair) as listening, aiohttp.ClientSession() as plain:
        with pytest.raises(aiohttp.ClientError):
            await plain.post(f"http://127.0.0.1:{listening.port}{ZONES_PATH}", json={})


async def test_port_in_use_raises_os_error(pair: KeyPairFiles) -> None:
    async with server(pair) as listening:
        certificate = ServingCertificate(pair.certificate, pair.key)
        with pytest.raises(OSError, match="address already in use"):
            await WebhookServer((), certificate, host="127.0.0.1", port=listening.port).__aenter__()


async def test_minimum_tls_version_is_1_2(pair: KeyPairFiles) -> None:
    certificate = ServingCertificate(pair.certificate, pair.key)

    assert certificate.context.minimum_version == ssl.TLSVersion.TLSv1_2


async def _serial(port: int, authority: CertificateAuthority, *, named: bool = True) -> int:
    context = authority.client_context()
    context.check_hostname = named
    name = "localhost" if named else ""
    _, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context, server_hostname=name)
    found = writer.get_extra_info("peercert")["serialNumber"]
    writer.close()
    await writer.wait_closed()
    return int(found, 16)


@pytest.mark.parametrize("text", ["{[,", '",,,', '\\",,,\\'], ids=["punctuation", "quotes", "backslashes"])
@pytest.mark.parametrize(("items", "status"), [(1, 200), (400_000, 413)])
async def test_json_value_limit_counts_only_values_outside_strings(
    pair: KeyPairFiles, client: aiohttp.ClientSession, text: str, items: int, status: int
) -> None:
    obj = {**zone(), "text": text * 130_000, "items": [0] * items}
    body = io.BytesIO(orjson.dumps(review("zones", "UPDATE", obj, obj)))
    async with server(pair) as listening:
        response = await client.post(url(listening), data=body, headers={"Content-Type": "application/json"})

        assert response.status == status


@pytest.mark.parametrize(
    ("old_excess", "new_excess", "allowed"),
    [
        pytest.param(None, -100, True, id="create under limit"),
        pytest.param(-100, -100, True, id="update under limit"),
        pytest.param(None, 1, False, id="create over limit"),
        pytest.param(-100, 1, False, id="grow past limit"),
        pytest.param(2, 1, True, id="shrink while over limit"),
    ],
)
async def test_object_value_limit_keeps_admitted_objects_updatable(
    pair: KeyPairFiles, client: aiohttp.ClientSession, old_excess: int | None, new_excess: int, allowed: bool
) -> None:
    old, new = (
        None if excess is None else {**zone(), "items": [0] * (MAX_OBJECT_VALUES + excess)}
        for excess in (old_excess, new_excess)
    )
    body = io.BytesIO(orjson.dumps(review("zones", "UPDATE" if old else "CREATE", new, old)))
    async with server(pair) as listening:
        response = await client.post(url(listening), data=body, headers={"Content-Type": "application/json"})

        assert (await response.json())["response"]["allowed"] is allowed


def deeply_nested(review_json: Manifest) -> bytes:
    """Encode a review, with a value that orjson cannot decode in place of each "DEEP"."""
    return orjson.dumps(review_json).replace(b'"DEEP"', b"[" * 1100 + b"]" * 1100)


UNREADABLE = {
    "nested": {"metadata.managedFields": [{"fieldsV1": "DEEP"}]},
    "labels": {"metadata.labels": dict.fromkeys(map(str, range(600)), "")},
    "annotations of other tools": {"metadata.annotations": dict.fromkeys(map(str, range(600)), "")},
}


@pytest.mark.parametrize("fields", UNREADABLE.values(), ids=UNREADABLE)
async def test_unreadable_object_is_denied_but_can_be_finalized(
    pair: KeyPairFiles, client: aiohttp.ClientSession, fields: dict[str, Any]
) -> None:
    async def allowed(new: Manifest, old: Manifest | None) -> bool:
        body = deeply_nested(review("zones", "UPDATE" if old else "CREATE", new, old))
        answer = await client.post(url(listening), data=body, headers={"Content-Type": "application/json"})
        return bool((await answer.json())["response"]["allowed"])

    unreadable = zone(fields)
    async with server(pair) as listening:
        assert not await allowed(unreadable, None)
        assert not await allowed(unreadable, zone())
        assert not await allowed(zone({**fields, "spec.allowedRecordSets": []}), unreadable)
        assert await allowed(unreadable, unreadable)
        assert await allowed(zone(), unreadable)


@pytest.mark.parametrize(("fields", "is_denied"), [(MAX_TRACKED_FIELDS - 1, False), (MAX_TRACKED_FIELDS, True)])
async def test_record_set_that_is_expensive_to_write_is_denied(
    pair: KeyPairFiles, client: aiohttp.ClientSession, fields: int, is_denied: bool
) -> None:
    managed: Manifest = {"metadata.managedFields": [{"fieldsV1": {f"f:{number}": {} for number in range(fields)}}]}

    async def message(plural: str, obj: Manifest) -> str:
        answer = await client.post(
            url(listening, ZONES_PATH.replace("zones", plural)), json=review(plural, "CREATE", obj)
        )
        return str((await answer.json())["response"].get("status"))

    async with server(pair) as listening:
        assert ("managedFields" in await message("recordsets", record_set("A", managed))) is is_denied
        assert "managedFields" not in await message("zones", zone(managed))


async def test_flood_from_one_namespace_does_not_delay_another_user(
    pair: KeyPairFiles, client: aiohttp.ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    served: list[str] = []
    arrived: list[object] = []
    everyone_waits = asyncio.Event()

    async def rest_until_everyone_waits(self: FairScheduler, group: object) -> None:
        await everyone_waits.wait()

    def turn(self: FairScheduler, group: object, member: object) -> Any:
        arrived.append(member)
        return take_turn(self, group, member)

    async def handle(review_json: Mapping[str, Any]) -> dict[str, Any]:
        served.append(review_json["request"]["userInfo"]["username"])
        return allow("7b4f")

    async def send(username: str) -> None:
        body = review("zones", "CREATE", zone())
        body["request"]["userInfo"] = {"username": username}
        await client.post(url(listening), data=orjson.dumps(body), headers={"Content-Type": "application/json"})

    async def until_arrived(count: int) -> None:
        while len(arrived) < count:  # noqa: ASYNC110 - polls a list
            await asyncio.sleep(0.01)

    take_turn = FairScheduler.turn
    monkeypatch.setattr(FairScheduler, "turn", turn)
    monkeypatch.setattr(FairScheduler, "_rest", rest_until_everyone_waits)
    async with server(pair, hook(handle)) as listening, asyncio.TaskGroup() as tasks:
        for number in range(8):
            tasks.create_task(send(f"system:serviceaccount:busy:account-{number}"))
        await until_arrived(8)
        tasks.create_task(send("alice"))
        await until_arrived(9)
        everyone_waits.set()
    assert served.index("alice") == 1
