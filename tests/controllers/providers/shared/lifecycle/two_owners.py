"""An exhaustive search of what two owners can do to one name.

Each owner runs the real `RecordSetSyncer`, with its planner, ownership tracker and policy. It is interrupted before
every access to the zone or to its status, and there the other owner can act, a user can change a RecordSet, or the
process can crash. A snapshot is read or replaced in one step; `tests/ownership` shows that `Publisher` achieves that.

One assumption is about time: a sync that has read the entries ends before another owner, which has added an entry since, lists
the zone again. The wait between those two is `Intervals.change_poll_s`.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cache
from types import SimpleNamespace
from typing import Any, Final, NamedTuple, cast
from unittest.mock import AsyncMock, patch

from controllers.api.condition import ConditionResult, Reason
from controllers.providers.rfc2136.codec import Rfc2136Codec
from controllers.providers.shared.lifecycle.abilities import (
    BackendAbilities,
)
from controllers.providers.shared.lifecycle.backoff import ChangeBackoff
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, Rejection
from controllers.providers.shared.lifecycle.model import Adoption, Change, Item, Listing, Receipt, RemoteZone
from controllers.providers.shared.lifecycle.ownership import snapshot
from controllers.providers.shared.lifecycle.ownership.snapshot import Entries, SnapshotMemory
from controllers.providers.shared.lifecycle.ownership.tracker import Tracking
from controllers.providers.shared.lifecycle.peers import (
    desired_members_of,
)
from controllers.providers.shared.lifecycle.protocol import Backend
from controllers.providers.shared.lifecycle.record_set import RecordSetSyncer
from controllers.providers.shared.lifecycle.registry_import import NO_IMPORT
from controllers.providers.shared.lifecycle.rrset import RRset, applied_receipt, merge_edits
from controllers.providers.shared.lifecycle.state import NO_RECORDS, RecordSetState, ZoneState
from controllers.providers.shared.lifecycle.store import Result, Results
from ownership import state
from ownership.entry import Entry
from ownership.naming import Layout, OwnerID
from ownership.view import RecordKey
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN, a
from tests.controllers.providers.shared.lifecycle.harness import Cluster
from tests.controllers.providers.shared.planning import ZONE
from tests.ownership.fake_zone import FakeBackend, run

OWNERS: Final = (OwnerID("blue"), OwnerID("green"))
DELETE: Final = "-"
"""A wish is this, or the last digits of some addresses. A `t` stands for another TTL, and an `a` for an adoption."""
_PROVIDER: Final = replace(Cluster().provider, codec=Rfc2136Codec())
_STALE: Final = ChangeRejectedError(Rejection.STALE, Reason.PROVIDER_CONFLICT, "The records have changed.")


@cache
def _item(wish: str, deleting: bool = False) -> Item:
    addresses = [f"192.0.2.{digit}" for digit in wish if digit.isdigit()]
    source = a("www", *addresses, deleting=deleting, ttl=300 if "t" in wish else 60).source
    adoption = Adoption(may_update=True) if "a" in wish else None
    return replace(_PROVIDER.codec.convert(source, DOMAIN), adoption=adoption)


class Memory(NamedTuple):
    """What a process keeps of `SnapshotMemory`. The clock stands still, so `due` is either None or in the future."""

    pending: tuple[tuple[RecordKey, Entries], ...] = ()
    due: float | None = None
    unproven: Entries = frozenset()
    absent: frozenset[RecordKey] = frozenset()


class Zone(NamedTuple):
    records: RRset | None = None
    entries: frozenset[Entry] = frozenset()


class Inputs(NamedTuple):
    """All that a sync starts from."""

    owner: OwnerID
    wish: str
    deleting: bool
    state: RecordSetState
    was_programmed: bool
    memory: Memory


class Request(NamedTuple):
    """The next access of a sync. `finish` is its last. It saves the result like `save`, and has the memory."""

    action: str
    argument: Any = None
    memory: Memory = Memory()


class _Interrupt(BaseException):
    pass


class _Replay(Backend):
    """The environment of a sync. It repeats the replies that the sync has had so far, and then interrupts the sync."""

    abilities = BackendAbilities(ownership=lambda zone: FakeBackend())
    account_id = "account"

    def __init__(self, replies: Iterable[object]) -> None:
        self._replies = deque(replies)
        self.listed = frozenset[Entry]()

    def ask(self, action: str, argument: object = None) -> Any:
        if not self._replies:
            raise _Interrupt(Request(action, argument))
        return self._replies.popleft()

    async def get_zone(self, zone_id: str) -> RemoteZone:
        return ZONE

    async def list_records(self, zone: RemoteZone, expected_ids: Sequence[tuple[str, ...]]) -> Listing:
        records, self.listed = self.ask("list")
        return Listing([records] if records else [])

    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        if not self.ask("apply", *merge_edits(changes)):
            raise _STALE
        return applied_receipt(changes)

    async def read_listed(self, *_: object) -> state.ZoneState:
        return _zone_state(self.listed)

    async def read_again(self, *_: object, **__: object) -> state.ZoneState:
        return _zone_state(self.ask("read"))

    async def update(self, added: Iterable[Entry], removed: Iterable[Entry], _: object, **__: object) -> object:
        self.ask("publish", (frozenset(added), frozenset(removed)))
        return SimpleNamespace(state=_zone_state(self.ask("read")))

    async def save_results(self, results: Results) -> None:
        self.ask("save", *results.values())


@cache
def _zone_state(entries: frozenset[Entry]) -> state.ZoneState:
    snapshots: dict[tuple[OwnerID, Layout], Any] = {}
    for owner in OWNERS:
        own = SimpleNamespace(owner=owner, entries=[each for each in entries if each.owner == owner])
        snapshots[owner, Layout.STANDARD] = SimpleNamespace(snapshot=own, chain=SimpleNamespace(predecessors=()))
    return state.ZoneState(DOMAIN, snapshots, (), ())


@contextmanager
def _replacing_snapshots(replay: _Replay) -> Iterator[None]:
    with (
        patch.object(snapshot, "assemble_state", replay.read_listed),
        patch.object(snapshot, "refresh_state", replay.read_again),
        patch.object(snapshot, "find_excess", AsyncMock(return_value=())),
        patch.object(snapshot, "Publisher", lambda *_: replay),
    ):
        yield


def next_request(inputs: Inputs, replies: tuple[object, ...]) -> Request:
    """Run a sync from its start. A coroutine cannot be copied, but it is determined by its inputs and replies."""
    items = [_item(inputs.wish, inputs.deleting)] if inputs.wish else []
    replay, kept = _Replay(replies), inputs.memory
    memory = SnapshotMemory(
        ZONE.id,
        inputs.owner,
        pending=dict(kept.pending),
        due=kept.due,
        unproven={*kept.unproven},
        absent={*kept.absent},
    )
    tracking = Tracking(memory, items, now=lambda: 0.0)
    store = SimpleNamespace(
        zone=ZoneState(),
        items=items,
        record_sets={item.key: inputs.state for item in items},
        ownership=None,
        registry_import=NO_IMPORT,
        ttl_adjustments={},
        proxy_decisions={},
        observe_ttls=lambda _: None,
        observe_adoptions=lambda _: None,
        was_programmed=lambda _: inputs.was_programmed,
        last_condition=lambda _: None,
        is_propagating=lambda _: False,
    )
    events = SimpleNamespace(on_record_set=lambda *_: None)
    backoff = ChangeBackoff(_PROVIDER, lambda: 0.0)
    syncer = RecordSetSyncer(
        _PROVIDER,
        replay,
        ZONE,
        cast(Any, SimpleNamespace(domain_name=DOMAIN, ref=SimpleNamespace(namespace="platform"), taken_over={})),
        tracking,
        cast(Any, store),
        backoff,
        cast(Any, events),
        replay.save_results,
    )
    try:
        with _replacing_snapshots(replay):
            results = run(syncer.sync(items, None)).results
    except _Interrupt as interrupt:
        return cast(Request, interrupt.args[0])
    kept = Memory(tuple(memory.pending.items()), memory.due, frozenset(memory.unproven), frozenset(memory.absent))
    return Request("finish", next(iter(results.values()), None), kept)


@dataclass(eq=False, slots=True)
class Progress:
    """A sync up to its next access. Equal ones are one object, so that they hash cheaply and run only once."""

    inputs: Inputs
    replies: tuple[object, ...]
    request: Request
    _next: dict[object, Progress] = field(default_factory=dict)

    def after(self, reply: object) -> Progress:
        if reply not in self._next:
            replies = (*self.replies, reply)
            self._next[reply] = Progress(self.inputs, replies, next_request(self.inputs, replies))
        return self._next[reply]


class Owner(NamedTuple):
    """One cluster.

    Attributes:
        script: What its user has yet to do.
        wish: What its RecordSet declares, or "" if it has none.
        relies: The RecordSet has been Programmed, and has not been deleted or lost a conflict since.
        waits: It has added an entry during the other owner's present sync.
        protected: When it was last reported as Programmed, its entries had its values.
        raced: It published an entry that the other owner also had, while that one was creating, changing or deleting the record.
        forgot_deletion: It was restarted between a deletion and the revision that follows it.
    """

    script: tuple[str, ...]
    wish: str = ""
    deleting: bool = False
    state: RecordSetState = NO_RECORDS
    programmed: bool = False
    relies: bool = False
    sync: Progress | None = None
    memory: Memory = Memory()
    waits: bool = False
    protected: bool = False
    raced: bool = False
    forgot_deletion: bool = False

    @property
    def wanted(self) -> RRset | None:
        return _item(self.wish).desired if self.wish and not self.deleting else None


class World(NamedTuple):
    zone: Zone
    owners: tuple[Owner, ...]

    def with_owner(self, index: int, **changes: Any) -> World:
        owners = list(self.owners)
        owners[index] = owners[index]._replace(**changes)
        return World(self.zone, tuple(owners))


def _end_sync(world: World, index: int, memory: Memory) -> World:
    return world.with_owner(index, sync=None, memory=memory).with_owner(1 - index, waits=False)


def _has_raced(world: World) -> bool:
    return any(each.raced for each in world.owners)


def _crash(world: World, index: int) -> World:
    return world.with_owner(index, memory=Memory(), forgot_deletion=not world.owners[index].wish)


class Search:
    """All worlds that two scripts can lead to, with any number of crashes. `run` raises AssertionError with a trace.

    `is_conditional` means that the service rejects a change if the records are no longer as they were listed.
    """

    def __init__(self, *scripts: str, is_conditional: bool) -> None:
        self._is_conditional = is_conditional
        self._start = World(Zone(), tuple(Owner(tuple(each.split())) for each in scripts))
        self._origins: dict[World, tuple[World, str] | None] = {self._start: None}
        self._syncs: dict[Inputs, Progress] = {}
        self._settled: set[World] = set()

    def run(self) -> int:
        """Check every world, and return their number."""
        queue = deque([self._start])
        while queue:
            world = queue.popleft()
            for step, successor in self._successors(world):
                if successor not in self._origins:
                    self._origins[successor] = world, step
                    queue.append(successor)
                    self._check_no_gap(successor)
            # Any other world reaches one of these when its syncs end or crash.
            if all(each.sync is None for each in world.owners):
                self._check_convergence(world)
        return len(self._origins)

    # Steps

    def _successors(self, world: World) -> Iterator[tuple[str, World]]:
        """Yield the steps that can follow. Those that the other owner cannot observe need no turn of their own."""
        for index, owner in enumerate(world.owners):
            name = OWNERS[index]
            # A sync reads the RecordSet once, so a change during a sync equals one after it.
            if owner.script and not owner.deleting and owner.sync is None:
                yield f"{name} declares {owner.script[0]}", self._declare(world, index)
            if owner.sync is None and owner.memory != Memory():
                yield f"{name} restarts", _crash(world, index)
            if owner.sync is None and owner.memory.due is not None:
                yield f"{name}'s revision is due", world.with_owner(index, memory=owner.memory._replace(due=None))
            if owner.sync is None and (owner.waits or self._is_idle(world, index)):
                continue
            step = f"{name}: {owner.sync.request.action if owner.sync else 'list'}"
            after = self._advance(world, index)
            while (sync := after.owners[index].sync) is not None:
                yield f"{step}, crash", _crash(_end_sync(after, index, Memory()), index)
                if sync.request.action not in ("save", "finish"):
                    break
                step, after = f"{step}, {sync.request.action}", self._advance(after, index)
            yield step, after

    def _is_idle(self, world: World, index: int) -> bool:
        owner = world.owners[index]
        return (
            not owner.wish
            and not owner.memory.pending
            and all(each.owner != OWNERS[index] for each in world.zone.entries)
        )

    def _declare(self, world: World, index: int) -> World:
        wish, *rest = world.owners[index].script
        if wish == DELETE:
            return world.with_owner(index, script=tuple(rest), deleting=True, programmed=False, relies=False)
        return world.with_owner(index, script=tuple(rest), wish=wish, programmed=False)

    def _advance(self, world: World, index: int) -> World:
        owner, zone = world.owners[index], world.zone
        sync = owner.sync or self._begin(
            Inputs(OWNERS[index], owner.wish, owner.deleting, owner.state, owner.programmed, owner.memory)
        )
        action, argument, memory = sync.request
        reply: object = None
        if action == "list":
            reply = zone
        elif action == "read":
            reply = zone.entries
        elif action == "publish":
            added, removed = argument
            theirs = {each.member for each in zone.entries if each.owner != OWNERS[index]}
            other = world.owners[1 - index]
            is_joining = not owner.state.ids and any(each.member in theirs for each in added)
            if is_joining and not (other.programmed and other.protected):
                world = world.with_owner(index, raced=True)
            zone = zone._replace(entries=zone.entries - removed | added)
            if added and world.owners[1 - index].sync is not None:
                world = world.with_owner(index, waits=True)
        elif action == "apply":
            # Every service refuses to create what exists.
            is_checked = self._is_conditional or argument.old is None
            reply = not is_checked or zone.records == argument.old
            zone = zone._replace(records=argument.new) if reply else zone
        elif argument is not None:
            world = self._save(world, index, argument)
        world = World(zone, world.owners)
        return (
            _end_sync(world, index, memory) if action == "finish" else world.with_owner(index, sync=sync.after(reply))
        )

    def _begin(self, inputs: Inputs) -> Progress:
        if inputs not in self._syncs:
            self._syncs[inputs] = Progress(inputs, (), next_request(inputs, ()))
        return self._syncs[inputs]

    def _save(self, world: World, index: int, result: Result) -> World:
        owner = world.owners[index]
        if result.deleted:
            return world.with_owner(index, wish="", deleting=False, state=NO_RECORDS)
        programmed = result.condition.accepted
        listed = {each.member for each in world.zone.entries if each.owner == OWNERS[index]}
        protected = programmed and listed >= set(desired_members_of(_PROVIDER.codec, _item(owner.wish)))
        relies = owner.relies or programmed
        return world.with_owner(index, state=result.state, programmed=programmed, protected=protected, relies=relies)

    # Promises

    def _check_no_gap(self, world: World) -> None:
        records = world.zone.records
        for index, owner in enumerate(world.owners):
            if owner.programmed and owner.protected:
                assert owner.wanted is not None
                is_served = records is not None and set(owner.wanted.values) <= set(records.values)
                self._require(is_served, world, f"{OWNERS[index]} is Programmed, but its values are gone")
            if owner.relies and self._is_compatible and not (_has_raced(world) and self._has_edits):
                self._require(records is not None, world, f"{OWNERS[index]} has lost the name")
        if records is not None and not _has_raced(world):
            is_in_status = any(each.state.may_own_records for each in world.owners)
            self._require(is_in_status or bool(world.zone.entries), world, "the records have no owner")

    @property
    def _has_edits(self) -> bool:
        return any(len(set(owner.script) - {DELETE}) > 1 for owner in self._start.owners)

    @property
    def _is_compatible(self) -> bool:
        """Whether the owners ask for the same records in the same order, so that neither can lose a conflict."""
        first, second = sorted(
            ([each.replace("a", "") for each in owner.script if each != DELETE] for owner in self._start.owners),
            key=len,
        )
        return len({*first, *second}) == 1 or first == second[:1]

    def _check_convergence(self, origin: World) -> None:
        """Let the owners take turns without faults, and check where they come to rest."""
        world, seen, conditions = origin, set[World](), dict[int, ConditionResult]()
        while world not in seen:
            if world in self._settled:
                return
            seen.add(world)
            before, writes = world, 0
            for index in range(len(OWNERS)):
                world = world.with_owner(index, memory=world.owners[index].memory._replace(due=None))
                while not self._is_idle(world, index) or world.owners[index].sync is not None:
                    sync = world.owners[index].sync
                    writes += sync is not None and sync.request.action in ("publish", "apply")
                    world = self._advance(world, index)
                    if sync is not None and sync.request.action == "finish":
                        conditions[index] = sync.request.argument and sync.request.argument.condition
                        break
        self._require(world == before and not writes, origin, "the owners never stop writing")
        self._check_rest(world, conditions, lambda holds, problem: self._require(holds, origin, f"{problem}: {world}"))
        self._settled |= seen

    def _check_rest(
        self, world: World, conditions: dict[int, ConditionResult], require: Callable[[bool, str], None]
    ) -> None:
        require(not any(each.deleting for each in world.owners), "a deletion never ends")
        # If the winner of a race deletes its record before the loser has removed its entry, the record is left behind.
        if _has_raced(world) and world.zone.records and not any(each.state.ids for each in world.owners):
            return
        # If another owner adopts the name just then, the stale entry makes its record an orphan, which the Zone lists.
        if any(each.forgot_deletion and not self._is_idle(world, index) for index, each in enumerate(world.owners)):
            require(world.zone.records is not None, "an entry is left behind without a record")
            return
        wanted = {each.wanted for each in world.owners} - {None}
        require((world.zone.records is not None) == bool(wanted), "the name exists if and only if it is wanted")
        for index, owner in enumerate(world.owners):
            if not owner.wish:
                require(all(each.owner != OWNERS[index] for each in world.zone.entries), "an entry is left behind")
            elif len(wanted) == 1 and (owner.state.ids or "a" in owner.wish):
                require(owner.programmed and world.zone.records in wanted, "the owners agree, but are not served")
            elif not owner.programmed:
                require(repr(OWNERS[1 - index]) in conditions[index].message, "a conflict does not name the other")

    def _require(self, holds: bool, world: World, problem: str) -> None:
        if holds:
            return
        steps = []
        while (origin := self._origins[world]) is not None:
            world, step = origin
            steps.append(step)
        raise AssertionError(f"{problem}, after: {'; '.join(reversed(steps))}")
