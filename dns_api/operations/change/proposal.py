"""The description of a change that an operation, such as a rollback, wants to make.

Building a proposal writes nothing and runs no checks. The `review` module checks the proposal, and then applies it.
"""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import Servers
from dns_api.operations.change.diff import Section
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.objects import StoredZone
from lib.kube.client import Client
from lib.kube.objects import Manifest

type Wait = Callable[[float], Awaitable[None]]
"""A function that waits until a write is in effect.

It takes a timeout in seconds, and raises CommandError on failure.
"""


class Fate(Enum):
    """What a proposed change does to the Zone object itself, as opposed to the zone's records."""

    KEPT = auto()
    CREATED = auto()
    DELETED = auto()
    RELEASED = auto()
    """The Zone object is deleted, but a server that dns-api no longer manages keeps serving the zone's records."""


@dataclass(frozen=True, slots=True)
class Effect:
    """What one step of a proposal does to one zone. The review's checks get only effects, and not the steps.

    Attributes:
        server_group: The server group that will serve a new Zone. A new Zone has no status to read the group from.
        zone_class: The ZoneClass that the Zone will have, if the Zone is new or a manifest writes either object.
        is_chosen: Whether the user has entered the records for this Zone. An import picks a Zone by its domain.
        expected_domains: The zones that the same command imports too, and that may not exist yet.
        versions: The Zone before and after the step, if the step edits an existing Zone.
        class_versions: The Zone's ZoneClass before and after the step, if a manifest writes it. A new one has no before.
        restated: The names at which the source of an import has records that the zone has already.
        superseded: Deletions in another zone whose records this one takes over. They change no answer, so no check
            sees them, but the copies in that zone's views go too.
        is_from_directory: Whether `dns-api sync` makes the changes, so that its directory has them already.
    """

    zone: StoredZone
    changes: Sequence[Change] = ()
    fate: Fate = Fate.KEPT
    server_group: str = ""
    zone_class: ZoneClass | None = None
    is_chosen: bool = True
    expected_domains: frozenset[str] = frozenset()
    versions: tuple[StoredZone, StoredZone] | None = None
    class_versions: tuple[ZoneClass | None, ZoneClass] | None = None
    restated: frozenset[str] = frozenset()
    superseded: Sequence[Change] = ()
    is_from_directory: bool = False

    @property
    def servers(self) -> Servers:
        """The name servers that the Zone will have, if the Zone is new or `zone_class` is set."""
        return Servers.of_zone(self.zone, self.server_group, self.zone_class)


@dataclass(frozen=True, slots=True)
class WriteContext:
    """The client and settings with which a step makes its writes.

    Some steps must wait for one write to take effect before they make the next write. `timeout_s` limits each such
    wait.
    """

    client: Client
    timeout_s: float
    on_progress: ProgressCallback = ignore_progress


