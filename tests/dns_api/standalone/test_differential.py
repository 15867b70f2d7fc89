"""Differential tests that send the same random requests to the embedded API and to kube-apiserver.

They compare status codes, reasons, error fields, warnings and objects, ignoring generated values, message text,
and the order of causes and managers. DNS_API_KUBE_PROGRAMS locates the Kubernetes binaries.
"""

import asyncio
import random
import re
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.dns_api.standalone.rest_client import APPLY_PATCH, JSON_PATCH, MERGE_PATCH, Response, RestClient
from tests.dns_api.standalone.widget import CRDS, Widgets
from tools.control_plane import binary_dir, run_control_plane

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.skipif(binary_dir() is None, reason="needs a real API: DNS_API_KUBE_PROGRAMS"),
]

ROUNDS = 1_000
WIDGETS = Widgets("differential.example.com", "default")
NAMES = ("a", "b")
POINTERS = ("/spec/size", "/spec/tags", "/spec/tags/0", "/spec/tags/-", "/spec/parts/0/weight", "/spec/none", "/spec")
GENERATED_FIELDS = {"uid", "resourceVersion", "creationTimestamp", "deletionTimestamp", "time"}
UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


@pytest.fixture
async def clients(tmp_path: Path) -> AsyncIterator[tuple[RestClient, RestClient]]:
    """Provide clients for a real and an embedded API server."""
    with run_control_plane(binary_dir() or tmp_path, tmp_path) as plane:
        async with (
            InsecureApiServer(tmp_path / "data") as server,
            client(plane.url, plane.token) as real,
            client(server.url, "") as embedded,
        ):
            for rest in (real, embedded):
                (await rest.post(CRDS, WIDGETS.crd)).ok()
                await rest.wait_until(WIDGETS.path, lambda reply: reply.code == 200)
            yield real, embedded


@asynccontextmanager
async def client(url: str, token: str) -> AsyncIterator[RestClient]:
    headers = {"User-Agent": "differential"} | ({"Authorization": f"Bearer {token}"} if token else {})
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=False), headers=headers) as session:
        yield RestClient(session, url)


class Requests:
    """A seeded generator of random requests."""

    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed)
        self._verbs: list[Callable[[str], tuple[str, str, Any, dict[str, str]]]] = [
            self._create, self._put, self._merge, self._json, self._apply, self._apply, self._delete
        ]  # fmt: skip

    def next(self) -> tuple[str, str, Any, dict[str, str]]:
        """Return (verb, object or subresource path, body, query)."""
        verb, where, body, query = self._random.choice(self._verbs)(self._random.choice(NAMES))
        if verb != "delete":
            query["fieldManager"] = self._random.choice(("one", "two", "three"))
            if self._maybe(0.1):
                query["dryRun"] = "All"
        return verb, where, body, query

    def _create(self, name: str) -> tuple[str, str, Any, dict[str, str]]:
        return "post", "", self._widget(name), {}

    def _put(self, name: str) -> tuple[str, str, Any, dict[str, str]]:
        where, body = self._choose_target(name)
        body["metadata"]["resourceVersion"] = self._random.choice(("current", "current", "current", "1", ""))
        return "put", where, body, {}

    def _merge(self, name: str) -> tuple[str, str, Any, dict[str, str]]:
        where, widget = self._choose_target(name)
        body = {key: value for key, value in widget.items() if key in ("spec", "status") and self._maybe(0.8)}
        return MERGE_PATCH, where, body, {}

    def _json(self, name: str) -> tuple[str, str, Any, dict[str, str]]:
        body = [self._operation() for _ in range(self._random.randint(1, 3))]
        return JSON_PATCH, name, body, {}

    def _apply(self, name: str) -> tuple[str, str, Any, dict[str, str]]:
        query = {"force": "true"} if self._maybe(0.5) else {}
        where, body = self._choose_target(name)
        return APPLY_PATCH, where, body, query

    def _delete(self, name: str) -> tuple[str, str, Any, dict[str, str]]:
        return "delete", name, None, {}

    def _choose_target(self, name: str) -> tuple[str, dict[str, Any]]:
        """Choose the object or its status. Status writes get a valid spec, or kube-apiserver skips field tracking.

        They never change metadata. Both servers discard such changes, but Kubernetes 1.34 still tracks their ownership.
        """
        widget = self._widget(name)
        if self._maybe(0.8):
            return name, widget
        return f"{name}/status", widget | {"metadata": {"name": name}, "spec": {"size": self._random.randint(1, 3)}}

    def _operation(self) -> dict[str, Any]:
        kind = self._random.choice(("add", "replace", "remove", "test"))
        value = self._random.choice((1, 2, "a", [], ["a"], {"name": "x"}, {"size": 3}))
        return {"op": kind, "path": self._random.choice(POINTERS)} | ({} if kind == "remove" else {"value": value})

    def _widget(self, name: str) -> dict[str, Any]:
        rng = self._random
        spec: dict[str, Any] = {"size": rng.choice((1, 2, 3, 0, "x"))} if self._maybe(0.8) else {}
        spec |= {"color": rng.choice(("red", "blue", "pink", None))} if self._maybe(0.4) else {}
        spec |= {"tags": rng.sample("abcd", rng.randint(0, 3))} if self._maybe(0.4) else {}
        spec |= {"parts": [self._part() for _ in range(rng.randint(0, 3))]} if self._maybe(0.4) else {}
        spec |= {"frozen": rng.choice(("1", "1", "2"))} if self._maybe(0.2) else {}
        metadata: dict[str, Any] = {}
        metadata |= {"labels": {key: rng.choice("12") for key in rng.sample("pq", 1)}} if self._maybe(0.3) else {}
        metadata |= {"finalizers": rng.sample(["a.b/c", "a.b/d"], rng.randint(0, 2))} if self._maybe(0.2) else {}
        status = {"status": {"seen": rng.randint(1, 3), "note": rng.choice("xy")}} if self._maybe(0.3) else {}
        return WIDGETS.make(name, metadata=metadata) | {"spec": spec} | status

    def _part(self) -> dict[str, Any]:
        weight = {"weight": self._random.randint(1, 2)} if self._maybe(0.6) else {}
        return {"name": self._random.choice("xyz")} | weight

    def _maybe(self, chance: float) -> bool:
        return self._random.random() < chance


