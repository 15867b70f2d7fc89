"""The result of a trace, and its conclusion. Nothing here does I/O."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from typing import Any, Final

from dns_api.operations.diagnose.finding import Finding, Status, fold_servers
from dns_api.operations.diagnose.rules.chains import ABSENT, DEAD_END
from dns_api.operations.diagnose.rules.servers import CHECK as SERVERS
from dns_api.operations.diagnose.trace.sources import SourceDecision
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.table import wrap
from dns_api.operations.read.hostnames import RequestedHostname
from lib.base.text import pluralize

_LABEL_WIDTH: Final = 9
MAX_PRINTED_USES: Final = 200


@dataclass(frozen=True, slots=True)
class Path:
    """The trace in one view.

    Attributes:
        zone: Its Zone as NAMESPACE/NAME.
        answer: What clients get, if that is known.
        forwarding: What a resolver must forward where, if no delegation leads to the Zone.
        lacks_name: Whether the name has no records in this view.
    """

    zone: str
    steps: Sequence[Finding]
    answer: str
    forwarding: str = ""
    lacks_name: bool = False

    @property
    def shown_steps(self) -> list[Finding]:
        return fold_servers(self.steps)

    def find(self, status: Status) -> list[Finding]:
        """Return the steps with a status, with the most likely cause first.

        The rules list causes before their effects. But while one name server works, the faults of the others do not
        explain why a name or its target is missing.
        """
        found = [each for each in self.shown_steps if each.status is status]
        has_working_server = any(each.check == SERVERS and each.status is Status.OK for each in self.steps)
        if has_working_server and any(each.cause in (ABSENT, DEAD_END) for each in found):
            found.sort(key=lambda each: each.check == SERVERS and each.cause != "Stale")
        return found


@dataclass(frozen=True, slots=True)
class Use:
    """A record that contains an address."""

    name: str
    type: str
    zone: str
    owner: str


@dataclass(frozen=True, slots=True)
class Trace:
    """The paths of a name in each view. `uses` is None unless an address was traced."""

    name: str
    paths: Sequence[Path]
    sources: Sequence[SourceDecision] = ()
    uses: Sequence[Use] | None = None
    requests: Sequence[RequestedHostname] = ()

    @property
    def status(self) -> Status:
        if self._has(Status.PROBLEM):
            return Status.PROBLEM
        if self.uses is None and not any(each.answer for each in self.paths):
            return Status.UNKNOWN
        return Status.WARNING if self._has(Status.WARNING) else Status.OK

    @property
    def cause(self) -> Finding | None:
        """The step that decides the status, unless all is well."""
        found = [] if self.status is Status.OK else [step for path in self.paths for step in path.find(self.status)]
        return found[-1 if self.status is Status.UNKNOWN else 0] if found else None

    @property
    def conclusion(self) -> str:
        """One sentence: what clients get, or the most likely cause and its fix."""
        return self._conclude(is_brief=self.status is Status.WARNING)

    @property
    def headline(self) -> str:
        """The conclusion without an owner or a fix."""
        return self._conclude(is_brief=True)

    def _conclude(self, *, is_brief: bool) -> str:
        cause = self._describe_cause(is_brief=is_brief)
        if self.status is Status.PROBLEM:
            return _finish(f"Problem: {cause}")
        if self.status is Status.UNKNOWN:
            return _finish(f"It is unknown whether {self.name} works: {cause}")
        answers = [f"{each.answer}{self._in_view(each)}" for each in self.paths if each.answer]
        text = f"Clients that look up {self.name} get {' and '.join(answers)}"
        if lacking := [each.zone for each in self.paths if each.lacks_name]:
            text += f", and nothing from Zone {' or '.join(lacking)}"
        if len(self.paths) == 1 and self.paths[0].forwarding:
            text += f", if their resolver forwards {self.paths[0].forwarding}"
        if self.uses is not None:
            text = f"{self.name} is used by {pluralize(len(self.uses), 'record')} that you can read"
            text += f", and a reverse lookup gets {' and '.join(answers)}" if answers else ""
        return _finish(f"{text}, but {cause}" if cause else text)

    def _has(self, status: Status) -> bool:
        return any(step.status is status for path in self.paths for step in path.steps)

    def _describe_cause(self, *, is_brief: bool) -> str:
        if (step := self.cause) is None:
            return ""
        text = step.message if is_brief else step.sentence
        path = next(each for each in self.paths if step in each.shown_steps)
        return f"in Zone {path.zone}, {text}" if len(self.paths) > 1 else text

    def _in_view(self, path: Path) -> str:
        return f" from Zone {path.zone}" if len(self.paths) > 1 else ""

    def format_lines(self) -> Iterator[str]:
        """Yield the steps, and then the conclusion on one line. The step that the conclusion repeats is left out."""
        uses = self.uses or ()
        for use in uses[:MAX_PRINTED_USES]:
            yield from wrap(f"{use.name} {use.type} in Zone {use.zone} (owner: {use.owner})", _label("used by"))
        if hidden := len(uses[MAX_PRINTED_USES:]):
            yield from wrap(f"{hidden:,} more; see `dns-api record list --value {self.name}`", _label("used by"))
        for request in self.requests:
            fix = f". Fix: {request.fix}" if request.fix else ""
            yield from wrap(f"{request.source}: {request.summary}{fix}", _label("source"))
        for each in self.sources:
            decision = f"{each.source} in Zone {each.zone}: {each.reason}: {each.message} {each.warning}"
            yield from wrap(decision, _label("source"))
        for path in self.paths:
            if len(self.paths) > 1:
                yield f"Zone {path.zone}:"
            for step in path.shown_steps:
                if step != self.cause:
                    label = step.status if step.status in _QUIET else step.status.upper()
                    yield from wrap(step.sentence, _label(label))
        if uses or self.requests or self.sources or self.paths:
            yield ""
        yield self._conclude(is_brief=False)

    def to_json(self) -> dict[str, Any]:
        document = asdict(self)
        for path in document["paths"]:
            path["steps"] = [
                {name: step[name] for name in ("status", "message", "owner", "fix")} for step in path["steps"]
            ]
        return {"status": self.status, "conclusion": self.conclusion, **document}


_QUIET: Final = (Status.OK, Status.NOTE, Status.UNKNOWN)


def _finish(sentence: str) -> str:
    return escape_line(f"{sentence.removesuffix('.')}.")


def _label(text: str) -> str:
    return text.ljust(_LABEL_WIDTH)
