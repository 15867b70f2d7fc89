"""A key manager with simulated Secrets, name servers, parent and clock."""

import asyncio
from base64 import b64encode
from collections.abc import Hashable, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any
from unittest.mock import Mock

import dns.message

from controllers.api.group import SECRETS
from controllers.api.zone_unit import ZoneUnit
from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT, Answer, Question
from controllers.providers.hosted.config import BINDING
from controllers.providers.hosted.dnssec.inputs import PublishedZone, SignedRollout, ZoneInputs
from controllers.providers.hosted.dnssec.keys import KeyRing, parse_ring
from controllers.providers.hosted.dnssec.manager import KeyManager
from controllers.providers.hosted.dnssec.parent import ParentMonitor
from controllers.providers.hosted.dnssec.secret import KeySecret, secret_name
from controllers.providers.hosted.parameters import DnssecPolicy
from controllers.providers.shared.context import ANCESTOR_INDEX, DOMAIN_INDEX
from lib.kube.errors import KubeError, NotFound
from lib.kube.objects import ObjectKey, ResourceRef
from tests.controllers.providers.hosted.builders import DOMAIN, KEY, header, unit
from tests.support.objects import CONTROLLER

START_S = 1_800_000_000
ZONE_TTL_S, DNSKEY_TTL_S, DS_TTL_S = 1000, 100, 500
PARENT_SERVER = "192.0.2.53"
POLICY = DnssecPolicy(enabled=True, propagation_delay=0, parent_servers=(PARENT_SERVER,))
SECRET = ObjectKey("keys", secret_name(KEY.namespace, DOMAIN))
FOREIGN_DS = f"1 13 2 {'0' * 64}"


def ds_reply(domain: str, records: list[str]) -> dns.message.Message:
    if not records:
        return dns.message.from_text("flags QR AA\n;AUTHORITY\n. 1 IN SOA . . 1 1 1 1 1")
    lines = "\n".join(f"{domain}. {DS_TTL_S} IN DS {each}" for each in records)
    return dns.message.from_text(f"flags QR AA\n;ANSWER\n{lines}")


def zone_unit(domain: str, *items: dict[str, Any], namespace: str = KEY.namespace, **spec: Any) -> ZoneUnit:
    """Build the ZoneUnit of a Zone that is named after its domain, unless `name` is given."""
    name = spec.pop("name", domain)
    ref = {"namespace": namespace, "name": name}
    zone = {"ref": ref, "observedGeneration": 1, "domainName": domain, "zoneClassRef": ref}
    zone |= {"controllerName": CONTROLLER, **spec.pop("zone", {})}
    return unit(*items, name=name, namespace=namespace, status=spec.pop("status", {}), spec={"zone": zone, **spec})


class FakeUnits:
    """The reading side of the ZoneUnit informer."""

    def __init__(self, *units: ZoneUnit) -> None:
        self.units = list(units)

    def get(self, key: ObjectKey) -> ZoneUnit | None:
        return dict(self.items()).get(key)

    def items(self) -> Iterator[tuple[ObjectKey, ZoneUnit]]:
        return ((each.key, each) for each in self.units)

    def by_index(self, index: str, value: Hashable) -> list[ZoneUnit]:
        if index == ANCESTOR_INDEX:
            return [each for each in self.units if each.spec.zone.domain_name.endswith(f".{value}")]
        if index == DOMAIN_INDEX:
            return [each for each in self.units if each.spec.zone.domain_name == value]
        return [each for each in self.units if each.key == value]


class FakeApi:
    """An API client for Secrets. If `error` is set, every write raises it."""

    def __init__(self) -> None:
        self.secrets: dict[ObjectKey, dict[str, Any]] = {}
        self.error: KubeError | None = None
        self.writes = 0

    def _store(self, ref: ResourceRef) -> dict[ObjectKey, dict[str, Any]]:
        if self.error is not None:
            raise self.error
        assert ref == SECRETS
        return self.secrets

    async def create(self, ref: ResourceRef, obj: dict[str, Any], **_: object) -> dict[str, Any]:
        store = self._store(ref)
        self.writes += 1
        obj["metadata"]["resourceVersion"] = str(self.writes)
        store[ObjectKey.parse(obj)] = obj
        return obj

    update = apply = create

    async def get(self, ref: ResourceRef, *, namespace: str, name: str) -> dict[str, Any]:
        found = self.secrets.get(ObjectKey(namespace, name))
        if found is None:
            raise NotFound("not found")
        return found

    async def delete(self, ref: ResourceRef, *, namespace: str, name: str, **_: object) -> None:
        if self._store(ref).pop(ObjectKey(namespace, name), None) is None:
            raise NotFound("not found")


