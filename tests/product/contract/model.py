"""An independent reference model of record ownership, ZoneUnit items and conditions.

A running manager may observe any subset of consecutive writes, so the model accepts every possible outcome and
then adopts the observed one. Ownership established at a checkpoint must not change.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

OWNER, TEAM = "owner", "team"
ONE, TWO = "one", "two"
HOMES = {ONE: OWNER, TWO: TEAM}

type Status = tuple[str, str]
"""A condition's status and reason."""
GOOD: Status = ("True", "Accepted")
SERVED: Status = ("True", "Programmed")


class Key(NamedTuple):
    """A RecordSet's identity. `number` distinguishes RecordSets with the same name and type."""

    namespace: str
    zone: str
    label: str
    type: str
    number: int

    @property
    def name(self) -> str:
        return f"{self.zone}-{self.label}-{self.type.lower()}-{self.number}"

    def conflicts_with(self, other: Key) -> bool:
        """Return whether the two RecordSets cannot coexist in a zone."""
        return (self.zone, self.label) == (other.zone, other.label) and (
            self.type == other.type or "CNAME" in (self.type, other.type)
        )


@dataclass(slots=True)
class ClaimState:
    """A stored RecordSet. `window` contains all its values since the last checkpoint."""

    value: int
    generation: int
    created: str
    deleting: bool = False
    window: set[int] = field(default_factory=set)


class ObservedItem(NamedTuple):
    """A record set item in a ZoneUnit."""

    value: int
    generation: int
    allowed: bool
    deleting: bool


@dataclass(frozen=True, slots=True)
class ObservedState:
    """State read from the API, with the current generation's conditions keyed by type."""

    zones: Mapping[str, Mapping[str, Status]]
    claims: Mapping[Key, Mapping[str, Status]]
    items: Mapping[Key, ObservedItem]


