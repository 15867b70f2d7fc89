"""A SnapshotPublisher that runs one step at a time, without informers or an API server."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import count
from typing import Any, cast

import orjson

from controllers.providers.hosted.dnssec.keys import KeyRing, load_private_key
from controllers.providers.hosted.dnssec.rollover import add_keys
from controllers.providers.hosted.dnssec.signer import SigningConfig
from controllers.providers.hosted.parameters import DnssecPolicy
from controllers.providers.hosted.zoneunit.publisher import PublishResult, Signing, SnapshotPublisher, ZoneCache
from controllers.providers.hosted.zoneunit.view import (
    HostedView,
    ManifestObject,
    PageObject,
    PublishAction,
    PublishDecision,
    parse_hosted_object,
)
from controllers.providers.hosted.zoneunit.writer import HostedZoneWriter
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, NotFound
from lib.zonemodel.hosted_zone import HostedZoneSpec
from lib.zonemodel.snapshot import Snapshot, assemble
from tests.controllers.providers.hosted.builders import DOMAIN, KEY, build_items, header, unit, zone_class

START = datetime(2026, 11, 30, 12, tzinfo=UTC)
START_S = int(START.timestamp())


class HostedZoneStore:
    """The part of a Client that HostedZoneWriter uses. Preconditions are not checked."""

    def __init__(self) -> None:
        self.objects: dict[str, dict[str, Any]] = {}
        self.reads = 0
        self._versions = count(1)

    async def get(self, _ref: object, *, name: str, namespace: str) -> dict[str, Any]:
        self.reads += 1
        if name not in self.objects:
            raise NotFound(name)
        return self.objects[name]

    async def create(self, _ref: object, body: dict[str, Any]) -> dict[str, Any]:
        obj = orjson.loads(orjson.dumps(body))
        name, version = obj["metadata"]["name"], str(next(self._versions))
        if name in self.objects:
            raise AlreadyExists(name)
        obj["metadata"] |= {"uid": version, "generation": 1, "resourceVersion": version}
        return self.objects.setdefault(name, obj)

    async def patch_json(self, _ref: object, operations: list[Any], *, name: str, **_: object) -> dict[str, Any]:
        obj = self.objects[name]
        for operation in orjson.loads(orjson.dumps(operations)):
            *parents, leaf = operation["path"].split("/")[1:]
            if operation["op"] != "test":
                (obj[parents[0]] if parents else obj)[leaf] = operation["value"]
        self.touch(name)
        return obj

    async def delete(self, _ref: object, *, name: str, **_: object) -> None:
        del self.objects[name]

    def touch(self, name: str) -> None:
        metadata = self.objects[name]["metadata"]
        metadata["generation"] += 1
        metadata["resourceVersion"] = str(next(self._versions))


class Publishing:
    """One zone. Its wall clock moves only when a test advances `passed_s`."""

    def __init__(self) -> None:
        self.store = HostedZoneStore()
        self.passed_s = 0.0
        self.header = header()
        self.overrides: dict[str, Any] = {}
        self.signing = Signing()
        self.restart()

    def restart(self) -> None:
        ticks = count(step=1000)  # Every delay on the monotonic clock has passed by the next reading.
        self.clock = lambda: float(next(ticks))
        self.publisher = SnapshotPublisher(
            HostedZoneWriter(cast(Client, self.store)),
            lambda: START + timedelta(seconds=self.passed_s),
        )
        self.cache, self.signing = ZoneCache(), Signing(self.signing.config)

    def view(self) -> HostedView:
        found = {name: parse_hosted_object(obj) for name, obj in self.store.objects.items()}
        manifest = found.get(KEY.name)
        view = HostedView(
            key=KEY,
            parts=(unit(),),
            zone_class=zone_class(),
            provider=None,
            manifest=manifest if isinstance(manifest, ManifestObject) else None,
            pages={name: each for name, each in found.items() if isinstance(each, PageObject)},
            live=(),
            conflicting_zones=(),
        )
        return replace(view, **self.overrides)

    async def publish(self, *items: dict[str, Any], action: PublishAction = PublishAction.SERVE) -> PublishResult:
        view, decision = self.view(), PublishDecision(action, header=self.header)
        parts = (build_items(*items),)
        return await self.publisher.publish(view, view.parts[0], decision, self.cache, parts, self.signing)

    def use_new_keys(self) -> None:
        ring, pems = add_keys(KeyRing((), policy=DnssecPolicy(enabled=True)), (), START_S)
        private = {key.entry: loaded for key in ring.keys if (loaded := load_private_key(key, pems[key.entry]))}
        self.signing.config = SigningConfig.build(DOMAIN, ring, private)

    def set_soa(self, **fields: Any) -> None:
        self.header = replace(self.header, soa=self.header.soa.model_copy(update=fields))

    @property
    def manifest(self) -> dict[str, Any]:
        return self.store.objects[KEY.name]

    @property
    def serial(self) -> int:
        return int(self.manifest["spec"]["serial"])

    def names(self) -> set[str]:
        """Return the owner names that a name server would load."""
        specs = {name: HostedZoneSpec.model_validate(obj["spec"]) for name, obj in self.store.objects.items()}
        snapshot = assemble(specs[KEY.name], {name: spec.page for name, spec in specs.items() if spec.page})
        assert isinstance(snapshot, Snapshot)
        return {record.name for record in snapshot.record_sets if not record.wire}
