"""The result of a trial: what the switch does to each record set."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Final

from controllers.providers.shared.lifecycle.model import RemoteRecord
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.registry import HOST_TYPES, Registry
from kube.text import format_list
from operations.read.manifests import Manifest
from operations.read.store import Record
from ownership.naming import is_ownership_name
from zonemodel.name import Fqdn

MAX_LISTED_HOSTNAMES: Final = 10
_NOT_REQUESTED: Final = (
    "No supported source requests it, and a later one would be refused. "
    "Delete it at the provider, or manage it with `dns-api zone import`."
)


class Outcome(StrEnum):
    """What happens to a record set. The last two leave it as it is, and dns-api does not update it."""

    IDENTICAL = "identical"
    CREATED = "would be created"
    CHANGED = "would change"
    FOREIGN = "someone else's"
    UNSUPPORTED = "unsupported"


@dataclass(frozen=True, slots=True, order=True)
class Result:
    """The outcome for a name, type and set identifier.

    Attributes:
        type: Empty for a requested hostname that gets no records.
        needs_review: A record would not follow its source, or the switch would affect someone else's name.
    """

    zone: str
    name: str
    type: str
    set_identifier: str
    outcome: Outcome
    detail: str
    needs_review: bool = False

    @property
    def host_key(self) -> tuple[str, str]:
        return self.name, self.set_identifier

    def to_json(self) -> Manifest:
        key = {"zone": self.zone, "name": self.name, "type": self.type, "setIdentifier": self.set_identifier}
        return key | {"outcome": self.outcome.value, "detail": self.detail, "needsReview": self.needs_review}


@dataclass(frozen=True, slots=True)
class TrialReport:
    """The results, and the chart values that lead to them. `warnings` need the user's attention, and `notes` do not."""

    results: Sequence[Result]
    values: Manifest
    warnings: Sequence[str]
    notes: Sequence[str]

    @property
    def needs_review(self) -> bool:
        return bool(self.warnings) or any(each.needs_review for each in self.results)

    @property
    def summary(self) -> str:
        counts = Counter(each.outcome for each in self.results)
        summary = f"Trial: {', '.join(f'{counts[each]:,} {each}' for each in Outcome)}. Nothing was written."
        # The counts alone would hide a requested apex among the records that really are someone else's.
        if names := sorted({each.name for each in self.results if each.needs_review}):
            summary += f" Before the switch, review {format_list(names, MAX_LISTED_HOSTNAMES)}."
        return summary

    def to_json(self) -> Manifest:
        results = [each.to_json() for each in self.results]
        return {"results": results, "warnings": list(self.warnings), "notes": list(self.notes), "values": self.values}


@dataclass(frozen=True, slots=True)
class ZoneResults:
    """The classification of one zone's records.

    Attributes:
        obstacles: By hostname, why a source's request for it is not carried out.
        unrequested: The explanation for a record of this owner that has neither a plan nor an obstacle.
    """

    domain: Fqdn
    registry: Registry
    obstacles: Mapping[str, str] = field(default_factory=dict)
    unrequested: str = _NOT_REQUESTED

    def classify(self, records: Iterable[RemoteRecord], plans: Sequence[tuple[Plan, str]] = ()) -> list[Result]:
        """Return the sorted results. `plans` are those that are not blocked, each with the name of its source."""
        results = {each for plan, source in plans for each in self._describe_plan(plan, source)}
        planned = {record_id for plan, _ in plans for record_id in plan.owned_ids}
        left = [each for each in records if each.id not in planned and not self._is_bookkeeping(each)]
        results.update(map(self._describe_unplanned, left))
        for name in self.obstacles.keys() - {each.name for each in left}:
            results.add(Result(self.domain, name, "", "", Outcome.UNSUPPORTED, self.obstacles[name]))
        taken = {each.host_key for each in results if each.outcome is Outcome.FOREIGN and each.type in HOST_TYPES}
        return sorted(_flag_intrusion(each) if each.host_key in taken else each for each in results)

    def _describe_plan(self, plan: Plan, source: str) -> Iterator[Result]:
        item, codec = plan.item, self.registry.codec
        new_records = "; ".join(Record({"spec": item.source.dump()}, self.domain).format_lines())
        for identifier, member in codec.split_by_set_identifier(item).items():
            existing = [each for each in plan.owned if codec.set_identifier(each) == identifier]
            if codec.diff(member, existing) is None:
                outcome, detail = Outcome.IDENTICAL, source
            else:
                outcome, detail = Outcome.CHANGED if existing else Outcome.CREATED, f"{source}: {new_records}"
            # A source in the Zone's own namespace needs no grant, so nothing keeps it from adopting.
            is_unproven = plan.adopts and not all(map(self.registry.is_ours, existing))
            if is_unproven:
                detail += ". It is adopted without proof of ownership; install dns-api in another namespace."
            yield Result(self.domain, item.name, str(item.source.type), identifier, outcome, detail, is_unproven)

    def _describe_unplanned(self, record: RemoteRecord) -> Result:
        key = (self.domain, record.name, str(record.type), self.registry.codec.set_identifier(record))
        obstacle = self.obstacles.get(record.name, "")
        if self.registry.is_ours(record):
            return Result(*key, Outcome.UNSUPPORTED, obstacle or self.unrequested, needs_review=True)
        owners = self.registry.owners(record)
        detail = f"Owner {', '.join(sorted(owners))}." if owners else "No registry entry."
        return Result(*key, Outcome.FOREIGN, f"{detail} {obstacle}".strip(), needs_review=bool(obstacle))

    def _is_bookkeeping(self, record: RemoteRecord) -> bool:
        if record.name == self.domain and record.type in ("SOA", "NS"):
            return True
        return self.registry.is_entry(record) or is_ownership_name(Fqdn(record.name), self.domain)


def _flag_intrusion(result: Result) -> Result:
    """Mark a new address beside someone else's, such as AAAA beside A. external-dns would not have created it."""
    if result.outcome is not Outcome.CREATED or result.type not in HOST_TYPES:
        return result
    detail = f"{result.detail}. This takes traffic from someone else's records; remove the hostname from the source."
    return replace(result, detail=detail, needs_review=True)
