"""How every page shows, confirms and applies a change."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.concern import Severity
from dns_api.operations.change.proposal import Proposal, WriteContext
from dns_api.operations.change.review import Outcome, apply, review
from dns_api.operations.output.errors import NotInEffectError
from dns_api.operations.output.notices import Notice, listen
from dns_api.operations.read.objects import StoredZone
from lib.base.text import format_list
from lib.kube.errors import KubeError

_MAX_LISTED: Final = 3
WAIT_S: Final = 3
"""How long a request waits for a change to be served. After that, the live status takes over."""
LIFE_CYCLE_WAIT_S: Final = 60
"""How long a request waits if further writes depend on the result, and thus cannot be left to the live status."""


@dataclass(frozen=True, slots=True)
class Download:
    file_name: str
    path: str
    notes: Sequence[str]


@dataclass(frozen=True, slots=True)
class Dialog:
    """The wording and navigation of one page's review.

    Attributes:
        done: Where to go once the change is saved, and what to say there.
        zone: The zone whose tabs surround the plan.
        verb: The label of the button that confirms.
        has_form: The user came from a form, and can go back to it.
        always_asks: False if that form says all there is to say, unless the review has a warning or other records
            follow.
        wait_s: How long to wait for the effect, if not WAIT_S. 0 is for a page that shows the progress itself.
        backup: The backup to offer, if the change deletes the `zone`.
        choices: The labels of the checkboxes next to the confirming button, by field name.
    """

    done: Redirect
    zone: StoredZone | None = None
    heading: str = ""
    verb: str = "Apply"
    has_form: bool = False
    always_asks: bool = True
    wait_s: float | None = None
    backup: Download | None = None
    choices: Mapping[str, str] = field(default_factory=dict)


async def review_change(request: Request, proposal: Proposal, dialog: Dialog) -> Page | Redirect:
    """Show the plan for a proposal, or apply it if the request confirms that very plan."""
    notices: list[Notice] = []
    with listen(notices.append):
        plan = await review(request.cluster, proposal, is_thorough=True)
    confirmed = request.form.get("confirm")
    must_ask = confirmed is None and (dialog.always_asks or bool(plan.concerns or plan.derived))
    is_stale = confirmed not in (None, plan.token)
    if not request.is_post or must_ask or is_stale or plan.rejections:
        shown = {"plan": plan, "warnings": [*plan.warnings, *_warnings_in(notices)], "is_stale": is_stale}
        return Page("plan", 409 if is_stale else 200, zone=dialog.zone, dialog=dialog, **shown)

    with listen(notices.append):
        outcome = await apply(WriteContext(request.cluster.client, LIFE_CYCLE_WAIT_S), plan, confirmed)
        state = await _await_state(outcome, WAIT_S if dialog.wait_s is None else dialog.wait_s)
    sentences = [dialog.done.message, state, *(f"Warning: {each}" for each in _warnings_in(notices))]
    if proposal.skipped:
        sentences.append(f"Left out: {format_list([each.plain for each in proposal.skipped], _MAX_LISTED)}.")
    is_warning = dialog.done.is_warning or bool(proposal.skipped)
    return Redirect(dialog.done.path, " ".join(filter(None, sentences)), is_warning)


def _warnings_in(notices: Sequence[Notice]) -> list[str]:
    return list(dict.fromkeys(each.text for each in notices if each.is_warning))


async def _await_state(outcome: Outcome, timeout_s: float) -> str:
    if not outcome.waits or not timeout_s:
        return ""
    try:
        await outcome.wait(timeout_s)
    except (NotInEffectError, KubeError):  # The write succeeded even if the user cannot watch it.
        return "That has not taken effect yet; check the status below."
    return "The change is saved, but hidden." if outcome.plan.has(Severity.HIDDEN) else "The change is live."
