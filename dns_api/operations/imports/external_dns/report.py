"""The result of a trial: what the switch does to each record set."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from controllers.providers.shared.lifecycle.model import Item, RemoteRecord
from controllers.providers.shared.lifecycle.peers import set_identifier_of, split_by_set_identifier
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.registry import SHARED_OWNER_ID, read_entries
from dns_api.operations.imports.external_dns.workloads import MAX_LISTED, Workloads
from dns_api.operations.imports.external_dns.zones import MigratedZone
from dns_api.operations.read.store import Record
from lib.base.text import format_list
from lib.kube.objects import Manifest
from lib.zonemodel.name import Fqdn
from ownership.naming import is_ownership_name

_NOT_REQUESTED: Final = "No source that the Zone selects requests it, so it stays as it is."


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
        zone: The name of the Zone.
        type: Empty for a requested hostname that gets no records.
        needs_review: A record would change or not follow its source, or its name is contested.
    """

    zone: str
    name: str
    type: str
    set_identifier: str
    outcome: Outcome
    detail: str
    needs_review: bool = False

    def to_json(self) -> Manifest:
        key = {"zone": self.zone, "name": self.name, "type": self.type, "setIdentifier": self.set_identifier}
        return key | {"outcome": self.outcome.value, "detail": self.detail, "needsReview": self.needs_review}


@dataclass(frozen=True, slots=True)
class TrialReport:
    """The results, and the chart values that lead to them.

    Attributes:
        values: None if there are `errors`, which are the gaps that the user has not waived.
        warnings: They need the user's attention, and `notes` do not.
    """

    results: Sequence[Result]
    values: Manifest | None
    errors: Sequence[str]
    warnings: Sequence[str]
    notes: Sequence[str]

    @property
    def needs_review(self) -> bool:
        return bool(self.errors or self.warnings) or any(each.needs_review for each in self.results)

    @property
    def summary(self) -> str:
        counts = Counter(each.outcome for each in self.results)
        summary = f"Trial: {', '.join(f'{counts[each]:,} {each}' for each in Outcome)}. Nothing was written."
        # The counts alone would hide a requested apex among the records that really are someone else's.
        if names := sorted({each.name for each in self.results if each.needs_review}):
            summary += f" Before the switch, review {format_list(names, MAX_LISTED)}."
        return summary

    def to_json(self) -> Manifest:
        results = [each.to_json() for each in self.results]
        messages = {"errors": list(self.errors), "warnings": list(self.warnings), "notes": list(self.notes)}
        return {"results": results, **messages, "values": self.values}


@dataclass(frozen=True, slots=True)
class ZoneResults:
    """The classification of the records of a zone, whose Zone has this `name`."""

    name: str
    zone: MigratedZone
    workloads: Workloads

    def classify(self, plans: Sequence[tuple[Plan, str]]) -> list[Result]:
        """Return the sorted results. `plans` are those that are not blocked, each with the name of its source."""
        results = {each for plan, source in plans for each in self._describe_plan(plan, source)}
        planned = {record_id for plan, _ in plans for record_id in plan.owned_ids}
        left = [each for each in self.zone.records if each.id not in planned and not self._is_bookkeeping(each)]
        results.update(map(self._describe_unplanned, left))
        for name in self.zone.obstacles.keys() - {each.name for each in results}:
            results.add(Result(self.name, name, "", "", Outcome.UNSUPPORTED, str(self.zone.obstacles[name])))
        return sorted(results)

    def _describe_plan(self, plan: Plan, source: str) -> Iterator[Result]:
        item, codec = plan.item, self.zone.codec
        if item.deleting:
            for each in plan.owned:
                detail = "Its source requests another type, which replaces it."
                yield Result(*self._key(each), Outcome.CHANGED, detail, needs_review=True)
            return
        new_records = "; ".join(Record({"spec": item.source.dump()}, self.zone.domain).format_lines())
        obstacle = str(self.zone.obstacles.get(item.name, ""))
        for identifier, member in split_by_set_identifier(codec, item).items():
            existing = [each for each in plan.owned if set_identifier_of(codec, each) == identifier]
            if codec.diff(member, existing) is None:
                outcome, detail = Outcome.IDENTICAL, source
            elif ttl_change := self._describe_ttl_change(item, identifier, existing):
                outcome, detail = Outcome.CHANGED, f"{source}: {ttl_change}"
            else:
                outcome, detail = Outcome.CHANGED if existing else Outcome.CREATED, f"{source}: {new_records}"
            if obstacle:
                detail += f". Also requested by {obstacle}"
            needs_review = bool(obstacle) or outcome is not Outcome.IDENTICAL
            yield Result(self.name, item.name, str(item.source.type), identifier, outcome, detail, needs_review)

    def _describe_ttl_change(self, item: Item, identifier: str, existing: Sequence[RemoteRecord]) -> str:
        """Describe how an item's records with a set identifier change, or return "" unless only their TTL does."""
        codec = self.zone.codec
        # A provider's records need not have a TTL.
        old_s = getattr(existing[0], "ttl_s", None) if existing else None
        if old_s is None:
            return ""
        with_old_ttl = codec.convert(item.source.model_copy(update={"ttl": old_s}), self.zone.domain)
        if with_old_ttl.error or codec.diff(split_by_set_identifier(codec, with_old_ttl)[identifier], existing):
            return ""
        new_s = item.source.ttl if item.adjusted_ttl_s is None else item.adjusted_ttl_s
        return f"Only the TTL changes, from {old_s} to {new_s}"

    def _describe_unplanned(self, record: RemoteRecord) -> Result:
        key, owners = self._key(record), self.zone.owners(record)
        obstacle = str(self.zone.obstacles.get(record.name, ""))
        if not self.zone.is_ours(record):
            detail = f"Owner {', '.join(sorted(owners))}." if owners else "No registry entry."
            return Result(*key, Outcome.FOREIGN, f"{detail} {obstacle}".strip(), needs_review=bool(obstacle))
        if obstacle:
            return Result(*key, Outcome.UNSUPPORTED, obstacle, needs_review=True)
        resource = max((each for reader in self.zone.readers for each in reader.resources(record)), default="")
        if not self.workloads.is_deleted(resource):
            detail = f"{resource}: {_NOT_REQUESTED}" if resource else _NOT_REQUESTED
            return Result(*key, Outcome.UNSUPPORTED, detail, needs_review=True)
        if SHARED_OWNER_ID in owners:
            return Result(
                *key, Outcome.FOREIGN, f"Clusters share the owner {SHARED_OWNER_ID}, and this one has no {resource}."
            )
        detail = f"Left by {resource}, unless another cluster has this owner ID. It can be requested again."
        return Result(*key, Outcome.IDENTICAL, detail)

    def _key(self, record: RemoteRecord) -> tuple[str, str, str, str]:
        return self.name, record.name, str(record.type), set_identifier_of(self.zone.codec, record)

    def _is_bookkeeping(self, record: RemoteRecord) -> bool:
        if record.name == self.zone.domain and record.type in ("SOA", "NS"):
            return True
        return bool(read_entries(self.zone.codec, record)) or is_ownership_name(Fqdn(record.name), self.zone.domain)
