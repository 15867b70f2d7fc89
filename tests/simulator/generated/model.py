"""What users have declared, and so what DNS may answer. It follows the documentation, and imports nothing of the product.

Changes take time, so the model does not predict one answer. It knows the answers that are possible now, and the one
that must be given in the end. Every change has a value of its own, which shows where a wrong answer came from.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from ipaddress import ip_address
from itertools import pairwise
from typing import Final

from tests.simulator.generated.reachability import CLOUDS, INTERNET, PRIVATE_NETWORK, PROMISE, find_reachability

type Answer = frozenset[str]
ABSENT: Final[Answer] = frozenset()
DELEGATED: Final[Answer] = frozenset({"delegated"})
"""The answer to a question of type NS, whichever name servers the delegation has."""
REVERSE_PREFIX: Final = "198.18."
"""The addresses that the reverse zone covers."""


@dataclass(frozen=True, slots=True)
class Place:
    """Where a zone is served. Only the hosted provider has server groups."""

    provider: str
    group: str | None = None

    def __str__(self) -> str:
        return f"{self.provider}/{self.group}" if self.group else self.provider


@dataclass
class Switch:
    """A condition for records to be served, such as that their Zone exists.

    Attributes:
        target: The state in the end, or None if the documentation allows both.
        is_changing: Whether some servers may still have another state.
        can_flicker: Whether the documentation allows the other state for a moment, at any time.
    """

    target: bool | None
    is_changing: bool = False
    can_flicker: bool = False

    def turn(self, target: bool | None) -> None:
        self.target = target
        self.is_changing = True

    def settle(self) -> None:
        self.is_changing = self.target is None or self.can_flicker


@dataclass
class Version:
    """A requested answer. Without an acknowledgement, the request can take effect at any time, or never."""

    answer: Answer
    is_acknowledged: bool = False


@dataclass(eq=False)
class History:
    """The versions of a record since all servers last agreed on it, oldest first."""

    versions: list[Version] = field(default_factory=lambda: [Version(ABSENT, is_acknowledged=True)])

    @property
    def latest(self) -> Answer:
        return self.versions[-1].answer

    @property
    def is_certain(self) -> bool:
        """Whether the latest version is known to be the last word."""
        return self.versions[-1].is_acknowledged

    @property
    def has_new_record(self) -> bool:
        """Whether the record has been created since all servers last agreed on it."""
        return any(old.answer == ABSENT and new.answer != ABSENT for old, new in pairwise(self.versions))

    def propose(self, answer: Answer) -> Version:
        self.versions.append(Version(answer))
        return self.versions[-1]

    def declare(self, answer: Answer) -> None:
        self.propose(answer).is_acknowledged = True

    def settle(self) -> None:
        if self.is_certain:
            del self.versions[:-1]


@dataclass(eq=False)
class Record:
    """A name and type that one namespace writes in one way.

    Attributes:
        writer: How it is written: by `manifest`, by `key`, by a source, or not by its author at all.
        is_pinned: It is never removed, so that others can try to take its name.
        is_frozen: Its author has lost the right to change it.
        is_abandoned: The model cannot follow it, so it is neither edited nor checked.
        is_admitted: Off while it is evicted.
        has_pointer: Off while its author wants no PTR record for it.
        follows: The record whose answers it has, as an alias or through a wildcard.
        masked_by: The included record below a wildcard for which dns-api repeats the wildcard's records at this name.
    """

    zone: Zone
    label: str
    author: str
    writer: str
    type: str = "A"
    is_pinned: bool = False
    is_frozen: bool = False
    is_abandoned: bool = False
    history: History = field(default_factory=History)
    is_admitted: Switch = field(default_factory=lambda: Switch(True))
    has_pointer: Switch = field(default_factory=lambda: Switch(True))
    follows: Record | None = None
    masked_by: Record | None = None

    def __str__(self) -> str:
        return f"{self.label} {self.type} in {self.zone}"

    @property
    def is_editable(self) -> bool:
        return not self.is_frozen and not self.is_abandoned and self.is_admitted.target is True

    @property
    def name(self) -> str:
        return f"{self.label}.{self.zone.domain}"


@dataclass(eq=False)
class Move:
    """A move that has not ended. `second` is the place that must answer besides that of the zone, if one must."""

    origin: Place
    destination: Place
    class_name: str
    second: Place | None = None
    is_cancelled: bool = False


@dataclass(eq=False)
class Zone:
    """A zone as its users think of it.

    Attributes:
        name: The name of its Zone object.
        is_open: Whether users edit its records now.
        is_abandoned: Whether a fault has left it in a state that the model cannot describe.
        features: What it uses, for the report on coverage.
        events: What has happened to it.
        refused: Labels and types that someone has asked for without the right to them.
        shows_hidden: Whether it serves the included AAAA records at the names of its own A records.
        has_pointers: Whether the reverse zone selects it.
        is_delegated: Whether it asks for a delegation.
        reachable_from: Its `spec.reachableFrom`.
        server_addresses: The addresses that its class lists for the name server while it is hosted.
        is_let_in: For each view of its parent, off while it is private and that view is public.
        kept_by: The parents that delegated it before they were public by default, or before it was private.
    """

    name: str
    domain: str
    namespace: str
    place: Place
    move: Move | None = None
    is_open: bool = False
    is_abandoned: bool = False
    features: set[str] = field(default_factory=set)
    events: set[str] = field(default_factory=set)
    records: dict[tuple[str, str], Record] = field(default_factory=dict)
    refused: set[tuple[str, str]] = field(default_factory=set)
    exists: Switch = field(default_factory=lambda: Switch(False))
    included: Zone | None = None
    is_including: Switch = field(default_factory=lambda: Switch(False))
    shows_hidden: Switch = field(default_factory=lambda: Switch(None, is_changing=True))
    parent: Zone | None = None
    is_delegated: Switch = field(default_factory=lambda: Switch(False))
    has_pointers: Switch = field(default_factory=lambda: Switch(False))
    reachable_from: str | None = None
    server_addresses: tuple[str, ...] = ()
    is_let_in: dict[Zone, Switch] = field(default_factory=dict)
    kept_by: set[Zone] = field(default_factory=set)

    def __str__(self) -> str:
        return self.name

    @property
    def reachability(self) -> str | None:
        """Who can reach it, by its own declaration or by default."""
        addresses = self.server_addresses if self.place.group is not None else ()
        asks = bool(self.is_delegated.target)
        if self.place.group and not addresses:  # A named server group is not public by default.
            return self.reachable_from
        return find_reachability(self.place.provider, self.reachable_from, addresses, asks_for_delegation=asks)

    @property
    def is_public_by_default(self) -> bool:
        return self.reachability == INTERNET and self.reachable_from is None and self.place.provider not in CLOUDS

    def stays_out_of(self, parent: Zone) -> bool:
        """Return whether this zone is private and the parent is public. Shared name servers answer for both anyway."""
        if self.reachability != PRIVATE_NETWORK:
            return False
        move = parent.move
        if move is not None and not move.is_cancelled and move.destination.provider in CLOUDS:
            return True  # The cloud gets the parent's records from the start of the move.
        shares_servers = self.place.group is not None and self.place == parent.place
        is_kept = parent.is_public_by_default and parent in self.kept_by
        return parent.reachability == INTERNET and not shares_servers and not is_kept

    def is_delegated_in(self, parent: Zone) -> bool:
        return bool(self.is_delegated.target) and not self.stays_out_of(parent)

    @property
    def places(self) -> list[Place]:
        """The places to which resolvers can be sent."""
        second = self.move.second if self.move is not None else None
        return [self.place] if second is None or second == self.place else [self.place, second]

    def may_be_at(self, place: Place) -> bool:
        return place == self.place or (self.move is not None and place in (self.move.origin, self.move.destination))

    def abandon(self) -> None:
        self.is_abandoned = True
        self.is_open = False

    def add(self, record: Record) -> Record:
        self.records[record.label, record.type] = record
        return record


@dataclass(frozen=True, slots=True)
class Layer:
    """One origin of an answer. It has none while one of its switches is off.

    With `pointer`, which is an address and a name, the layer has that name while the history has that address.
    With `may_go_back`, a server can return to an earlier version of the history until the history has settled.
    """

    history: History
    switches: tuple[Switch, ...]
    pointer: tuple[str, str] | None = None
    may_go_back: bool = False

    def possible(self, oldest: int) -> set[Answer]:
        """Return what a server may answer that has already served the version with the index `oldest`."""
        is_unspecified = any(each.target is None for each in self.switches)
        is_off = any(each.target is False and not each.is_changing for each in self.switches)
        if is_off and not is_unspecified:
            return {ABSENT}
        if self._is_switching:
            return {ABSENT, *self._answers()}
        found = set()
        for index, version in enumerate(self.history.versions):
            if index >= oldest or not version.is_acknowledged or self.may_go_back:
                found.add(self._answer_of(version))
        return found

    def advance(self, oldest: int, answer: Answer) -> int:
        """Return the oldest version that a server can have after it has given this answer."""
        versions = self.history.versions
        is_ambiguous = any(self._answer_of(each) == answer for each in versions if not each.is_acknowledged)
        if self._is_switching or is_ambiguous or answer not in self._answers()[oldest:]:
            return oldest
        return self._answers().index(answer, oldest)

    def final(self) -> set[Answer]:
        """Return the answers that are right once all changes have taken effect."""
        targets = [each.target for each in self.switches]
        if None in targets:
            return {ABSENT, *self._answers()}
        if False in targets:
            return {ABSENT}
        if not self.history.is_certain:
            return set(self._answers())
        return {self._answers()[-1]}

    @property
    def _is_switching(self) -> bool:
        return any(each.is_changing for each in self.switches)

    def _answers(self) -> list[Answer]:
        return [self._answer_of(each) for each in self.history.versions]

    def _answer_of(self, version: Version) -> Answer:
        if self.pointer is None:
            return version.answer
        address, name = self.pointer
        return frozenset({f"{name}."}) if address in version.answer else ABSENT


@dataclass(frozen=True, slots=True)
class Probe:
    """A question to the servers of one place. The first layer that has an answer decides.

    Attributes:
        kind: `record`, `included`, `pointer`, `delegation`, `private` for a name that must not be public, or
            `kept out` for a name of a private child at its public parent.
        domain: The zone that answers.
        zones: The zones that the answer depends on.
    """

    kind: str
    place: Place
    domain: str
    name: str
    type: str
    layers: tuple[Layer, ...]
    zones: tuple[Zone, ...]
    record: Record | None = None

    def __str__(self) -> str:
        return f"{self.name} {self.type} at {self.place}"

    def final(self) -> set[Answer]:
        return _first_answers([each.final() for each in self.layers])


def _first_answers(layers: list[set[Answer]]) -> set[Answer]:
    found: set[Answer] = set()
    for answers in layers:
        found |= answers - {ABSENT}
        if ABSENT not in answers:
            return found
    return found | {ABSENT}


class Model:
    """All zones of an installation.

    Attributes:
        public: The name servers that anyone can query.
        reverse: The zone for REVERSE_PREFIX, if there is one.
        origins: The record for which each value was declared.
        refused_values: The values that were requested without the right to them, and by whom.
    """

    def __init__(self, public: Place) -> None:
        self.public = public
        self.zones: list[Zone] = []
        self.reverse: Zone | None = None
        self.origins: dict[str, Record] = {}
        self.refused_values: dict[str, str] = {}
        self._oldest: dict[tuple[object, str, History], int] = {}

    @property
    def records(self) -> list[Record]:
        return [record for zone in self.zones for record in zone.records.values()]

    def views_of(self, zone: Zone) -> list[Zone]:
        return [each for each in self.zones if each.domain == zone.domain]

    def children_of(self, zone: Zone) -> list[Zone]:
        return [each for each in self.zones if each.parent is zone]

    def parents_of(self, zone: Zone) -> list[Zone]:
        return self.views_of(zone.parent) if zone.parent is not None else []

    def expect_reachability(self) -> None:
        """Note which parents keep which children out, after a change of a declaration, a delegation or a place."""
        for child in self.zones:
            for parent in self.parents_of(child):
                is_let_in = _is_let_in(child, parent)
                switch = child.is_let_in.setdefault(parent, Switch(is_let_in))
                if not child.exists.target and not child.exists.is_changing:
                    child.is_let_in[parent] = Switch(is_let_in)  # No server can have an earlier state.
                elif switch.target != is_let_in:
                    switch.turn(is_let_in)

    def settle(self) -> None:
        """Forget all earlier states, because every server has the final one."""
        self._oldest.clear()
        for zone in self.zones:
            for switch in (zone.exists, zone.is_including, zone.shows_hidden, zone.is_delegated, zone.has_pointers):
                switch.settle()
            for switch in zone.is_let_in.values():
                switch.settle()
        for record in self.records:
            record.history.settle()
            record.is_admitted.settle()
            record.has_pointer.settle()

    # Judging answers

    def possible(self, server: object, probe: Probe) -> set[Answer]:
        """Return what a server may answer now. It must not go back to a value that it has replaced."""
        key = str(probe)
        return _first_answers(
            [each.possible(self._oldest.get((server, key, each.history), 0)) for each in probe.layers]
        )

    def observe(self, server: object, probe: Probe, answer: Answer) -> None:
        """Note that a server has given one of the possible answers."""
        for layer in probe.layers:
            key = (server, str(probe), layer.history)
            oldest = self._oldest.get(key, 0)
            if answer in layer.possible(oldest) - {ABSENT}:
                self._oldest[key] = layer.advance(oldest, answer)
                return
            self._oldest[key] = layer.advance(oldest, ABSENT)

    def broken_promise(self, probe: Probe, answer: Answer) -> str:
        """Return the promise that an impossible answer breaks."""
        if answer & self.refused_values.keys():
            return "name_keeps_its_tenant"
        origins = [self.origins[each].zone for each in answer if each in self.origins]
        if answer and _discloses_private_child(probe, origins):
            return PROMISE
        is_from_elsewhere = any(each not in probe.zones for each in origins)
        if is_from_elsewhere or probe.kind == "private":
            return "name_stays_in_its_views"
        return "name_has_old_or_new_value"

    # The questions

    def probes(self) -> Iterator[Probe]:
        abandoned = {each.history for each in self.records if each.is_abandoned}
        for zone in self.zones:
            for probe in (*self._of_names(zone), *self._of_pointers(zone), *self._of_delegations(zone)):
                histories = [each.history for each in probe.layers]
                is_abandoned = any(each.is_abandoned for each in probe.zones) or not abandoned.isdisjoint(histories)
                if not is_abandoned:
                    yield probe

    def _of_names(self, zone: Zone) -> Iterator[Probe]:
        included = zone.included
        keys = {*zone.records, *zone.refused, *(included.records if included else ())}
        for key in sorted(keys):
            label, rdtype = key
            name = f"{label}.{zone.domain}"
            own = zone.records.get(key)
            copied = included.records.get(key) if included else None
            layers = [_layer_of(own)] if own else []
            zones = [zone]
            # Only RecordSets are included, and not what the provider or the ZoneClass adds.
            if copied and copied.writer not in ("foreign", "class"):
                is_hidden = rdtype == "AAAA" and (label, "A") in zone.records
                hiding = [zone.shows_hidden] if is_hidden else []
                layers.append(_layer_of(copied, zone.exists, zone.is_including, *hiding))
                zones.append(copied.zone)
            kind = "record" if len(zones) == 1 else "included"
            has_record_set = own is None or own.writer not in ("foreign", "class")
            for place in zone.places if has_record_set else [zone.place]:
                yield Probe(kind, place, zone.domain, name, rdtype, tuple(layers), tuple(zones), own or copied)
            if included and own and not copied:
                for place in dict.fromkeys((self.public, *included.places)):
                    yield Probe("private", place, zone.domain, name, rdtype, (), (zone, included), own)

    def _of_pointers(self, zone: Zone) -> Iterator[Probe]:
        reverse = self.reverse
        if reverse is None:
            return
        for record in zone.records.values():
            if record.follows or record.label.startswith("*"):
                continue
            switches = (*_layer_of(record).switches, reverse.exists, zone.has_pointers, record.has_pointer)
            for address in sorted({value for each in record.history.versions for value in each.answer}):
                if record.type == "A" and address.startswith(REVERSE_PREFIX):
                    layer = Layer(record.history, switches, (address, record.name))
                    name = ip_address(address).reverse_pointer
                    for place in reverse.places:
                        yield Probe("pointer", place, reverse.domain, name, "PTR", (layer,), (zone, reverse), record)

    def _of_delegations(self, child: Zone) -> Iterator[Probe]:
        for parent in self.parents_of(child):
            switches = (parent.exists, child.exists, child.is_delegated, child.is_let_in[parent])
            layer = Layer(_ALWAYS_DELEGATED, switches)
            for place in parent.places:
                # A name server that has both zones answers from the child, so its delegation cannot be seen.
                # A webhook lists all zones as one, so the child's own NS records would pass for a delegation.
                keeps_zones_apart = place.group is None and place.provider != "webhook"
                if keeps_zones_apart or not child.may_be_at(place):
                    yield Probe("delegation", place, parent.domain, child.domain, "NS", (layer,), (child, parent))
                    if child.stays_out_of(parent):
                        yield from _of_private_child(child, parent, place, switches)


def _is_let_in(child: Zone, parent: Zone) -> bool | None:
    """Return whether a parent may delegate a child, or None if that depends on whether its NS records were in time.

    A parent that is public only by default keeps the delegation that it has.
    """
    child.kept_by.discard(parent)
    if not child.stays_out_of(parent):
        return True
    before = child.is_let_in.get(parent)
    switches = (parent.exists, child.exists, child.is_delegated, before or Switch(False))
    if not parent.is_public_by_default or any(each.target is False and not each.is_changing for each in switches):
        return False
    child.kept_by.add(parent)
    if child.stays_out_of(parent):  # The parent is moving to a cloud.
        return False
    return None if any(each.is_changing for each in switches) else True


def _of_private_child(child: Zone, parent: Zone, place: Place, delegation: tuple[Switch, ...]) -> Iterator[Probe]:
    """Ask a public parent for the names of a private child. It may have glue only while a delegation is being removed."""
    for record in child.records.values():
        layers = (Layer(record.history, delegation),) if record.writer == "class" else ()
        yield Probe("kept out", place, parent.domain, record.name, record.type, layers, (child, parent), record)


def _discloses_private_child(probe: Probe, origins: list[Zone]) -> bool:
    """Return whether an answer, whose values were declared for `origins`, shows a private child in its public parent."""
    if probe.kind in ("delegation", "kept out"):
        child, parent = probe.zones
        return child.stays_out_of(parent)
    zone = probe.zones[0]
    return any(each.parent is zone and each.stays_out_of(zone) for each in origins)


_ALWAYS_DELEGATED: Final = History([Version(DELEGATED, is_acknowledged=True)])


def _layer_of(record: Record, *more: Switch) -> Layer:
    history = (record.follows or record).history
    if record.writer == "foreign":  # It is there whether or not a Zone manages the rest.
        return Layer(history, (record.is_admitted,))
    # A new repetition of a wildcard is a RecordSet of its own. If the wildcard is edited while that RecordSet is being
    # created, the name first gets the new value from the wildcard, and then the old value from the repetition.
    is_being_repeated = record.masked_by is not None and record.masked_by.history.has_new_record
    return Layer(history, (record.zone.exists, record.is_admitted, *more), may_go_back=is_being_repeated)