class Rig:
    """One zone. `inputs` is what the next reconcile sees, and `ds` what the parent answers, or None for silence."""

    def __init__(self) -> None:
        self.api = FakeApi()
        self.units = FakeUnits(unit())
        self.inputs = ZoneInputs(key=KEY, domain=DOMAIN, policy=POLICY, header=header())
        self.ds: list[str] | None = []
        self.is_served = True
        self.status: dict[str, Any] = {}
        self.data: dict[str, Any] = {}
        self.elapsed_s = 0
        self.clock_error_s = 0
        self.restart()

    @property
    def now_s(self) -> int:
        return START_S + self.elapsed_s + self.clock_error_s

    def restart(self, namespace: str = SECRET.namespace) -> None:
        context = Mock(
            binding=BINDING, now=lambda: self.elapsed_s, wall_clock=lambda: datetime.fromtimestamp(self.now_s, UTC)
        )
        context.informers.zone_units = self.units
        client: Any = self.api
        self.manager = KeyManager(client, context, namespace, ParentMonitor(self, context))
        self.synced = asyncio.Event()
        self.synced.set()
        self.informer = self.manager.secrets = Mock(get=self.secret, synced=self.synced, persistent_error=None)
        self.inputs = replace(self.inputs, rollout=None, record_keys=None)

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        if self.ds is None or server.host != PARENT_SERVER:
            return TIMED_OUT
        return ds_reply(question.name, self.ds)

    def secret(self, key: ObjectKey = SECRET) -> KeySecret | None:
        return KeySecret.parse(self.api.secrets[key]) if key in self.api.secrets else None

    def annotate(self, annotation: str, ids: list[str]) -> None:
        """Make a request as the CLI does, which creates the Secret if it is missing."""
        secret = self.api.secrets.setdefault(SECRET, {"metadata": SECRET._asdict()})
        secret["metadata"]["annotations"] = {annotation: " ".join(ids)}

    def set_entry(self, entry: str, value: bytes) -> None:
        self.api.secrets[SECRET]["data"][entry] = b64encode(value).decode()

    def configure(self, **policy: Any) -> None:
        self.inputs = replace(self.inputs, policy=POLICY.model_copy(update=policy))

    async def reconcile(self) -> None:
        """Reconcile once, and publish the result as the hosted provider does."""
        self.zone = zone = await self.manager.reconcile(self.inputs)
        config = zone.signing.config if zone else None
        published = self.inputs.published
        if zone and zone.signing.error:
            self.inputs = replace(self.inputs, rollout=None)
        elif zone and config:
            published = replace(published or PublishedZone(True), is_signed=True, ring=parse_ring(zone.signing.state))
            expiration_s = config.new_validity(self.now_s).expiration_s
            published = replace(published, first_expiration_s=expiration_s, soa_expiration_s=expiration_s)
            rollout = SignedRollout(config, ZONE_TTL_S, DNSKEY_TTL_S, self.is_served, are_ttls_served=self.is_served)
            self.inputs = replace(self.inputs, published=published, rollout=rollout)
        else:
            self.inputs = replace(self.inputs, published=PublishedZone(is_signed=False), rollout=None)
        main = unit(status={"zone": {"provider": {"data": {"dnssec": self.status}}}})
        self.data = self.manager.report(main, zone, None) if zone else {}
        self.status = self.data.get("dnssec", {})
        record_keys = self.inputs.record_keys or ()
        self.inputs = replace(self.inputs, reports_keys=bool(self.status.get("keys")), record_keys=record_keys)

    async def run(self, seconds: int = 11) -> str:
        """Let time pass, and reconcile until nothing changes. Return the phase and the states of the keys."""
        self.elapsed_s += seconds
        for _ in range(6):
            await self.reconcile()
            await self.manager.parents.check(self.inputs.key)
        states = ", ".join(f"{key['role']} {key['state']}" for key in self.status.get("keys", ()))
        return f"{self.status['phase']}: {states}" if self.status else "Unsigned"

    async def secure(self) -> None:
        await self.run()
        await self.run(ZONE_TTL_S + 1)
        self.ds = self.status["ds"]
        assert await self.run() == SECURE

    @property
    def ring(self) -> KeyRing:
        assert self.zone is not None
        return self.zone.ring

    @property
    def ids(self) -> list[str]:
        return [f"{key['role']}-{key['tag']}" for key in self.status["keys"]]

    @property
    def action(self) -> str:
        return str(self.status["nextAction"])

    @property
    def reason(self) -> str | None:
        """The reason of the Zone's Programmed condition, if DNSSEC makes it False."""
        return self.zone.failure.reason if self.zone and self.zone.failure else None


SIGNING = "Signing: KSK Published, ZSK Active"
SECURE = "Secure: KSK Active, ZSK Active"
