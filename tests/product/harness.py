"""API and DNS helpers for one test's namespace and domain.

DNS queries are never retried: the answer must be correct as soon as the API reports Programmed.
"""

import asyncio
from collections.abc import Callable, Iterable
from contextlib import aclosing, suppress
from dataclasses import dataclass, replace
from typing import Any

import dns.flags
import dns.message
import dns.rcode

from controllers.api.group import HOSTED_ZONES, NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.runtime.recorder import EVENTS
from lib.kube.client import Client, ObjectList
from lib.kube.errors import NotFound, TooManyRequests
from lib.kube.objects import ResourceRef
from tests.product.claim import ZONE, Claim, Record, zone_class
from tests.server.client import DnsClient, records
from tests.support.events import is_shown_for_name
from tests.support.objects import new_namespace, zone

TIMEOUT_S = 60.0
REFS = {"ZoneClass": ZONE_CLASSES, "Zone": ZONES, "RecordSet": RECORD_SETS}
ALL_RESOURCES = (ZONE_CLASSES, ZONES, RECORD_SETS, ZONE_UNITS, HOSTED_ZONES)

type Object = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Harness:
    """One namespace and one domain."""

    client: Client
    server: DnsClient
    namespace: str
    domain: str

    async def set_up(self, *claims: Claim) -> None:
        """Create the ZoneClass, Zone and RecordSets and wait until they are programmed."""
        for manifest in (zone_class(), zone(self.domain)):
            await self.apply(manifest)
        for each in claims:
            await self.apply(each.manifest())
        await self.until_programmed(ZONES, ZONE)
        for each in claims:
            await self.until_programmed(RECORD_SETS, each.name)

    async def apply(self, manifest: Object, *, force: bool = True) -> Object:
        own = {**manifest, "metadata": {**manifest["metadata"], "namespace": self.namespace}}
        return await self.client.apply(REFS[manifest["kind"]], own, manager="test", force=force)

    async def publish(self, each: Claim) -> Object:
        """Apply a claim and wait until it is Programmed."""
        await self.apply(each.manifest())
        return await self.until_programmed(RECORD_SETS, each.name)

    async def delete(self, ref: ResourceRef, name: str) -> None:
        await self.client.delete(ref, name=name, namespace=self._scope(ref))

    async def delete_if_exists(self, ref: ResourceRef, name: str) -> None:
        with suppress(NotFound):
            await self.delete(ref, name)

    async def find(self, ref: ResourceRef, name: str) -> Object | None:
        try:
            return await self.client.get(ref, name=name, namespace=self._scope(ref))
        except NotFound:
            return None

    async def names(self, ref: ResourceRef) -> list[str]:
        """Return the names of all objects of a resource, in order."""
        found = await self._list(ref, self.namespace)
        return sorted(each["metadata"]["name"] for each in found.items)

    async def remaining_objects(self) -> dict[str, list[str]]:
        """Return the names of the dns-api objects in the namespace, by kind."""
        return {ref.kind: names for ref in ALL_RESOURCES if (names := await self.names(ref))}

    async def until(self, ref: ResourceRef, name: str, predicate: Callable[[Object | None], bool]) -> Object | None:
        """Watch an object until it satisfies the predicate, which receives None if the object does not exist."""
        selector, namespace = f"metadata.name={name}", self._scope(ref)
        last: Object | None = None
        try:
            async with asyncio.timeout(TIMEOUT_S):
                while True:  # kube-apiserver can end a watch at any time.
                    listing = await self._list(ref, namespace, selector)
                    last = next(iter(listing.items), None)
                    if predicate(last):
                        return last
                    version = listing.resource_version
                    events = self.client.watch(
                        ref, resource_version=version, namespace=namespace, field_selector=selector, bookmarks=False
                    )
                    async with aclosing(events):
                        async for event in events:
                            last = None if event.type == "DELETED" else dict(event.object)
                            if predicate(last):
                                return last
        except TimeoutError:
            pass
        raise AssertionError(f"timed out waiting for {ref.kind} {name}; last state: {_summary(last)}")

    async def until_exists(self, ref: ResourceRef, name: str, predicate: Callable[[Object], bool]) -> Object:
        """Wait until the object exists and satisfies the predicate."""
        found = await self.until(ref, name, lambda obj: obj is not None and predicate(obj))
        assert found is not None
        return found

    async def until_programmed(self, ref: ResourceRef, name: str) -> Object:
        return await self.until_exists(ref, name, is_programmed)

    async def until_all_programmed(self, ref: ResourceRef, names: Iterable[str], limit_s: float = TIMEOUT_S) -> None:
        """Wait until all named objects are Programmed."""
        pending = set(names)
        try:
            async with asyncio.timeout(limit_s):
                while True:  # kube-apiserver can end a watch at any time.
                    listing = await self._list(ref, self.namespace)
                    pending -= {obj["metadata"]["name"] for obj in listing.items if is_programmed(obj)}
                    if not pending:
                        return
                    version = listing.resource_version
                    events = self.client.watch(ref, resource_version=version, namespace=self.namespace, bookmarks=False)
                    async with aclosing(events):
                        async for event in events:
                            if is_programmed(event.object):
                                pending.discard(event.object["metadata"]["name"])
                            if not pending:
                                return
        except TimeoutError:
            raise AssertionError(f"{len(pending)} are not Programmed: {sorted(pending)[:10]}") from None

    async def until_condition(self, ref: ResourceRef, name: str, kind: str, status: str, reason: str) -> Object:
        """Wait for a condition of the object's newest generation and return it."""

        def predicate(obj: Object) -> bool:
            found = condition(obj, kind)
            return found is not None and (found["status"], found["reason"]) == (status, reason)

        found = condition(await self.until_exists(ref, name, predicate), kind)
        assert found is not None
        return found

    async def until_event(self, name: str, reason: str) -> Object:
        """Wait for an event about an object of that name."""
        async with asyncio.timeout(TIMEOUT_S):
            listing = await self.client.list(EVENTS, namespace=self.namespace)
            for obj in listing.items:
                if is_shown_for_name(obj, name) and obj["reason"] == reason:
                    return obj
            version = listing.resource_version
            events = self.client.watch(EVENTS, resource_version=version, namespace=self.namespace, bookmarks=False)
            async with aclosing(events):
                async for event in events:
                    obj = event.object
                    if is_shown_for_name(obj, name) and obj["reason"] == reason:
                        return obj
        raise AssertionError(f"there is no event {reason} about {name}")

    async def until_deleted(self, ref: ResourceRef, name: str) -> None:
        await self.until(ref, name, lambda obj: obj is None)

    async def until_only(self, ref: ResourceRef, name: str) -> None:
        """Wait until the named object is the only one of its kind."""
        for other in await self.names(ref):
            if other != name:
                await self.until_deleted(ref, other)
        assert await self.names(ref) == [name]

    async def until_nothing_remains(self) -> None:
        """Wait until the namespace contains no dns-api objects."""
        for ref in ALL_RESOURCES:
            for name in await self.names(ref):
                await self.until_deleted(ref, name)
        assert await self.remaining_objects() == {}

    def query(self, owner: str, rdtype: str, *, tcp: bool = False) -> dns.message.Message:
        """Send one query for a name relative to the domain."""
        return self.server.query(self.domain if owner == "@" else f"{owner}.{self.domain}", rdtype, tcp=tcp)

    def rcode(self, owner: str, rdtype: str) -> str:
        return dns.rcode.to_text(self.query(owner, rdtype).rcode())

    def answer(self, owner: str, rdtype: str, *, tcp: bool = False) -> set[Record]:
        """Return the answer section, asserting that the response is an authoritative NOERROR."""
        reply = self.query(owner, rdtype, tcp=tcp)
        assert reply.rcode() == dns.rcode.NOERROR, reply
        assert reply.flags & dns.flags.AA, reply
        return records(reply.answer)

    def assert_answered(self, claims: Iterable[Claim]) -> None:
        """Assert that each RecordSet is served. Does not support wildcards or delegations."""
        for each in claims:
            assert self.answer(each.owner, each.type, tcp=True) == each.records(self.domain), each

    async def _list(self, ref: ResourceRef, namespace: str, field_selector: str | None = None) -> ObjectList:
        """List objects, retrying the 429 that the API server returns while a new watch cache initializes."""
        while True:
            try:
                return await self.client.list(ref, namespace=namespace, field_selector=field_selector)
            except TooManyRequests as error:
                await asyncio.sleep(error.retry_after_s or 0.1)

    def _scope(self, ref: ResourceRef) -> str:
        return self.namespace if ref.namespaced else ""

    def serial(self) -> int:
        reply = self.query("@", "SOA")
        assert reply.answer, reply
        return int(reply.answer[0][0].serial)


def condition(obj: Object, kind: str) -> Object | None:
    """Return the condition of this type if it refers to the current generation."""
    generation = obj["metadata"]["generation"]
    conditions = obj.get("status", {}).get("conditions", ())
    return next(
        (each for each in conditions if each["type"] == kind and each["observedGeneration"] == generation), None
    )


def is_programmed(obj: Object) -> bool:
    found = condition(obj, "Programmed")
    return found is not None and found["status"] == "True"


def _summary(obj: Object | None) -> str:
    if obj is None:
        return "not found"
    metadata = obj["metadata"]
    kept = {key: metadata[key] for key in ("generation", "deletionTimestamp", "finalizers") if key in metadata}
    return f"{kept} {obj.get('status', {}).get('conditions')}"


async def add_namespace(harness: Harness, suffix: str) -> Harness:
    name = f"{harness.namespace}-{suffix}"
    await harness.client.create(NAMESPACES, new_namespace(name, labels={"tenant": name}))
    return replace(harness, namespace=name)


def routed(manifest: Object, **routing: Any) -> Object:
    return manifest | {"spec": manifest["spec"] | {"options": {"routing": routing}}}