class Step(ABC):
    """One unit of a proposal: a group of writes, such as the RecordSets of an import or a patch of a Zone.

    The review validates each step without changing anything. Only `review.apply` makes the step's writes.
    """

    @property
    def is_empty(self) -> bool:
        """Whether the step has nothing to do, because the objects are already in the requested state."""
        return False

    @property
    def follows_later(self) -> bool:
        """Whether DNS follows the step's writes at a time that `write` cannot wait for. The result is then pending."""
        return False

    @property
    def takes_days(self) -> bool:
        """Whether the change goes on long after the Zone is live again, as a key rollover does."""
        return False

    @property
    def is_undoable(self) -> bool:
        """Whether the history of a zone can take back what the step does to that zone."""
        return False

    @property
    def shortfall(self) -> CommandError | None:
        """The error to report after the writes, if the step is known to do only a part of its job."""
        return None

    @abstractmethod
    def deeds(self) -> Sequence[Deed]:
        """Return what the step changes, for the result. Return nothing if it changes nothing, or only prepares."""

    @abstractmethod
    def effects(self) -> Sequence[Effect]:
        """Return what the step does to each zone."""

    def sections(self) -> Sequence[Section]:
        """Return the old and new values that the plan shows to the user for this step."""
        return ()

    def manifests(self) -> Sequence[Manifest]:
        """Return the objects that the step would create or update, for a user who commits manifests to Git instead."""
        return ()

    async def preview_objects(self, client: Client) -> Sequence[Manifest]:
        """Return at least the Zones and ZoneClasses that the step writes, as they would be stored. Raises KubeError."""
        return () if self.is_empty else self.manifests()

    @abstractmethod
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        """Let the API server validate and authorize the step's writes in a dry run.

        Return the RecordSet changes for which the review can predict the manager's response, in the form that the API
        server would store. Without `is_thorough`, a step with many similar writes may validate only a sample.

        Raises CommandError or KubeError.
        """

    def assume_valid(self) -> Sequence[Change]:
        """Return what `validate` would, without asking the API server."""
        return ()

    @abstractmethod
    async def write(self, context: WriteContext) -> Wait | None:
        """Make the step's writes. Return a function that waits for their effect, or None if there is no need to wait.

        Raises CommandError or KubeError.
        """


@dataclass(frozen=True, slots=True)
class Proposal:
    """The steps of one operation, in the order of their writes.

    Attributes:
        title: A heading for a change to many records. A plan with a title also shows totals.
        notes: Sentences that explain the change.
        warnings: Warnings that only this operation can give. A general rule about records or zones belongs in
            `checks.py` instead.
        skipped: An error for each part of the user's request that the proposal leaves out.
        is_linted: Whether the operation has already reported likely mistakes in the records, so that the review need
            not repeat them.
        scope: If set, the user's confirmation applies to this text instead of the differences shown. An eviction uses
            this, so that a tenant cannot invalidate the confirmation by editing records.
        changing_notes: Those of `notes` that change by themselves, such as an age. A confirmation does not cover them.
        delay_s: How long the change is known to need before it takes effect, because records must first expire from
            resolvers' caches.
        is_entered: Whether the user has typed the records, and so expects DNS to answer with them.
        action: The ID of the action, if the operation chooses it so that several runs form one entry of the history.
        retry_command: The command that finishes the change after a failure, if the user's own might mean another one.
    """

    steps: Sequence[Step] = ()
    title: str = ""
    notes: Sequence[str] = ()
    warnings: Sequence[str] = ()
    skipped: Sequence[CommandError] = ()
    is_linted: bool = False
    scope: str = ""
    changing_notes: Sequence[str] = ()
    delay_s: int = 0
    is_entered: bool = False
    action: str = ""
    retry_command: str = ""

    @property
    def effects(self) -> list[Effect]:
        return [effect for step in self.steps for effect in step.effects()]

    @property
    def changes(self) -> list[Change]:
        return [change for effect in self.effects for change in effect.changes]

    @property
    def removed_values(self) -> int:
        """The number of record values that the proposal removes, by editing or deleting record sets.

        The values of a RELEASED zone do not count, because that zone is still served afterwards.
        """
        effects = [effect for effect in self.effects if effect.fate is not Fate.RELEASED]
        return sum(change.removed_values for effect in effects for change in effect.changes)

    @property
    def manifests(self) -> list[Manifest]:
        return [manifest for step in self.steps for manifest in step.manifests()]

    def steps_of[S: Step](self, kind: type[S]) -> list[S]:
        return [step for step in self.steps if isinstance(step, kind)]


def join_proposals(proposals: Sequence[Proposal]) -> Proposal:
    """Combine several proposals into one, so that the user confirms them together.

    Only the steps, notes, warnings and skipped parts are kept. Other fields, such as titles, are dropped.
    """
    return Proposal(
        [step for each in proposals for step in each.steps],
        notes=[note for each in proposals for note in each.notes],
        warnings=[warning for each in proposals for warning in each.warnings],
        skipped=[item for each in proposals for item in each.skipped],
    )
