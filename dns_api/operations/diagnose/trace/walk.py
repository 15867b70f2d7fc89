"""What the observations of one name in one view add up to. Nothing here does I/O."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.diagnose.observation import Chain, ClientAnswers, Lookup, Observation
from dns_api.operations.diagnose.rules import evaluate
from dns_api.operations.diagnose.rules.answers import MAX_LISTED, format_data
from dns_api.operations.diagnose.rules.chains import ABSENT, lacks_only_address
from dns_api.operations.diagnose.rules.clients import needs_forwarding
from dns_api.operations.diagnose.rules.servers import EXAMPLE_SERVER
from dns_api.operations.read.objects import StoredZone
from lib.base.text import format_list


@dataclass(frozen=True, slots=True)
class Walk:
    """The result in the view of one Zone, or outside all Zones.

    Attributes:
        absence: Set if the name itself has no records, which is expected in some views.
        end: The name that has the records which clients get.
        answer: What clients get. Empty if that is unknown or nothing.
        forwarding: What a resolver must forward where to get that answer. Empty if a delegation leads there.
    """

    view: StoredZone | None
    findings: Sequence[Finding]
    absence: Finding | None
    end: Lookup | None
    answer: str
    forwarding: str

    def with_findings(self, *findings: Finding) -> Walk:
        return replace(self, findings=(*self.findings, *findings))


def summarize_walk(view: StoredZone | None, observations: Sequence[Observation], kind: str | None) -> Walk:
    """Run the rules on what a NameWalker has seen. `kind` is the type that the user asked for."""
    findings = evaluate(*observations)
    chain = next((each for each in observations if isinstance(each, Chain) and each.origin is None), None)
    return Walk(
        view,
        findings=[each for each in findings if each.cause not in (ABSENT, EXAMPLE_SERVER)],
        absence=next((each for each in findings if each.cause == ABSENT), None),
        end=chain.end if chain and chain.end.data else None,
        answer=_describe_answer(chain, kind) if chain else "",
        forwarding=_describe_forwarding(observations),
    )


def _describe_answer(chain: Chain, kind: str | None) -> str:
    if kind == "CNAME" and (target := chain.lookups[0].target):
        return f"CNAME {target}"
    if chain.end.is_denied and chain.may_dangle:
        return f"CNAME {chain.end.name}"
    return _describe_data(chain) if chain.end.data else ""


def _describe_data(chain: Chain) -> str:
    """Give the values of the types that clients usually ask for, and only the names of the others."""
    data, targets = chain.end.data, [each.name for each in chain.lookups[1:]]
    through = f" through {format_list(targets, MAX_LISTED)}" if targets else ""
    if lacks_only_address(chain):
        found = format_data(data) if len(data) == 1 else f"{', '.join(data)} records"
        return f"no address, only {found}{through}"
    shown = {kind: values for kind, values in data.items() if kind in chain.types} or data
    others = [kind for kind in data if kind not in shown]
    return format_data(shown) + through + (f" (and {', '.join(others)} records)" if others else "")


def _describe_forwarding(observations: Sequence[Observation]) -> str:
    for seen in observations:
        if isinstance(seen, ClientAnswers) and needs_forwarding(seen):
            return f"{seen.authority} to {seen.authority.forwarding_address}"
    return ""
