"""An UpdateKey and a gateway for dynamic updates, with caches that a test fills."""

import asyncio
from base64 import b64encode
from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock, MagicMock, Mock

import dns.message
import dns.opcode
import dns.rrset
import dns.tsig
import dns.update

from controllers.api.meta import ProviderRef
from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL, UPDATE_KEYS, parse_update_key
from controllers.api.zone_unit import ZoneUnit
from controllers.apps.update.controller import UpdateReconciler
from controllers.apps.update.gateway import UpdateGateway
from controllers.apps.update.keys import KeyStore
from controllers.apps.update.view import Scope, UpdateContext, ZoneView, object_name
from controllers.core.state.grant import evaluate_grants, has_grant
from controllers.core.zoneunit.compose import compose
from lib.kube.informer import Indexer, ObjectVersion
from lib.kube.objects import ObjectMeta
from tests.controllers.core import build
from tests.controllers.core.build import meta

SPEC = {"zoneRef": {"name": "example"}, "secretRef": {"name": "key"}, "names": ["*"], "types": ["*"]}
KEY = parse_update_key({"metadata": meta("team", "key"), "spec": SPEC})
SECRET = bytes(32)
CLOUD = {"name": "cloud.test", "version": "v1"}
GRANT = {
    "namespaces": {"selector": {"matchLabels": {"granted": "yes"}}},
    "records": [{"name": {"pattern": "app"}, "types": ["A"]}],
}


def put(cache: Any, obj: Any) -> None:
    cache.put(obj.key, cache.build_entry(obj, ObjectVersion("", "")))


def dynamic(name: str = "www", **metadata: Any) -> RecordSet:
    metadata = {"labels": {DYNAMIC_LABEL: "true"}, **metadata}
    return build.record_set(object_name(build.ZONE, name, "A"), name, metadata=metadata)


def unit_of(*claims: RecordSet, **item_fields: Any) -> ZoneUnit:
    (unit,) = build.units(compose(build.inputs(*claims)))
    items = tuple(item.model_copy(update=item_fields) for item in unit.spec.record_sets)
    return replace(
        unit, spec=unit.spec.model_copy(update={"record_sets": items, "provider": ProviderRef.model_validate(CLOUD)})
    )


class Gateway:
    """A gateway for a cloud zone with the records www and static. Every update that reaches the queue succeeds."""

    def __init__(self, tasks: asyncio.TaskGroup) -> None:
        caches: list[Any] = [Indexer() for _ in range(5)]
        client = AsyncMock(get=self._get)
        self.context = UpdateContext(
            client, caches[0], caches[1], caches[2], caches[3], caches[4], evaluate_grants, has_grant, Mock(), "system"
        )
        self.gateway = UpdateGateway(self.context)
        self.gateway._keys, self.gateway._tasks = KeyStore(self.context), tasks
        self.gateway._reconciler = MagicMock(submit=lambda update: update.result.set_result(None))
        self.gateway.ready.set()
        self.secret: dict[str, Any] = {"metadata": {}, "data": {"secret": b64encode(b64encode(SECRET))}}
        put(self.context.zones, build.zone(provider=CLOUD, allowedRecordSets=[GRANT]))
        put(self.context.namespaces, ObjectMeta("tenant", labels={"granted": "yes"}))
        put(self.context.record_sets, dynamic())
        put(self.context.zone_units, unit_of(dynamic(), build.record_set("static", "static")))
        self.use_key("team")

    def use_key(self, namespace: str, *names: str, types: str = "*", **fields: Any) -> None:
        spec = {
            "zoneRef": build.ZONE._asdict(),
            "secretRef": {"name": "key"},
            "names": names or ["*"],
            "types": [types],
            **fields,
        }
        self._stored_key = {"metadata": build.meta(namespace, "key"), "spec": spec}
        self.update_key = parse_update_key(self._stored_key)
        put(self.gateway._keys.informer._store, self.update_key)
        self.key = dns.tsig.Key(f"key.{namespace}", SECRET)

    async def _get(self, ref: object, **_: object) -> dict[str, Any]:
        return self._stored_key if ref == UPDATE_KEYS else self.secret

    async def send(self, wire: bytes) -> list[dns.message.Message]:
        return [dns.message.from_wire(each, keyring=False) async for each in self.gateway.handle(wire, "client")]

    async def query(self, name: str, kind: str, rdclass: str = "IN") -> dns.message.Message:
        query = dns.message.make_query(f"{name}.example.com".removeprefix("@."), kind, rdclass, use_edns=0)
        query.use_tsig(self.key)
        return (await self.send(query.to_wire()))[0]

    def probe(self, name: str) -> bytes:
        """Return a signed update that only requires a name to exist."""
        update = dns.update.UpdateMessage("example.com", keyring=self.key)
        update.present(name)
        return update.to_wire()

    def reconciler(self) -> UpdateReconciler:
        """Return a reconciler without watches."""
        record_sets = self.context.record_sets
        context = replace(self.context, record_sets=Mock(by_index=record_sets.by_index, get=record_sets.get))
        return UpdateReconciler(replace(context, all_units=Mock()), self.gateway._keys)

    def view(self, namespace: str = "team") -> ZoneView:
        return ZoneView(self.context, Scope(namespace, build.ZONE))
