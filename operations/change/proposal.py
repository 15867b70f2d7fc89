"""What an operation asks for. A proposal has written nothing, and has passed no check yet."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import TypeVar

from controllers.api.zone_class import ZoneClass
from kube.client import Client
from kube.objects import Manifest
from operations.change.diff import Section
from operations.change.records import Change
from operations.output.errors import CommandError
from operations.output.progress import ProgressCallback, ignore_progress
from operations.read.objects import StoredZone

_S = TypeVar("_S", bound="Step")
Wait = Callable[[float], Awaitable[None]]
"""Waits at most that many seconds until a write is in effect. Raises CommandError if it is not."""


class Fate(Enum):
    """What happens to a Zone object."""

    KEPT = auto()
    CREATED = auto()
    DELETED = auto()
    RELEASED = auto()
    """It is deleted, but another server keeps answering with its records."""


@dataclass(frozen=True, slots=True)
class Effect:
    """What a step does to one zone. The checks see nothing else of a step.

    Attributes:
        server_group: The group that will serve a new Zone, which has no status to tell that yet.
        zone_class: The Zone's class afterwards, if a manifest writes the Zone or the class.
    """

    zone: StoredZone
    changes: Sequence[Change] = ()
    fate: Fate = Fate.KEPT
    server_group: str = ""
    zone_class: ZoneClass | None = None


@dataclass(frozen=True, slots=True)
class WriteContext:
    """The client for a step's writes. `timeout_s` limits each wait that a later write depends on."""

    client: Client
    timeout_s: float
    on_progress: ProgressCallback = ignore_progress


class Step(ABC):
    """Writes that belong together. `review` validates a step, and only `apply` writes it."""

    @property
    def is_empty(self) -> bool:
        """Whether everything already is as the user wants it."""
        return False

    @abstractmethod
    def effects(self) -> Sequence[Effect]:
        """Return what the step does to each zone."""

    def sections(self) -> Sequence[Section]:
        """Return the differences to show."""
        return ()

    def manifests(self) -> Sequence[Manifest]:
        """Return the objects that the step creates or updates, for a user who commits them instead."""
        return ()

    @abstractmethod
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        """Let the API server validate and authorize the writes without making them. Raises CommandError or KubeError.

        Returns the changes whose acceptance can be predicted, as the API server would store them.
        Unless `is_thorough`, a sample of similar writes is enough.
        """

    @abstractmethod
    async def write(self, context: WriteContext) -> Wait | None:
        """Make the writes, and return how to await their effect. Raises CommandError or KubeError."""


@dataclass(frozen=True, slots=True)
class Proposal:
    """The steps of one operation, in the order of their writes.

    Attributes:
        title: A heading for a change to many records, which also gets totals.
        notes: Sentences that explain the change.
        warnings: What only this operation can know. A rule about records or zones belongs in `checks.py`.
        skipped: What the user asked for but will not get, and why.
        is_linted: The operation has itself reported the mistakes that admission warns about.
        scope: What the user confirms, if that is not the plan as shown.
        delay_s: How long the effect is known to take, because resolvers must forget something first.
    """

    steps: Sequence[Step] = ()
    title: str = ""
    notes: Sequence[str] = ()
    warnings: Sequence[str] = ()
    skipped: Sequence[CommandError] = ()
    is_linted: bool = False
    scope: str = ""
    delay_s: int = 0

    @property
    def effects(self) -> list[Effect]:
        return [effect for step in self.steps for effect in step.effects()]

    @property
    def changes(self) -> list[Change]:
        return [change for effect in self.effects for change in effect.changes]

    @property
    def removed_values(self) -> int:
        """The number of values that changed and deleted record sets lose. A released zone keeps its values."""
        effects = [effect for effect in self.effects if effect.fate is not Fate.RELEASED]
        return sum(change.removed_values for effect in effects for change in effect.changes)

    @property
    def manifests(self) -> list[Manifest]:
        return [manifest for step in self.steps for manifest in step.manifests()]

    def steps_of(self, kind: type[_S]) -> list[_S]:
        return [step for step in self.steps if isinstance(step, kind)]


def join_proposals(proposals: Sequence[Proposal]) -> Proposal:
    """Combine the steps and remarks of untitled proposals, to be confirmed together."""
    return Proposal(
        [step for each in proposals for step in each.steps],
        notes=[note for each in proposals for note in each.notes],
        warnings=[warning for each in proposals for warning in each.warnings],
        skipped=[item for each in proposals for item in each.skipped],
    )
