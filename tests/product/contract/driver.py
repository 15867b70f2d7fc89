"""Apply each operation to both the running product and the reference model."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from random import Random
from typing import Any

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONES
from lib.base import system
from lib.kube.errors import AlreadyExists, NotFound
from lib.kube.objects import ResourceRef
from tests.product.claim import ZONE_CLASS, zone_class
from tests.product.contract.in_process import InProcessProduct
from tests.product.contract.model import HOMES, ONE, OWNER, TEAM, TWO, ClaimState, Key, Model
from tests.product.contract.observer import KEYS, LABELS, claim_of, domain_of, observe, wrong_answers
from tests.product.harness import Object
from tests.support.objects import new_namespace, zone

LIMIT_S = 60.0
POLL_S = 0.05
QUIET_S = 0.4
PAUSES_S = (0.0, 0.0, 0.002, 0.02)
TEAM_LABELS = {"team": "web"}
VALUES = 65536


class Driver:
    """A product and its model. `rng` chooses the unspecified details of each operation."""

    def __init__(self, instance: InProcessProduct) -> None:
        self.instance = instance
        self.model = Model()
        self.rng = Random(0)
        self.operations = 0
        """Number of API writes, process starts and process stops."""
        self._attended = True
        """Whether a manager may have observed a write since the last convergence."""

    async def start(self) -> None:
        """Start with one ZoneClass and two Zones, one of which grants names to another namespace."""
        await self.instance.start()
        for name in (OWNER, TEAM):
            manifest = new_namespace(name)
            await self.instance.client.create(NAMESPACES, manifest)
        await self.label_team(True)
        await self.set_class("All")
        await self.make_zone(ONE)
        await self.make_zone(TWO)
        await self.grant(frozenset(LABELS[:1]))

    # Single writes

    async def make_claim(self, key: Key) -> None:
        """Create a RecordSet, or edit it if it exists."""
        if self._is_live(key):
            await self.edit_claim(key)
            return
        value = self.rng.randrange(VALUES)
        with suppress(AlreadyExists):  # The previous object is still terminating.
            obj = await self.instance.client.create(RECORD_SETS, _manifest(key, value))
            self.model.claims[key] = ClaimState(value, 1, obj["metadata"]["creationTimestamp"])
            self.model.owned.pop(key, None)
        await self._record_write()

    async def edit_claim(self, key: Key) -> None:
        value = self.rng.randrange(VALUES)
        obj = await self._patch(RECORD_SETS, key.namespace, key.name, {"spec": _manifest(key, value)["spec"]})
        self.model.claims[key].value = value
        self.model.claims[key].generation = obj["metadata"]["generation"]
        await self._record_write()

    async def delete_claim(self, key: Key) -> None:
        await self.instance.client.delete(RECORD_SETS, name=key.name, namespace=key.namespace)
        self.model.claims[key].deleting = True
        await self._record_write()

    async def make_zone(self, name: str) -> None:
        with suppress(AlreadyExists):
            await self.instance.client.create(ZONES, self._zone_manifest(name))
            self.model.zones[name] = False
            self.model.forget_zone(name)
        await self._record_write()

    async def delete_zone(self, name: str) -> None:
        with suppress(NotFound):
            await self.instance.client.delete(ZONES, name=name, namespace=HOMES[name])
            self.model.zones[name] = True
        await self._record_write()

    async def grant(self, labels: frozenset[str]) -> None:
        """Grant these names in zone one to the team namespace."""
        self.model.grants = labels
        if not self.model.zones.get(ONE, True):
            spec = {"allowedRecordSets": self._zone_manifest(ONE)["spec"].get("allowedRecordSets")}
            await self._patch(ZONES, OWNER, ONE, {"spec": spec})
        await self._record_write()

    async def label_team(self, labelled: bool) -> None:
        """Add or remove the namespace labels that the grant selects."""
        labels = TEAM_LABELS if labelled else dict.fromkeys(TEAM_LABELS)
        await self._patch(NAMESPACES, "", TEAM, {"metadata": {"labels": labels}})
        self.model.labelled = labelled
        await self._record_write()

    async def set_class(self, namespaces: str) -> None:
        """Apply the ZoneClass with `allowedZones` set to Same or All."""
        manifest = zone_class(ZONE_CLASS)
        manifest["metadata"]["namespace"] = OWNER
        manifest["spec"]["allowedZones"] = {"namespaces": {"from": namespaces}}
        await self.instance.client.apply(ZONE_CLASSES, manifest, manager="test", force=True)
        self.model.zone_class = namespaces
        await self._record_write()

    async def delete_class(self) -> None:
        with suppress(NotFound):
            await self.instance.client.delete(ZONE_CLASSES, name=ZONE_CLASS, namespace=OWNER)
        self.model.zone_class = None
        await self._record_write()

    # Processes

    async def kill_manager(self) -> None:
        await self._do(self.instance.stop_manager())

    async def start_manager(self) -> None:
        if not self.instance.has_manager:
            await self._do(self.instance.start_manager())
            self._attended = True

    async def stop_server(self) -> None:
        await self._do(self.instance.stop_server())

    async def start_server(self) -> None:
        await self._do(self.instance.start_server())

    async def converge_and_pause(self) -> None:
        """Converge and stop the manager, so that the next one sees all later writes together."""
        await self.converge()
        await self.kill_manager()
        self._attended = False

    async def converge(self) -> None:
        """Start all components and wait until the observed state is stable and matches the model."""
        while (successor := self.model.find_blocking_successor()) is not None:
            await self.delete_claim(successor)
        self.model.unattended = not self._attended
        await self.instance.start_server()
        await self.instance.start_manager()
        differences = ["no state was observed"]
        try:
            async with asyncio.timeout(LIMIT_S):
                while differences:
                    await asyncio.sleep(POLL_S)
                    writes = self.instance.writes
                    seen = await observe(self.instance)
                    differences = list(self.model.differences(seen))
                    if not differences:
                        await asyncio.sleep(QUIET_S)
                        differences = ["writes have not stopped"] if writes != self.instance.writes else []
        except TimeoutError:
            raise AssertionError("\n".join(differences)) from None
        wrong = await wrong_answers(self.instance, self.model, seen)
        assert not wrong, "\n".join(wrong)
        self.model.checkpoint(seen)
        self._attended = True

    # Sequences that random steps would rarely produce

    async def create_conflicts(self) -> None:
        """Create conflicting RecordSets, in random name order, while the manager is stopped."""
        zone, label = self.rng.choice((ONE, ONE, TWO)), self.rng.choice(LABELS)
        await self.ensure_zone(zone)
        if self.rng.random() < 0.7:
            await self._clear(zone, label)
        await self.converge_and_pause()
        free = [key for key in _keys(zone, label) if not self._is_live(key)]
        for key in self.rng.sample(free, min(len(free), self.rng.randint(2, 4))):
            await self.make_claim(key)
            if self.rng.random() < 0.5:
                await _next_second()
        await self.converge()

    async def revoke_grant(self) -> None:
        """Revoke a grant that is in use, then modify the affected RecordSet."""
        key = self.rng.choice([key for label in LABELS for key in _keys(ONE, label) if key.namespace == TEAM])
        await self.ensure_zone(ONE)
        await self._clear(ONE, key.label)
        await self.grant(self.model.grants | {key.label})
        await self.label_team(True)
        await self.make_claim(key)
        await self.converge()
        if self.rng.random() < 0.5:
            await self.kill_manager()
        if self.rng.random() < 0.5:
            await self.grant(self.model.grants - {key.label})
        else:
            await self.label_team(False)
        if self.rng.random() < 0.7:
            await self.converge()
        await self._mutate_revoked(key)

    async def _mutate_revoked(self, key: Key) -> None:
        """Run random operations involving a RecordSet whose grant was revoked."""
        contender = self.rng.choice([each for each in _keys(ONE, key.label) if each.conflicts_with(key)])
        actions: dict[str, Callable[[], Awaitable[None]]] = {
            "edit": lambda: self.edit_claim(key),
            "contender": lambda: self.make_claim(contender),
            "settle": self.converge,
            "class": self.delete_class,
            "delete": lambda: self.delete_claim(key),
            "again": lambda: self.grant(self.model.grants | {key.label}),
        }
        for name in sorted(self.rng.sample(sorted(actions), self.rng.randint(0, 4)), key=list(actions).index):
            await actions[name]()
        await self.converge()

    async def remove_class_temporarily(self) -> None:
        """Delete the ZoneClass, create and delete RecordSets, then restore it."""
        await self.set_class("All")
        await self.converge()
        await self.delete_class()
        if self.rng.random() < 0.7:
            await self.converge()
        for key in self.rng.sample(sorted(KEYS.values()), 2):
            await self.make_claim(key)
        for key in self.live_claims()[:1]:
            await self.delete_claim(key)
        await self.converge()
        await self.set_class("All")
        await self.converge()

    async def ensure_zone(self, zone: str) -> None:
        """Ensure that the Zone exists and can be accepted."""
        if self.model.zone_class != "All":
            await self.set_class("All")
        if self.model.zones.get(zone):
            await self._delete_all(key for key in self.live_claims() if key.zone == zone)
            await self.converge()
        if zone not in self.model.zones:
            await self.make_zone(zone)

    def live_claims(self) -> list[Key]:
        """Return the RecordSets that exist and are not terminating."""
        return sorted(key for key in self.model.claims if self._is_live(key))

    async def _clear(self, zone: str, label: str) -> None:
        """Delete every RecordSet at a name."""
        await self._delete_all(key for key in _keys(zone, label) if self._is_live(key))
        await self.converge()

    async def _delete_all(self, keys: Iterable[Key]) -> None:
        for key in list(keys):
            await self.delete_claim(key)

    def _is_live(self, key: Key) -> bool:
        return key in self.model.claims and not self.model.claims[key].deleting

    async def _do(self, work: Awaitable[None]) -> None:
        await work
        self.operations += 1

    async def _record_write(self) -> None:
        """Record the state in the model and briefly yield to the controllers."""
        self.operations += 1
        self.model.record()
        await asyncio.sleep(self.rng.choice(PAUSES_S))

    async def _patch(self, ref: ResourceRef, namespace: str, name: str, patch: dict[str, Any]) -> Object:
        return await self.instance.client.patch_merge(ref, patch, name=name, namespace=namespace)

    def _zone_manifest(self, name: str) -> Object:
        found = zone(domain_of(name), name)
        found["metadata"]["namespace"] = HOMES[name]
        found["spec"]["zoneClassRef"]["namespace"] = OWNER
        if name == ONE and self.model.grants:
            pattern = "|".join(sorted(self.model.grants))
            granted = {"name": {"pattern": pattern}, "types": ["A", "TXT", "CNAME"]}
            found["spec"]["allowedRecordSets"] = [
                {"namespaces": {"selector": {"matchLabels": TEAM_LABELS}}, "records": [granted]}
            ]
        return found


def _keys(zone: str, label: str) -> list[Key]:
    return sorted(key for key in KEYS.values() if (key.zone, key.label) == (zone, label))


def _manifest(key: Key, value: int) -> Object:
    found = claim_of(key, value).manifest(name=key.name, zone=key.zone)
    found["metadata"]["namespace"] = key.namespace
    found["spec"]["zoneRef"]["namespace"] = HOMES[key.zone]
    return found


async def _next_second() -> None:
    """Wait for the next second, because creation timestamps have one-second resolution."""
    await asyncio.sleep(1.0 - system.time() % 1.0)
