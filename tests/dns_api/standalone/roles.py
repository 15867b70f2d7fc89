"""An embedded API with zones in several namespaces, and clients that act in a given role."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from controllers.api.group import SECRETS
from controllers.apps.endpoint.conversion_api import ConversionApi
from controllers.registry import REGISTRATIONS
from dns_api.standalone.resource import Resource
from dns_api.standalone.store.record import Key
from dns_api.standalone.tokens import Binding, Role, Token, generate_token
from dns_api.standalone.up.controllers import serve_conversions
from dns_api.standalone.up.install import install
from lib.base import system
from lib.base.timestamp import format_now
from lib.kube.client import Client
from lib.kube.objects import ObjectKey, ResourceRef
from server.credential import digest_entry
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.dns_api.standalone.rest_client import RestClient

type Object = dict[str, Any]
OWN, SIBLING, FOREIGN = ObjectKey("team", "own"), ObjectKey("team", "sibling"), ObjectKey("other", "own")
"""Each is a Zone, and the key of one object of every kind that belongs to it."""
EDIT_ZONE, ADMIN_ZONE = Binding(Role.EDIT, "team", OWN), Binding(Role.ADMIN, "team", OWN)


@dataclass
class Installation:
    api: InsecureApiServer
    client: Client
    stack: AsyncExitStack

    @property
    def resources(self) -> tuple[Resource, ...]:
        assert self.api._registry is not None
        return self.api._registry.resources()

    def resource(self, plural: str) -> Resource:
        return next(each for each in self.resources if each.plural == plural)

    async def connect(self, *headers: tuple[str, str]) -> RestClient:
        session = aiohttp.ClientSession(headers=headers, connector=aiohttp.TCPConnector(limit=0))
        return RestClient(await self.stack.enter_async_context(session), self.api.url)

    async def issue(self, binding: Binding, name: str = "", expires: str = "") -> str:
        name = name or system.token_hex(4)
        text = generate_token(name)
        await self.client.create(SECRETS, Token(name, binding, digest_entry(text), expires=expires).to_secret())
        return text

    async def sign_in(self, binding: Binding, name: str = "", expires: str = "") -> RestClient:
        return await self.connect(("Authorization", f"Bearer {await self.issue(binding, name, expires)}"))

    async def impersonate(self, *bindings: Binding, name: str = "") -> RestClient:
        groups = [name or system.token_hex(4) for _ in bindings]
        for group, binding in zip(groups, bindings, strict=True):
            await self.client.create(SECRETS, Token(group, binding, group=group).to_secret())
        headers = (("Impersonate-Group", f"dns-api:{each}") for each in groups)
        return await self.connect(("Impersonate-User", "alice"), *headers)


def build_object(resource: Resource, zone: ObjectKey, name: str = "") -> Object:
    metadata = {"name": name or zone.name} | ({"namespace": zone.namespace} if resource.namespaced else {})
    if resource.kind == "Namespace":
        metadata["name"] = name or zone.namespace
    bodies: dict[str, Object] = {
        "Zone": {"spec": {"domainName": "example.com", "zoneClassRef": {"name": zone.name}}},
        "ZoneUnit": {"spec": {"zone": {"ref": zone._asdict()}}},
        "SyncState": {"spec": {"name": "git", "id": "0123abcd", "zoneRef": zone._asdict()}},
        "RecordWithdrawalWaiver": {"spec": {"claimRef": {"name": zone.name, "uid": f"recordwithdrawals/{zone}"}}},
        "Event": {"involvedObject": {"kind": "RecordSet", "name": zone.name, "uid": f"recordsets/{zone}"}},
        "SelfSubjectReview": {},
        "SelfSubjectRulesReview": {"spec": {"namespace": "team"}},
        "SelfSubjectAccessReview": {"spec": {"nonResourceAttributes": {}}},
    }
    refers = resource.kind in ("RecordSet", "UpdateKey", "RecordWithdrawal")
    body = bodies.get(resource.kind, {"spec": {"zoneRef": {"name": zone.name}} if refers else {}})
    is_stored = "get" in resource.verbs
    return {
        "apiVersion": resource.api_version,
        "kind": resource.kind,
        "metadata": metadata if is_stored else {},
        **body,
    }


def path_of(resource: Resource, zone: ObjectKey, name: str = "") -> str:
    ref = ResourceRef(resource.group, resource.version, resource.plural, resource.kind, resource.namespaced)
    return ref.path(zone.namespace if resource.namespaced else "", name)


@pytest.fixture
async def up(tmp_path: Path) -> AsyncIterator[Installation]:
    """The routes of `dns-api up`, without its controllers."""
    async with AsyncExitStack() as stack:
        api = await stack.enter_async_context(InsecureApiServer(tmp_path / "data"))
        client = await stack.enter_async_context(Client(api.in_process()))
        await install(client)
        serve_conversions(api, (ConversionApi(each.endpoint) for each in REGISTRATIONS if each.endpoint))
        found = Installation(api, client, stack)
        assert api._store is not None
        for resource, zone in product(found.resources, (OWN, SIBLING, FOREIGN)):
            if "get" in resource.verbs and resource.kind != "CustomResourceDefinition":
                obj = build_object(resource, zone)
                key = Key(*resource.storage_key, *ObjectKey.parse(obj))
                obj["metadata"] |= {
                    "uid": f"{resource.plural}/{zone}",
                    "generation": 1,
                    "creationTimestamp": format_now(),
                }
                async with api._store.locked(key):
                    await api._store.put(key, obj)
        yield found
