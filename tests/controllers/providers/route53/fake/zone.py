"""A fake hosted zone with atomic change batches.

docs/development/cloud-fakes.md gives the source of each rule.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from tests.controllers.providers.route53.fake.errors import AwsError, invalid_batch, invalid_input
from tests.controllers.providers.route53.fake.name import Labels, format_name, parse_name, sort_key
from tests.controllers.providers.route53.fake.value import InvalidValueError, check_value

MAX_BATCH_VALUES = 1000
MAX_VALUES = 400
MAX_MEMBERS = 100
MAX_WEIGHT = 255
MAX_IDENTIFIER_CHARS = 128
CLOUDFRONT_ZONE_ID = "Z2FDTNDATAQYW2"
POLICIES = (
    "Weight",
    "Region",
    "Failover",
    "GeoLocation",
    "MultiValueAnswer",
    "GeoProximityLocation",
    "CidrRoutingConfig",
)
EXCLUSIVE_POLICIES = ("Region", "Failover", "GeoLocation")
"""The policies in which no two record sets of a name and type can have the same value."""
CNAME_CONFLICT = "is not permitted as it conflicts with other records with the same DNS name in zone"
RECORD_SETS_QUOTA = 10_000
MAX_VALUE_CHARS = 4000
MAX_BATCH_CHARS = 32000
NAME_SERVERS = ("ns-1.awsdns-00.com", "ns-514.awsdns-00.net", "ns-1025.awsdns-00.org", "ns-1537.awsdns-00.co.uk")

type RecordKey = tuple[Labels, str, str]
type Wire = dict[str, Any]


@dataclass(frozen=True, slots=True)
class RecordSet:
    """A record set in raw and normalized form."""

    labels: Labels
    type: str
    identifier: str
    wire: Wire = field(compare=False)
    ttl: int | None
    values: frozenset[object]
    alias: tuple[object, ...] | None
    rest: tuple[tuple[str, str], ...]

    @property
    def key(self) -> RecordKey:
        return self.labels, self.type, self.identifier

    @property
    def policy(self) -> str | None:
        return next((each for each in POLICIES if each in self.wire), None)

    def to_response(self) -> Wire:
        return {**self.wire, "Name": format_name(self.labels)}


class HostedZone:
    """Records by name, type and set identifier."""

    def __init__(self, zone_id: str, labels: Labels, account: str, reference: str, comment: str, private: bool) -> None:
        self.id = zone_id
        self.labels = labels
        self.account = account
        self.reference = reference
        self.comment = comment
        self.private = private
        self.tags: dict[str, str] = {}
        self.records: dict[RecordKey, RecordSet] = {}
        self.quota = RECORD_SETS_QUOTA
        for wire in _apex(labels):
            record = parse_record_set(wire)
            self.records[record.key] = record

    @property
    def name(self) -> str:
        return format_name(self.labels)

    @property
    def is_empty(self) -> bool:
        return all(labels == self.labels and rdtype in {"NS", "SOA"} for labels, rdtype, _ in self.records)

    def sorted(self) -> list[RecordSet]:
        return sorted(self.records.values(), key=lambda each: (sort_key(each.labels), each.type, each.identifier))

    def page(self, start: tuple[str, str, str] | None, limit: int) -> tuple[list[RecordSet], RecordSet | None]:
        """Return one page from `start` (name, type, set identifier), and the first record set of the next page."""
        records = self.sorted()
        if start is not None:
            name, rdtype, identifier = start
            floor = (sort_key(parse_name(name)), rdtype, identifier)
            records = [each for each in records if (sort_key(each.labels), each.type, each.identifier) >= floor]
        return records[:limit], records[limit] if len(records) > limit else None

    def apply(self, changes: list[tuple[str, Wire]]) -> None:
        """Apply a batch atomically, or raise AwsError."""
        _check_limits(changes)
        errors: list[str] = []
        after = dict(self.records)
        for action, wire in changes:
            try:
                record = parse_record_set(wire)
            except InvalidValueError as error:
                errors.append(str(error))
                continue
            errors += self._change(after, action, record)
        errors = errors or list(self._check_order(changes))
        if len(after) > max(self.quota, len(self.records)):
            errors.append(f"Number of resource record sets limit of {self.quota} exceeded.")
        errors = errors or list(self._conflicts(after, {each for _, each in _keys(changes)}))
        if errors:
            raise invalid_batch(errors)
        self.records = after

    def _change(self, after: dict[RecordKey, RecordSet], action: str, record: RecordSet) -> Iterator[str]:
        named = f"resource record set [name='{format_name(record.labels)}', type='{record.type}']"
        if record.labels[-len(self.labels) :] != self.labels:
            yield f"RRSet with DNS name {format_name(record.labels)} is not permitted in zone {self.name}"
            return
        current = after.get(record.key)
        match action:
            case "CREATE" if current is not None:
                yield f"Tried to create {named} but it already exists"
            case "DELETE" if current is None:
                yield f"Tried to delete {named} but it was not found"
            case "DELETE" if current != record:
                yield f"Tried to delete {named} but the values provided do not match the current values"
            case "DELETE":
                if record.labels == self.labels and record.type in {"NS", "SOA"}:
                    yield f"A HostedZone must contain at least one {record.type} record for the zone itself."
                del after[record.key]
            case "CREATE" | "UPSERT":
                yield from self._check_alias_target(after, record)
                after[record.key] = record
            case _:
                raise invalid_input(f"1 validation error detected: Value '{action}' at 'action' is not an action")

    def _check_order(self, changes: list[tuple[str, Wire]]) -> Iterator[str]:
        """Check the rules that the result of a batch does not show."""
        earlier_targets: set[tuple[Labels | None, str]] = set()
        earlier_cnames: set[Labels] = set()
        for action, wire in changes:
            labels, rdtype = parse_name(wire["Name"]), wire["Type"]
            name = format_name(labels)
            if action == "UPSERT" and (labels, rdtype) in earlier_targets:
                yield f"Tried to create an alias that targets {name}, type {rdtype} in zone {self.id}, but that target was not found"
            if action == "DELETE" and rdtype != "CNAME" and labels in earlier_cnames:
                yield f"RRSet of type CNAME with DNS name {name} {CNAME_CONFLICT} {self.name}"
            if action != "DELETE" and "AliasTarget" in wire:
                earlier_targets.add((self._target_in_zone(parse_record_set(wire)), rdtype))
            if action != "DELETE" and rdtype == "CNAME":
                earlier_cnames.add(labels)

    def _target_in_zone(self, record: RecordSet) -> Labels | None:
        is_in_zone = record.alias is not None and record.alias[0] == self.id
        return parse_name(record.wire["AliasTarget"]["DNSName"]) if is_in_zone else None

    def _check_alias_target(self, records: dict[RecordKey, RecordSet], alias: RecordSet) -> Iterator[str]:
        """Check an alias against the changes before it, so a target must come first in its batch."""
        target = self._target_in_zone(alias)
        if target is None:
            return
        tried = f"Tried to create an alias that targets {format_name(target)}, type {alias.type} in zone {self.id}"
        if target[-len(self.labels) :] != self.labels:
            yield f"{tried}, but the alias target name does not lie within the target zone"
        if not any(key[:2] == (target, alias.type) for key in records):
            yield f"{tried}, but that target was not found"
        if alias.labels in self._follow(records, target, alias.type):
            named = f"RRSet of type {alias.type} with DNS name {format_name(alias.labels)}"
            yield f"{named} is not permitted as it creates a CNAME or alias loop in the zone."

    def _follow(self, records: dict[RecordKey, RecordSet], start: Labels, rdtype: str) -> set[Labels]:
        """Return `start` and the names that its aliases lead to."""
        reached, pending = set[Labels](), [start]
        while pending:
            name = pending.pop()
            reached.add(name)
            targets = (self._target_in_zone(each) for key, each in records.items() if key[:2] == (name, rdtype))
            pending += [each for each in targets if each is not None and each not in reached]
        return reached

    def _conflicts(self, after: dict[RecordKey, RecordSet], touched: set[Labels]) -> Iterator[str]:
        by_name: dict[Labels, list[RecordSet]] = {}
        for record in after.values():
            by_name.setdefault(record.labels, []).append(record)
        for labels in sorted(touched):
            records = by_name.get(labels, [])
            types = {each.type for each in records}
            name = format_name(labels)
            if "CNAME" in types and labels == self.labels:
                yield f"RRSet of type CNAME with DNS name {name} is not permitted at apex in zone {self.name}"
            elif "CNAME" in types and len(types) > 1:
                yield f"RRSet of type CNAME with DNS name {name} {CNAME_CONFLICT} {self.name}"
            if "NS" in types and labels[0] == b"*":
                yield f"RRSet of type NS with DNS name {name} is not permitted because it is a wildcard"
            for rdtype in sorted(types):
                yield from _check_group([each for each in records if each.type == rdtype and each.policy])
            for record in records:
                if record.type == "CNAME" and len(record.values) > 1:
                    yield f"The {name} CNAME record must have exactly one value"
                if not record.identifier and any(each.identifier and each.type == record.type for each in records):
                    message = "is not permitted because of a conflicting RRSet with a set identifier in zone"
                    yield f"RRSet with DNS name {name}, type {record.type} {message} {self.name}"


def _check_group(members: list[RecordSet]) -> Iterator[str]:
    """Check the record sets of one name and type that have a routing policy."""
    if not members:
        return
    policy = members[0].policy
    refused = f"RRSet with DNS name {format_name(members[0].labels)}, type {members[0].type} cannot be created as"
    if any(each.policy != policy for each in members):
        yield f"{refused} other RRSets exist with the same name and type."
    elif policy in EXCLUSIVE_POLICIES and len({repr(each.wire[policy]) for each in members}) < len(members):
        yield f"{refused} another RRSet has the same {policy}."
    elif policy == "Weight" and len({each.ttl for each in members if each.alias is None}) > 1:
        yield f"{refused} weighted sets must contain the same TTL."
    if len(members) > MAX_MEMBERS:
        yield f"{refused} the limit of {MAX_MEMBERS} RRSets with the same name and type is exceeded."


def _check_routing(wire: Wire) -> None:
    if len(wire.get("SetIdentifier", "")) > MAX_IDENTIFIER_CHARS:
        raise invalid_input(f"Value at 'setIdentifier' must have at most {MAX_IDENTIFIER_CHARS} characters")
    if not 0 <= int(wire.get("Weight", 0)) <= MAX_WEIGHT:
        raise invalid_input(f"Value at 'weight' must be between 0 and {MAX_WEIGHT}")
    if "MultiValueAnswer" in wire and "AliasTarget" in wire:
        raise invalid_input("A multivalue answer record set cannot be an alias")


def parse_record_set(wire: Wire) -> RecordSet:
    """Parse a ResourceRecordSet. Raises AwsError for schema errors and InvalidValueError for invalid values."""
    labels = parse_name(wire["Name"])
    rdtype = wire["Type"]
    alias = wire.get("AliasTarget")
    values = [each["Value"] for each in wire.get("ResourceRecords", ())]
    if alias is not None and (values or "TTL" in wire):
        raise invalid_input("Invalid XML ; an alias has neither TTL nor ResourceRecords")
    if alias is None and (not values or "TTL" not in wire):
        raise invalid_input("Invalid request: Expected exactly one of [AliasTarget, all of [TTL, and ResourceRecords]]")
    if any(len(value) > MAX_VALUE_CHARS for value in values):
        raise invalid_input(f"Value at 'value' failed to satisfy constraint: at most {MAX_VALUE_CHARS} characters")
    ttl = int(wire["TTL"]) if "TTL" in wire else None
    if ttl is not None and not 0 <= ttl <= 2147483647:
        raise invalid_input(f"Value '{ttl}' at 'ttl' failed to satisfy constraint")
    _check_routing(wire)
    if len(values) > MAX_VALUES:
        raise InvalidValueError(f"Number of resource records in a record set limit of {MAX_VALUES} exceeded.")
    checked = [check_value(rdtype, value) for value in values]
    if len(set(checked)) != len(checked):
        raise InvalidValueError(f"Duplicate Resource Record: '{values[0]}'")
    known = {"Name", "Type", "TTL", "ResourceRecords", "AliasTarget", "SetIdentifier"}
    return RecordSet(
        labels=labels,
        type=rdtype,
        identifier=wire.get("SetIdentifier", ""),
        wire=wire,
        ttl=ttl,
        values=frozenset(checked),
        alias=_alias(alias),
        rest=tuple(sorted((key, str(value)) for key, value in wire.items() if key not in known)),
    )


def _alias(target: Wire | None) -> tuple[object, ...] | None:
    if target is None:
        return None
    if not {"HostedZoneId", "DNSName", "EvaluateTargetHealth"} <= target.keys():
        raise invalid_input("An AliasTarget needs HostedZoneId, DNSName and EvaluateTargetHealth")
    zone_id = target["HostedZoneId"].removeprefix("/hostedzone/")
    if zone_id == CLOUDFRONT_ZONE_ID and str(target["EvaluateTargetHealth"]).lower() == "true":
        raise InvalidValueError("An alias to a CloudFront distribution cannot evaluate the health of its target")
    return zone_id, parse_name(target["DNSName"]), str(target["EvaluateTargetHealth"]).lower()


def _check_limits(changes: list[tuple[str, Wire]]) -> None:
    values = characters = 0
    for action, wire in changes:
        weight = 2 if action == "UPSERT" else 1
        records = wire.get("ResourceRecords", ())
        values += weight * max(1, len(records))
        characters += weight * sum(len(each["Value"]) for each in records)
    if not changes:
        raise invalid_input(
            "1 validation error detected: Value '[]' at 'changeBatch.changes' failed to satisfy constraint"
        )
    if values > MAX_BATCH_VALUES:
        raise invalid_batch([f"Number of records limit of {MAX_BATCH_VALUES} exceeded."])
    if characters > MAX_BATCH_CHARS:
        raise invalid_batch([f"Number of characters limit of {MAX_BATCH_CHARS} exceeded."])


def _keys(changes: list[tuple[str, Wire]]) -> Iterator[tuple[str, Labels]]:
    for action, wire in changes:
        try:
            yield action, parse_name(wire["Name"])
        except AwsError:
            continue


def _apex(labels: Labels) -> Iterator[Wire]:
    name = format_name(labels)
    servers = [{"Value": f"{server}."} for server in NAME_SERVERS]
    yield {"Name": name, "Type": "NS", "TTL": "172800", "ResourceRecords": servers}
    soa = f"{NAME_SERVERS[0]}. awsdns-hostmaster.amazon.com. 1 7200 900 1209600 86400"
    yield {"Name": name, "Type": "SOA", "TTL": "900", "ResourceRecords": [{"Value": soa}]}
