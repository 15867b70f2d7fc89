"""The one result of a command or click that writes.

The command's text, its JSON, its exit code and the console's message are all made from a `Result`, so they cannot
disagree. `outcome.py` makes the Result of a plan. An operation without a plan, such as revoking a token, uses `done`.

This module imports no API types, because `dns-api apply` must start quickly.
"""

from collections.abc import Container, Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from dns_api.operations.output.errors import CommandError, NotInEffectError, RefusedError
from lib.base.text import format_list, pluralize
from lib.kube.errors import ConfigError, KubeError, ResourceNotServed, RetryableError, Unauthorized
from lib.kube.journal import Journal, Method, Target

if TYPE_CHECKING:
    from dns_api.operations.change.diff import Row
    from dns_api.operations.change.record_edit import RecordEdit
    from dns_api.operations.read.objects import StoredZone

EXIT_ERROR: Final = 1
EXIT_INCOMPLETE: Final = 3
_MAX_LISTED: Final = 5


class Status(StrEnum):
    """How far a change has come. The members are in the order in which `join_results` prefers them."""

    FAILED = "failed"
    """The server could not be used, so it is unknown whether the change would be accepted."""
    REJECTED = "rejected"
    PENDING = "pending"
    """The change is saved, but nothing has shown that DNS answers accordingly."""
    PLANNED = "planned"
    LIVE = "live"
    UNCHANGED = "unchanged"

    @classmethod
    def after(cls, error: Exception) -> Status:
        """Return the status of a change that has ended with an error."""
        if isinstance(error, ConfigError | ResourceNotServed | RetryableError | Unauthorized):
            return cls.FAILED
        is_delay = isinstance(error, NotInEffectError) and not isinstance(error, RefusedError)
        return cls.PENDING if is_delay else cls.REJECTED


class Verb(StrEnum):
    ARCHIVE = "archive"
    CONFIRM = "confirm"
    CONVERT = "convert"
    CREATE = "create"
    DELETE = "delete"
    DISABLE = "disable"
    DISMISS = "dismiss"
    EVICT = "evict"
    GENERATE = "generate"
    IMPORT = "import"
    LIFT = "lift"
    MOVE = "move"
    RELEASE = "release"
    REMOVE = "remove"
    RENAME = "rename"
    REQUEST = "request"
    RESTORE = "restore"
    REVOKE = "revoke"
    SAVE = "save"
    TAKE_OVER = "take over"
    TRANSFER = "transfer"

    @property
    def past(self) -> str:
        irregular = {Verb.TAKE_OVER: "took over", Verb.TRANSFER: "transferred"}
        return irregular.get(self, f"{self.removesuffix('e')}ed")


_VERBS: Final = {Method.CREATE: Verb.CREATE, Method.UPDATE: Verb.SAVE, Method.DELETE: Verb.DELETE}


@dataclass(frozen=True, slots=True)
class Deed:
    """One thing that an operation does, such as to delete `zone example.com`. The result's status decides the tense."""

    verb: Verb
    subject: str

    def format(self, status: Status) -> str:
        if status is Status.PLANNED:
            return f"would {self.verb} {self.subject}"
        if status is Status.PENDING and self.verb is Verb.DELETE:
            return f"deleting {self.subject}"
        return f"{self.verb.past} {self.subject}"


