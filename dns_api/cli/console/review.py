"""How every page shows, confirms and applies a change."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from controllers.api.condition import Reason
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.progress import track_progress
from dns_api.cli.console.rows import with_readable_text
from dns_api.cli.console.server import Link, Page, Redirect, Request
from dns_api.cli.console.signing_progress import PendingSigningChange, list_retiring_keys
from dns_api.operations.change.follow_up import PendingChange, can_follow
from dns_api.operations.change.outcome import carry_out
from dns_api.operations.change.proposal import Proposal, WriteContext
from dns_api.operations.change.result import Result, Status
from dns_api.operations.change.review import Plan, review
from dns_api.operations.diagnose.doctor.rbac import is_permitted
from dns_api.operations.history.routine import is_routine
from dns_api.operations.input.values import InputError, parse_name
from dns_api.operations.output.errors import CommandError, NotInEffectError, format_api_error
from dns_api.operations.output.notices import Notice, listen
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import ObjectStatus
from lib.base import system
from lib.base.text import format_list
from lib.kube.errors import KubeError

_MAX_LISTED: Final = 10
_UNDER_WAY: Final = (
    ObjectStatus.PENDING,
    ObjectStatus.LIVE,
    ObjectStatus.DISABLED,
    Reason.RECONCILING,
    Reason.PROVIDER_CHANGE_PENDING,
)
WAIT_S: Final = 3
"""How long a request waits for a change to be served. After that, the live status takes over."""
LIFE_CYCLE_WAIT_S: Final = 60
"""How long a request waits if further writes depend on the result, and thus cannot be left to the live status."""


@dataclass(frozen=True, slots=True)
class Download:
    restore_command: str
    path: str
    notes: Sequence[str]


@dataclass(frozen=True, slots=True)
class Offer:
    """A button that shows another plan for the same form. It sets the field `offer`, which later requests keep."""

    label: str
    value: str


@dataclass(frozen=True, slots=True)
class Dialog:
    """The wording and navigation of one page's review.

    Attributes:
        path: Where to go once the change is saved.
        zone: The zone whose tabs surround the plan.
        verb: The label of the button that confirms.
        has_form: The user came from a form, and can go back to it.
        always_asks: False if that form says all there is to say, unless the review has a warning or other records
            follow.
        wait_s: How long to wait for the effect, if not WAIT_S. 0 is for a page that shows the progress itself.
        backup: The backup to offer, if the change deletes the `zone`.
        choices: The labels of the checkboxes next to the confirming button, by field name.
        offer: Another way to make the change.
        notes: What the user should know or do once the change is saved.
        cancel: Where Cancel leads, if not to the zone's records or to the list of zones.
        skips_routine: Whether a routine edit, which the user can undo, is applied without its plan.
        typed_name: What the user must type to confirm.
        leftovers_path: Where to go instead of `path` if something is left undone. That page lists it.
    """

    path: str
    zone: StoredZone | None = None
    heading: str = ""
    verb: str = "Apply"
    has_form: bool = False
    always_asks: bool = True
    wait_s: float | None = None
    backup: Download | None = None
    choices: Mapping[str, str] = field(default_factory=dict)
    offer: Offer | None = None
    notes: Sequence[str] = ()
    cancel: str = ""
    skips_routine: bool = False
    typed_name: str = ""
    leftovers_path: str = ""


async def review_change(request: Request, proposal: Proposal, dialog: Dialog) -> Page | Redirect:
    """Show the plan for a proposal, or apply it if the request confirms that very plan."""
    notices: list[Notice] = []
    with listen(notices.append):
        plan = await review(request.cluster, proposal, is_thorough=True)
    confirmed = request.form.get("confirm")
    is_stale = confirmed not in (None, plan.token)
    errors = {} if confirmed is None else _check_typed_name(request, dialog)
    is_held = not request.is_post or is_stale or bool(errors or plan.rejections)
    if is_held or (confirmed is None and await _must_ask(request, plan, dialog, notices)):
        return _show_plan(plan, dialog, notices, errors, is_stale=is_stale)

    wait_s = WAIT_S if dialog.wait_s is None else dialog.wait_s
    with listen(notices.append), track_progress(request) as on_progress:
        context = WriteContext(request.cluster.client, LIFE_CYCLE_WAIT_S, on_progress)
        result = await carry_out(context, plan, confirmed, wait_s=wait_s or None)
    if result.error and not result.is_changed and result.status is not Status.PENDING:
        raise result.error  # The form shows it, next to what the user has entered.
    if _is_under_way(result):
        result = replace(result, error=None)
    result = replace(result, notes=dialog.notes)
    redirect = report(result, _path_after(result, dialog), notices)
    if dialog.backup:
        redirect = replace(redirect, command=dialog.backup.restore_command)
    if pending := _find_pending(proposal, result, notices):
        redirect = replace(redirect, outcome=system.token_hex(8))
        request.cluster.pending[redirect.outcome] = pending
    return redirect


def _find_pending(proposal: Proposal, result: Result, notices: Sequence[Notice]) -> PendingChange | None:
    """Return what `outcome.py` needs to end the message of a pending change, or None if it cannot."""
    if can_follow(proposal, result):
        return PendingChange(proposal.effects, result, notices)
    is_saved = result.status is Status.PENDING and not result.error
    if is_saved and any(step.takes_days for step in proposal.steps):
        return PendingSigningChange(proposal.effects, result, notices, list_retiring_keys(proposal))
    return None


def _show_plan(
    plan: Plan, dialog: Dialog, notices: Sequence[Notice], errors: Mapping[str, str], *, is_stale: bool
) -> Page:
    limits = [each.text for each in plan.concerns if each.is_about_review]
    warnings = [each for each in (*plan.warnings, *_warnings_in(notices)) if each not in limits]
    shown = {"plan": plan, "warnings": warnings, "limits": limits, "is_stale": is_stale, "readable": with_readable_text}
    shown["unsaved"] = {(each.record.fqdn, each.record.type) for each in plan.proposal.changes if not each.old}
    return Page("plan", 409 if is_stale else None, zone=dialog.zone, dialog=dialog, errors=errors, **shown)


def _path_after(result: Result, dialog: Dialog) -> str:
    path = dialog.leftovers_path if result.leftovers and dialog.leftovers_path else dialog.path
    if (
        result.action and result.records and dialog.zone
    ):  # The record table marks the rows that this action has written.
        path += f"{'&' if '?' in path else '?'}changed={result.action}"
    return path


async def _must_ask(request: Request, plan: Plan, dialog: Dialog, notices: Sequence[Notice]) -> bool:
    if dialog.skips_routine:
        return bool(_warnings_in(notices)) or not await is_routine(plan, partial(is_permitted, request.cluster.client))
    return dialog.always_asks or bool(plan.concerns or plan.derived)


def _check_typed_name(request: Request, dialog: Dialog) -> dict[str, str]:
    with suppress(InputError):
        if not dialog.typed_name or parse_name(request.field("typed-name")) == parse_name(dialog.typed_name):
            return {}
    return {"typed-name": f"to confirm, type `{dialog.typed_name}`"}


def _is_under_way(result: Result) -> bool:
    """Return whether records only need longer than a request waits, as every edit at Route 53 does. That is no fault."""
    is_timeout = type(result.error) is NotInEffectError
    return is_timeout and bool(result.records) and all(each.status in _UNDER_WAY for each in result.records)


def report(result: Result, path: str, notices: Sequence[Notice] = ()) -> Redirect:
    """Go to `path`, and show a result there. It is green only if all of the change is live."""
    warnings = _warnings_in(notices)
    sentences = [*_describe(result), *result.notes, *(f"Warning: {each}" for each in warnings)]
    message = " ".join(map(_as_sentence, filter(None, sentences)))
    is_warning = bool(result.exit_code or warnings)
    return Redirect(path, message, is_warning, result.status is Status.LIVE, _list_undo_links(result))


def _describe(result: Result) -> Iterator[str]:
    yield result.summary
    yield result.state
    if result.error and not any(each is result.error for each in result.leftovers):
        error = result.error
        yield "; ".join(format_api_error(error)) if isinstance(error, KubeError) else _join_lines(error)
    if result.leftovers:
        yield f"Left undone: {format_list([each.plain for each in result.leftovers], _MAX_LISTED)}"


def _join_lines(error: CommandError) -> str:
    return ". ".join(_capitalize(line.strip().removesuffix(".")) for line in error.plain.splitlines())


def _as_sentence(text: str) -> str:
    return _capitalize(text if text.endswith(".") else f"{text}.")


def _capitalize(text: str) -> str:
    """Capitalize the first word, unless it is a name such as www.example.com."""
    first, _, _ = text.partition(" ")
    return text[0].upper() + text[1:] if first.isalpha() else text


def _list_undo_links(result: Result) -> list[Link]:
    """Return an Undo link if the user can read the history of a changed zone, which takes access to the Zone."""
    if not any(each.is_readable for each in result.undoable):
        return []
    zone, *others = result.undoable
    return [Link("Undo", f"{'' if others else zone_path(zone)}/undo?action={result.action}")]


def _warnings_in(notices: Sequence[Notice]) -> list[str]:
    return list(dict.fromkeys(each.text for each in notices if each.is_warning))