async def send(rest: RestClient, request: tuple[str, str, Any, dict[str, str]]) -> Response:
    """Send a request, replacing the "current" placeholder with this server's resourceVersion."""
    verb, where, body, query = request
    path = f"{WIDGETS.path}/{where}".rstrip("/")
    if verb == "post":
        return await rest.post(path, body, **query)
    if verb == "delete":
        return await rest.delete(path)
    if verb != "put":
        return await rest.patch(path, body, verb, **query)
    stored = await rest.get(WIDGETS.object_path(body["metadata"]["name"]))
    if where.endswith("/status") and stored.code == 200:
        kept = {key: value for key, value in stored.body["metadata"].items() if key in ("labels", "finalizers")}
        body = body | {"metadata": body["metadata"] | kept}
    if body["metadata"]["resourceVersion"] == "current":
        current = stored.body["metadata"]["resourceVersion"] if stored.code == 200 else "1"
        body = body | {"metadata": body["metadata"] | {"resourceVersion": current}}
    return await rest.put(path, body, **query)


def comparable(reply: Response) -> Any:
    """Return the parts of a response that must match between the servers."""
    if reply.body.get("kind") != "Status":
        return reply.code, reply.warnings, strip_generated_fields(reply.body)
    causes = (reply.body.get("details") or {}).get("causes") or ()
    return reply.code, reply.body.get("reason"), sorted({cause.get("field", "") for cause in causes})


def strip_generated_fields(value: Any) -> Any:
    if isinstance(value, dict):
        return {
            name: "" if name in GENERATED_FIELDS else strip_generated_fields(member) for name, member in value.items()
        }
    if isinstance(value, list) and value and isinstance(value[0], dict) and "fieldsV1" in value[0]:
        value = sorted(value, key=lambda entry: (entry["manager"], entry["operation"], entry.get("subresource", "")))
    if isinstance(value, list):
        return [strip_generated_fields(item) for item in value]
    return UID.sub("", value) if isinstance(value, str) else value


def rejected_pruned_null(request: tuple[str, str, Any, dict[str, str]], real: Response) -> bool:
    """Detect a kube-apiserver quirk: apply prunes an emptied container to null, which then fails validation."""
    return (
        request[0] == APPLY_PATCH
        and real.code == 422
        and "must be of type" in real.body["message"]
        and '"null"' in real.body["message"]
    )


async def force_delete(rest: RestClient, name: str) -> None:
    await rest.patch(WIDGETS.object_path(name), {"metadata": {"finalizers": None}})
    await rest.delete(WIDGETS.object_path(name))
    await rest.wait_deleted(WIDGETS.object_path(name))


def iter_differences(real: Any, embedded: Any, where: str = "") -> Iterator[str]:
    """Yield a description of each difference."""
    if isinstance(real, dict) and isinstance(embedded, dict):
        for name in sorted(real.keys() | embedded.keys()):
            yield from iter_differences(real.get(name), embedded.get(name), f"{where}.{name}")
    elif isinstance(real, list | tuple) and isinstance(embedded, list | tuple) and len(real) == len(embedded):
        for index, (one, other) in enumerate(zip(real, embedded, strict=True)):
            yield from iter_differences(one, other, f"{where}[{index}]")
    elif real != embedded:
        yield f"{where}: real {real!r}, embedded {embedded!r}"


@pytest.mark.parametrize("seed", [1, 2])
async def test_embedded_api_matches_kube_apiserver(clients: tuple[RestClient, RestClient], seed: int) -> None:
    requests = Requests(seed)
    for number in range(ROUNDS):
        request = requests.next()
        real, embedded = await asyncio.gather(*(send(rest, request) for rest in clients))
        if rejected_pruned_null(request, real):
            await asyncio.gather(*(force_delete(rest, name) for rest in clients for name in NAMES))
            continue
        found = list(iter_differences(comparable(real), comparable(embedded)))
        assert not found, f"request {number}: {request}\n" + "\n".join(found)