@dataclass(frozen=True, slots=True)
class Result:
    """What has changed, what was left undone, and how far the change has come.

    Attributes:
        deeds: Everything that was saved, or that a dry run would save. `records` and `settings` have the details.
        leftovers: An error for each part of the request that was not done, or that DNS does not serve.
        error: Why the change was rejected, has failed, or has not taken effect in the time that the user gave it.
        title: The name of an operation that changes many records, such as a rollback.
        notes: What the user should know or do next. A note never says whether the change has succeeded.
        record: The record set that the user named, if the operation is about only one.
        affects_answers: False for a change, such as a new token, that takes effect without DNS.
        unknown: The record sets and other objects whose writes have failed in a way that may have saved them.
        action: The ID under which the history has the changes to the records of the zones in `undoable`.
    """

    status: Status
    deeds: Sequence[Deed] = ()
    records: Sequence[RecordEdit] = ()
    settings: Sequence[Row] = ()
    leftovers: Sequence[CommandError] = ()
    error: CommandError | KubeError | None = None
    title: str = ""
    notes: Sequence[str] = ()
    warnings: Sequence[str] = ()
    record: RecordEdit | None = None
    affects_answers: bool = True
    action: str = ""
    undoable: Sequence[StoredZone] = ()
    unknown: Sequence[str] = ()

    @property
    def is_changed(self) -> bool:
        """Whether something was saved, may have been, or would be without a dry run."""
        return bool(self.deeds or self.unknown)

    @property
    def exit_code(self) -> int:
        if self.error:
            return EXIT_ERROR
        return EXIT_INCOMPLETE if self.leftovers else 0

    @property
    def summary(self) -> str:
        """What was done, such as `deleted 3 record sets`."""
        if not self.deeds:
            return "nothing would change" if self.status is Status.PLANNED else "nothing was changed"
        text = format_list([each.format(self.status) for each in self.deeds], _MAX_LISTED)
        return f"{self.title}: {text}" if self.title else text

    @property
    def state(self) -> str:
        """What has become of the `deeds`, or empty text if the summary says it all."""
        if self.status is Status.PENDING:
            if self.record and self.record.obstacle and not self.error:
                return f"it is {self.record.obstacle}"
            return "that has not taken effect yet" if self.error else "the change is pending"
        if self.status is not Status.LIVE or not self.affects_answers:
            return ""
        # A rename or a change of type also deletes a record set, which says nothing about what is served now.
        kept = [each for each in self.records if each.change.new is not None]
        disabled = [each for each in kept if each.is_disabled]
        subject = "it is" if len(disabled) == 1 else "they are"
        if disabled and len(disabled) == len(kept):
            was_served = any(each.was_served for each in disabled)
            return f"{subject} no longer served" if was_served else f"{subject} disabled and not served"
        if self.leftovers:
            return "that is not the whole change"
        if disabled:
            return f"the change is live, except for {pluralize(len(disabled), 'disabled record set')}"
        return "the change is live"

    @property
    def message(self) -> str:
        """One line that says what has happened. It does not list the leftovers."""
        if not self.unknown:
            return self._describe_known()
        subjects = format_list(list(self.unknown), _MAX_LISTED)
        return f"{self._describe_known()}; a part may be saved, because the outcome is unknown for {subjects}"

    def _describe_known(self) -> str:
        if not self.deeds and (self.error or self.status is Status.REJECTED):
            return (
                "the change has not taken effect yet" if self.status is Status.PENDING else f"the change {self._fate}"
            )
        if self.status in (Status.REJECTED, Status.FAILED):
            return f"{self.summary}, but {'the rest' if self.leftovers else 'the change'} {self._fate}"
        if self.record:
            return f"{self.record} {self._describe_record(self.record)}"
        return "; ".join(filter(None, (self.summary, self.state)))

    @property
    def undo_hint(self) -> str:
        """How to take back a change to several zones, where the latest action of each would take a command of its own."""
        zones = len(self.undoable) if all(each.is_readable for each in self.undoable) else 0  # It needs their history.
        return f"`dns-api zone undo --action {self.action}` takes this back in all {zones:,} zones" if zones > 1 else ""

    @property
    def _fate(self) -> str:
        fates = {Status.REJECTED: "was rejected", Status.FAILED: "has failed"}
        return fates.get(self.status, "is incomplete")

    def _describe_record(self, record: RecordEdit) -> str:
        if not self.deeds:
            return "is unchanged"
        if self.status is Status.PLANNED:
            return "would change (dry run)"
        if self.status is Status.PENDING:
            return f"is saved, but {record.obstacle}" if record.obstacle else "is saved"
        if record.change.new is None:
            return "is deleted"
        if record.is_disabled:
            return "is disabled and no longer served" if record.was_served else "is disabled and not served"
        return "is served"

    def to_json(self) -> dict[str, object]:
        """Return the document that docs/guides/scripts.md describes."""
        return {
            "status": self.status,
            "changed": self.is_changed,
            "exitCode": self.exit_code,
            "message": self.message,
            "error": str(self.error) if self.error else None,
            "action": self.action or None,
            "operations": [{"verb": each.verb, "subject": each.subject} for each in self.deeds],
            "records": [each.to_json() for each in self.records],
            "unknown": self.unknown,
            "settings": [{"name": each.name, "before": each.old, "after": each.new} for each in self.settings],
            "leftovers": [{"problem": each.problem, "fix": each.cli_fix or each.fix} for each in self.leftovers],
            "warnings": self.warnings,
            "notes": self.notes,
        }


