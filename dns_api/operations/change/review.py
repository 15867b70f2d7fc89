"""Review a proposal, apply the resulting plan, and wait for its effect.

Suppose that a user deletes `www` and is asked to confirm. `review` runs the checks and returns a Plan to show. After
the answer, the command proposes and reviews again. `apply` writes only if the second Plan has the same token as the
first. So if someone has changed the addresses of `www` in the meantime, nothing is deleted.
"""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property, partial

from dns_api.operations.change.action import as_one_action
from dns_api.operations.change.checks import run_checks
from dns_api.operations.change.checks.evidence import Evidence
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.diff import Section
from dns_api.operations.change.predict.predictor import predict_proposal
from dns_api.operations.change.proposal import Proposal, Wait, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.waiting import wait_for_all
from dns_api.operations.output.errors import CommandError, StalePlanError
from dns_api.operations.output.notices import omit_repeats
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.switches import find_disabled_providers
from dns_api.operations.read.warning_headers import defer_warnings, report_warnings


@dataclass(frozen=True)
class Plan:
    """A proposed change together with the warnings and rejections from its review. Only `review` creates a Plan.

    Attributes:
        derived: Lines of text that show the derived records which the manager will change as a result. Empty if the
            review made no prediction. A confirmation does not cover these lines, because sources change all the time.
    """

    proposal: Proposal
    concerns: Sequence[Concern]
    derived: Sequence[str]

    @property
    def is_empty(self) -> bool:
        return all(step.is_empty for step in self.proposal.steps)

    @cached_property
    def sections(self) -> list[Section]:
        return [section for step in self.proposal.steps for section in step.sections() if section.rows]

    @property
    def warnings(self) -> list[str]:
        return [each.text for each in self.concerns if each.severity is not Severity.REJECTION]

    @property
    def rejections(self) -> list[str]:
        return [each.text for each in self.concerns if each.severity is Severity.REJECTION]

    @property
    def exposures(self) -> list[str]:
        """The warnings about private data, which are among `harms` too."""
        return [each.text for each in self.concerns if each.severity is Severity.EXPOSURE]

    @property
    def harms(self) -> list[str]:
        """The warnings that need a confirmation, which are among `warnings` too."""
        asked = (Severity.EXPOSURE, Severity.OUTAGE, Severity.IRREVERSIBLE)
        return [each.text for each in self.concerns if each.severity in asked]

    def has(self, severity: Severity) -> bool:
        return any(each.severity is severity for each in self.concerns)

    @property
    def token(self) -> str:
        """A digest of what the user is asked to confirm, so that `apply` can detect that the plan has changed.

        The digest includes the UID of each Zone. A confirmation therefore does not carry over to a Zone that was
        deleted and recreated in the meantime.
        """
        proposal = self.proposal
        zones = list(dict.fromkeys((each.zone.key, each.zone.meta.uid, each.fate) for each in proposal.effects))
        notes = [each for each in proposal.notes if each not in proposal.changing_notes]
        shown = proposal.title, self.sections, notes, proposal.skipped, sorted(self.warnings)
        return hashlib.sha256(repr((zones, proposal.scope or shown)).encode()).hexdigest()

    def require_acceptable(self) -> None:
        """Raise CommandError if a check has rejected the change."""
        if self.rejections:
            raise CommandError("\n  ".join(["the change would be rejected", *self.rejections]))


async def review(reader: Reader, proposal: Proposal, *, is_thorough: bool, is_read_only: bool = False) -> Plan:
    """Validate a proposal on the API server, and run every check. Nothing is written.

    Set `is_thorough` if the user decides after seeing the plan. The review then also predicts whether the manager will
    accept the change, which takes a command about a second. A command that applies the change without asking skips that
    prediction, and waits for the manager's real result instead. The records that follow from a write of a Zone or a
    ZoneClass are always predicted.

    A dry run on the API server needs the right to write. With `is_read_only`, the steps are assumed to be valid instead.

    Raises:
        CommandError, KubeError: A write is invalid or forbidden, or the provider of a zone is off.
    """
    # No controller would publish the change, so the user would wait until the timeout.
    if disabled := await find_disabled_providers(reader.client, (each.zone for each in proposal.effects)):
        raise CommandError("\n  ".join(disabled.values()))
    validated: list[Change] = []
    with defer_warnings() as headers:
        for step in proposal.steps:
            if is_read_only:
                validated += step.assume_valid()
            else:
                validated += await step.validate(reader.client, is_thorough=is_thorough)
    prediction = await predict_proposal(reader, proposal, validated, is_thorough=is_thorough)

    evidence = Evidence(reader, proposal.effects, prediction, proposal.is_linted)
    concerns = [Concern(each) for each in proposal.warnings]
    concerns += await run_checks(evidence)
    plan = Plan(proposal, list(dict.fromkeys(concerns)), prediction.derived)
    with omit_repeats(plan.warnings):
        report_warnings(headers)
    return plan


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of `apply`: a plan that is saved in the API server, and functions that wait until it takes effect."""

    plan: Plan
    waits: Sequence[Wait]
    action: str
    """The ID under which the history has the changes to records."""

    async def wait(self, timeout_s: float) -> None:
        """Wait until every step of the applied plan is in effect.

        Raises:
            NotInEffectError: The change is not in effect yet. The change stays saved, and may still take effect.
            CommandError: The manager rejected some new objects, and these objects have been deleted again.
        """
        with omit_repeats(self.plan.warnings):
            await wait_for_all([partial(wait, timeout_s) for wait in self.waits])


async def apply(context: WriteContext, plan: Plan, confirmed: str | None = None) -> Outcome:
    """Make the writes of a reviewed plan, step by step.

    If the user was asked, `confirmed` is the token of the plan that the user saw, and `plan` is a fresh plan that was
    made after the answer. Nothing is written unless the two tokens match.

    Raises:
        StalePlanError: The user confirmed a different plan, or an object changed after it was read.
        CommandError, KubeError: A check has rejected the plan, or a write failed.
    """
    if confirmed is not None and confirmed != plan.token:
        raise StalePlanError("something changed after the plan was made, so nothing was saved", "review the new plan")
    plan.require_acceptable()
    waits = []
    with omit_repeats(plan.warnings), as_one_action(plan.proposal.action) as action:
        for step in plan.proposal.steps:
            if wait := await step.write(context):
                waits.append(wait)
    return Outcome(plan, waits, action.id)