@dataclass(slots=True)
class Model:
    """The desired state and the state at the last checkpoint."""

    zone_class: str | None = None
    """The `allowedZones` policy (Same or All), or None if the ZoneClass does not exist."""
    zones: dict[str, bool] = field(default_factory=dict)
    """Whether each existing Zone is terminating."""
    grants: frozenset[str] = frozenset()
    labelled: bool = False
    """Whether the team namespace matches the grant's selector."""
    claims: dict[Key, ClaimState] = field(default_factory=dict)
    owned: dict[Key, int] = field(default_factory=dict)
    """ZoneUnit item values at the last checkpoint."""
    opened: set[str] = field(default_factory=set)
    granted: set[str] = field(default_factory=set)
    been_labelled: bool = False
    """These three fields accumulate independently since the last checkpoint, because informers lag independently."""
    unattended: bool = False
    """Whether the manager was stopped for all writes since the last checkpoint."""

    def record(self) -> None:
        """Record the current state as one that the manager may have observed."""
        self.opened.update(zone for zone in self.zones if self.is_open(zone))
        self.granted |= self.grants
        self.been_labelled |= self.labelled
        for state in self.claims.values():
            state.window.add(state.value)

    def checkpoint(self, seen: ObservedState) -> None:
        """Adopt a verified observation as the new baseline."""
        self.claims = {key: state for key, state in self.claims.items() if not state.deleting}
        self.zones = {zone: deleting for zone, deleting in self.zones.items() if zone in seen.zones}
        self.owned = {key: item.value for key, item in seen.items.items()}
        self.opened.clear()
        self.granted.clear()
        self.been_labelled = False
        for state in self.claims.values():
            state.window.clear()
        self.record()

    def forget_zone(self, zone: str) -> None:
        """Clear ownership for a re-created Zone."""
        self.owned = {key: value for key, value in self.owned.items() if key.zone != zone}

    def is_open(self, zone: str) -> bool:
        """Return whether the core controller should accept the Zone."""
        return zone in self.zones and not self.zones[zone] and self.zone_condition(zone) == GOOD

    def find_blocking_successor(self) -> Key | None:
        """Return a RecordSet that may delay a deletion for as long as its Zone is not accepted."""
        paused = [key for key, state in self.claims.items() if state.deleting and not self.is_open(key.zone)]
        waiting = (key for key, state in self.claims.items() if not state.deleting and key not in self.owned)
        return next((key for key in waiting if any(map(key.conflicts_with, paused))), None)

    def zone_condition(self, zone: str) -> Status:
        if self.zone_class is None:
            return "Unknown", "ZoneClassNotResolved"
        if HOMES[zone] != OWNER and self.zone_class != "All":
            return "False", "NotAllowedByZoneClass"
        return GOOD

    def is_granted(self, key: Key) -> bool:
        return key.namespace == HOMES[key.zone] or (self.labelled and key.label in self.grants)

    def differences(self, seen: ObservedState) -> Iterator[str]:
        """Yield the differences between the observed and expected state."""
        yield from self._diff_claims(seen)
        yield from self._diff_zones(seen)
        for key, item in seen.items.items():
            yield from self._diff_item(key, item, seen)
        for key in self.owned.keys() - seen.items.keys():
            if not self.claims[key].deleting:
                yield f"{key} lost ownership"
        if self.unattended:
            expected = set(self._successors())
            if expected != seen.items.keys():
                yield f"the owners are {sorted(seen.items)}, they should be {sorted(expected)}"

    def _diff_claims(self, seen: ObservedState) -> Iterator[str]:
        live = {key for key, state in self.claims.items() if not state.deleting}
        if live != seen.claims.keys():
            yield f"the claims are {sorted(seen.claims)}, they should be {sorted(live)}"
        for key in live & seen.claims.keys():
            conditions = seen.claims[key]
            accepted, programmed = self._accepted(key, seen), self._programmed(key, seen)
            if conditions.get("Accepted") != accepted:
                yield f"{key} has Accepted={conditions.get('Accepted')}, expected {accepted}"
            if programmed is not ANY and conditions.get("Programmed") != programmed:
                yield f"{key} has Programmed={conditions.get('Programmed')}, expected {programmed}"

    def _diff_zones(self, seen: ObservedState) -> Iterator[str]:
        waiting = {key.zone for key in seen.items}
        expected = {zone for zone, deleting in self.zones.items() if not deleting or zone in waiting}
        if expected != seen.zones.keys():
            yield f"the zones are {sorted(seen.zones)}, they should be {sorted(expected)}"
        for zone in expected & seen.zones.keys():
            conditions = seen.zones[zone]
            if self.zones[zone]:
                if conditions.get("Programmed") != ("False", "ProviderChangePending"):
                    yield f"terminating zone {zone} has {conditions}, expected ProviderChangePending"
            elif conditions.get("Accepted") != self.zone_condition(zone):
                yield f"zone {zone} has {conditions}, expected {self.zone_condition(zone)}"
            elif self.is_open(zone) and conditions.get("Programmed") != SERVED:
                yield f"zone {zone} has {conditions}, expected {SERVED}"

    def _diff_item(self, key: Key, item: ObservedItem, seen: ObservedState) -> Iterator[str]:
        state = self.claims.get(key)
        if state is None or state.deleting or item.deleting:
            yield f"{key} is still in the ZoneUnit"
            return
        if key not in self.owned and not self._may_have_come(key):
            yield f"{key} is in the ZoneUnit but was never allowed"
        if self.is_open(key.zone) and self.is_granted(key):
            if (item.value, item.generation, item.allowed) != (state.value, state.generation, True):
                yield f"{key} is {item} in the ZoneUnit, expected {state}"
        elif item.value not in self.possible_values(key):
            yield f"{key} is {item} in the ZoneUnit, expected one of {self.possible_values(key)}"
        if self.is_open(key.zone) and not self.is_granted(key) and item.allowed:
            yield f"{key} is not marked as disallowed"
        for other in seen.items:
            if other != key and other.conflicts_with(key):
                yield f"{key} and {other} conflict but are both in the ZoneUnit"

    def possible_values(self, key: Key) -> set[int]:
        return self.claims[key].window | ({self.owned[key]} if key in self.owned else set())

    def _may_have_come(self, key: Key) -> bool:
        allowed = self.been_labelled and key.label in self.granted
        return key.zone in self.opened and (key.namespace == HOMES[key.zone] or allowed)

    def _successors(self) -> list[Key]:
        """Return the expected owners: existing owners first, then the oldest non-conflicting RecordSets.

        A terminating owner does not block its successors.
        """
        return self._joined([key for key in self.owned if not self.claims[key].deleting])

    def _joined(self, owners: list[Key]) -> list[Key]:
        newcomers = sorted(
            (state.created, key.namespace, key.name, key)
            for key, state in self.claims.items()
            if not state.deleting and key not in owners and self.is_open(key.zone) and self.is_granted(key)
        )
        for *_, key in newcomers:
            if not any(key.conflicts_with(other) for other in owners):
                owners = [*owners, key]
        return owners

    def _accepted(self, key: Key, seen: ObservedState) -> Status:
        item = seen.items.get(key)
        if key.zone not in seen.zones:
            return "Unknown", "ZoneNotResolved"
        fresh = item is not None and item.generation == self.claims[key].generation
        provider_status = GOOD if fresh else ("Unknown", "Reconciling")
        if self.zones.get(key.zone):
            return GOOD if fresh else ("False", "ZoneNotAccepted")
        status, reason = self.zone_condition(key.zone)
        if status != "True":
            return (status, reason) if status == "Unknown" else ("False", "ZoneNotAccepted")
        if not self.is_granted(key):
            return "False", "NotAllowedByZone"
        if item is None:
            contenders = [other for other in seen.items if other.conflicts_with(key)]
            return ("False", "RecordSetConflict") if contenders else ("False", "<no conflict: should own the name>")
        return provider_status

    def _programmed(self, key: Key, seen: ObservedState) -> Status | None:
        item = seen.items.get(key)
        if item is None:
            return None
        if self.is_open(key.zone) and self.is_granted(key):
            return SERVED
        return ("Unknown", "Reconciling") if item.generation != self.claims[key].generation else ANY


ANY: Status = ("", "<any reason>")