def done(
    deeds: Iterable[Deed], *, is_dry_run: bool = False, follows_later: bool = False, notes: Sequence[str] = ()
) -> Result:
    """Return the result of writes that have no plan.

    Set `follows_later` if DNS has yet to follow, as after a request for a key rollover. Otherwise, the writes are in
    effect as soon as they are saved.
    """
    listed = list(deeds)
    if not listed:
        return Result(Status.UNCHANGED, notes=notes)
    status = Status.PENDING if follows_later else Status.LIVE
    return Result(Status.PLANNED if is_dry_run else status, listed, notes=notes, affects_answers=follows_later)


def failure(error: CommandError | KubeError) -> Result:
    """Return the result of an operation that an error has ended before anything was known to be saved."""
    return Result(Status.after(error), error=error)


def interrupted(error: CommandError | KubeError, journal: Journal, described: Container[Target] = ()) -> Result:
    """Return the result of an operation that an error has ended after the writes in `journal`, except the `described`."""

    def is_listed(target: Target) -> bool:
        return target.ref.kind != "Lease" and target not in described  # A restore holds a Lease only while it runs.

    deeds = [Deed(_VERBS[method], str(each)) for each, method in journal.acknowledged.items() if is_listed(each)]
    deeds.sort(
        key=lambda each: each.verb is Verb.SAVE
    )  # The text names only the first, and an update may be a mere note.
    return replace(failure(error), deeds=deeds, unknown=[str(each) for each in journal.unknown if is_listed(each)])


def reject_part(result: Result, error: CommandError, leftovers: Sequence[CommandError]) -> Result:
    """Return `result` for an operation that has gone on although its `leftovers` were rejected.

    A dry run has then saved nothing, so its result has no deeds.
    """
    if result.status is Status.PLANNED:
        result = replace(result, deeds=(), records=())
    return replace(result, status=Status.REJECTED, error=error, leftovers=[*result.leftovers, *leftovers])


def join_results(results: Sequence[Result]) -> Result:
    """Combine the results of the parts of one command, such as the zones of an import. The worst status wins."""
    statuses = {each.status for each in results}
    errors = [each.error for each in results if each.error]
    return Result(
        next((each for each in Status if each in statuses), Status.UNCHANGED),
        [deed for each in results for deed in each.deeds],
        [record for each in results for record in each.records],
        [setting for each in results for setting in each.settings],
        list(dict.fromkeys(leftover for each in results for leftover in each.leftovers)),
        CommandError("\n".join(map(str, errors))) if len(errors) > 1 else next(iter(errors), None),
        notes=[note for each in results for note in each.notes],
        warnings=list(dict.fromkeys(warning for each in results for warning in each.warnings)),
        affects_answers=any(each.affects_answers for each in results if each.deeds),
        action=next((each.action for each in results if each.action), ""),
        unknown=[subject for each in results for subject in each.unknown],
        undoable=list({zone.key: zone for each in results for zone in each.undoable}.values()),
    )
