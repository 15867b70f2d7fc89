"""Build objects of the built-in kinds, and write them to an API server's state without HTTP."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from dns_api.standalone.apiserver.cleanup.garbage_collector import GarbageCollector
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.request import ADMIN, RequestTarget, WriteOptions
from dns_api.standalone.apiserver.server import ensure_namespaces
from dns_api.standalone.apiserver.write import create_object, update_object
from dns_api.standalone.patch.merge_patch import merge_patch
from dns_api.standalone.registry import Registry
from dns_api.standalone.status import ApiError
from dns_api.standalone.store.store import Store
from tests.dns_api.standalone.widget import Widgets, config_map

type Json = dict[str, Any]
VERSION = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}


@pytest.fixture
async def api(tmp_path: Path) -> AsyncIterator[ApiContext]:
    """The state of an API server without its listener and controllers."""
    context = ApiContext(await Store.open(tmp_path), Registry())
    context.store.add_listener(context.registry.on_event)
    await ensure_namespaces(context)
    yield context
    await context.store.close()


def target_of(api: ApiContext, obj: Json, name: str = "") -> RequestTarget:
    resource = api.registry.lookup_kind(obj["apiVersion"], obj["kind"])
    assert resource is not None
    return RequestTarget(resource, obj["metadata"].get("namespace", "default") if resource.namespaced else "", name)


def read(api: ApiContext, obj: Json) -> Json | None:
    record = api.store.get(target_of(api, obj, obj["metadata"]["name"]).key)
    return None if record is None else record.object()


async def create(api: ApiContext, obj: Json) -> Json:
    await create_object(api, target_of(api, obj), obj, WriteOptions("tester"), ADMIN)
    stored = read(api, obj)
    assert stored is not None
    return stored


async def edit(api: ApiContext, obj: Json, patch: Json) -> Json:
    target = target_of(api, obj, obj["metadata"]["name"])
    await update_object(api, target, lambda live: merge_patch(live, patch), WriteOptions("tester"), ADMIN)
    return read(api, obj) or {}


def service(**spec: Any) -> Json:
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "a"}, "spec": spec}


def crd(plural: str = "widgets", **spec: Any) -> Json:
    manifest = Widgets("example.com", "default", plural).crd
    manifest["spec"] |= {"versions": [VERSION], **spec}
    return manifest


def with_metadata(**metadata: Any) -> Json:
    return config_map("a", metadata=metadata)


async def errors_of(api: ApiContext, obj: Json) -> str:
    try:
        await create_object(api, target_of(api, obj), obj, WriteOptions("tester", dry_run=True), ADMIN)
    except ApiError as error:
        return error.message
    return ""


def reference(owner: Json, **fields: Any) -> Json:
    identity = {name: owner["metadata"][name] for name in ("name", "uid")}
    return {"apiVersion": owner["apiVersion"], "kind": owner["kind"], **identity, **fields}


async def collect(api: ApiContext, obj: Json) -> Json | None:
    await GarbageCollector(api)._reconcile(target_of(api, obj, obj["metadata"]["name"]).key)
    return read(api, obj)


def core_event(name: str, namespace: str, about: str) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": name},
        "involvedObject": {"apiVersion": "v1", "kind": "ConfigMap", "name": about, "namespace": namespace},
        "reason": "Checked",
        "message": "all is well",
        "type": "Normal",
        "source": {"component": "tester"},
        "firstTimestamp": "2026-01-01T00:00:00Z",
        "lastTimestamp": "2026-01-01T00:00:00Z",
        "count": 1,
    }


def newer_event(name: str, namespace: str, about: str) -> dict[str, Any]:
    return {
        "apiVersion": "events.k8s.io/v1",
        "kind": "Event",
        "metadata": {"name": name},
        "regarding": {"apiVersion": "v1", "kind": "ConfigMap", "name": about, "namespace": namespace},
        "reason": "Checked",
        "note": "all is well",
        "action": "Check",
        "type": "Normal",
        "eventTime": "2026-01-01T00:00:00.000000Z",
        "reportingController": "example.com/tester",
        "reportingInstance": "tester-1",
    }
