"""The Route 53 operations of the fake."""

import string
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from random import Random
from typing import Any

from lib.base import system
from lib.base.timestamp import utc_now
from tests.controllers.providers.route53.fake.errors import (
    AwsError,
    invalid_input,
    no_such_zone,
    prior_request_not_complete,
)
from tests.controllers.providers.route53.fake.name import Labels, format_name, parse_name, sort_key
from tests.controllers.providers.route53.fake.zone import NAME_SERVERS, HostedZone

ALPHABET = string.ascii_uppercase + string.digits
MAX_PAGE_ITEMS = 300
MAX_ID_CHARS = 32
MAX_TAGS_PER_CALL = 10
MAX_TAGS = 50

type Body = dict[str, Any]


@dataclass(slots=True)
class Change:
    """A change that is PENDING until the Unix time `insync_at`. `is_confirmed` once GetChange has said INSYNC."""

    id: str
    zone_id: str
    insync_at: float
    is_confirmed: bool = False
    submitted: str = field(default_factory=lambda: utc_now().strftime("%Y-%m-%dT%H:%M:%SZ"))

    @property
    def is_pending(self) -> bool:
        return system.time() < self.insync_at

    def info(self) -> Body:
        status = "INSYNC" if self.is_confirmed else "PENDING"
        return {"Id": f"/change/{self.id}", "Status": status, "SubmittedAt": self.submitted}


class Route53:
    """The Route 53 state of all accounts.

    Attributes:
        pending_s: Returns for how long the next change is PENDING. Users of the service report 10 to 120 s.
        refuses_while_pending: A zone with a pending change answers PriorRequestNotComplete.
        page_limit: Caps the size of record set pages.
    """

    def __init__(self) -> None:
        self.zones: dict[str, HostedZone] = {}
        self.changes: dict[str, Change] = {}
        self.pending_s: Callable[[], float] = lambda: 0.0
        self.refuses_while_pending = False
        self.page_limit = MAX_PAGE_ITEMS
        self._ids = Random(0)  # A simulation must get the same IDs in every run.
        self._references: set[tuple[str, str]] = set()

    def zone(self, account: str, zone_id: str) -> HostedZone:
        found = self.zones.get(zone_id)
        if found is None or found.account != account:
            raise no_such_zone(zone_id)
        return found

    def create_hosted_zone(self, account: str, request: Body) -> Body:
        labels, reference = _zone_name(request["Name"]), request["CallerReference"]
        if (account, reference) in self._references:
            message = "A hosted zone has already been created with the specified caller reference."
            raise AwsError("HostedZoneAlreadyExists", message, 409)
        if not 1 <= len(reference) <= 128:
            raise invalid_input("The caller reference must have 1 to 128 characters")
        if len(labels) == 1 and labels[0] in {b"com", b"net", b"org"}:
            message = f"A conflicting domain already exists: {format_name(labels)} is reserved by AWS"
            raise AwsError("ConflictingDomainExists", message, 400)
        config = request.get("HostedZoneConfig", {})
        zone_id = self._new_id("Z")
        private = "VPC" in request
        zone = HostedZone(zone_id, labels, account, reference, config.get("Comment", ""), private)
        self.zones[zone_id] = zone
        self._references.add((account, reference))
        return {
            "HostedZone": _to_response(zone),
            "ChangeInfo": self._new_change(zone_id).info(),
            "DelegationSet": {"NameServers": list(NAME_SERVERS)},
        }

    def get_hosted_zone(self, account: str, zone_id: str) -> Body:
        zone = self.zone(account, zone_id)
        response: Body = {"HostedZone": _to_response(zone)}
        if not zone.private:
            response["DelegationSet"] = {"NameServers": list(NAME_SERVERS)}
        return response

    def delete_hosted_zone(self, account: str, zone_id: str) -> Body:
        zone = self.zone(account, zone_id)
        if not zone.is_empty:
            message = "The specified hosted zone contains non-required resource record sets and so cannot be deleted."
            raise AwsError("HostedZoneNotEmpty", message, 400)
        del self.zones[zone_id]
        return {"ChangeInfo": self._new_change(zone_id).info()}

    def list_hosted_zones(self, account: str, query: dict[str, str]) -> Body:
        limit = _limit(query, 100, 100)
        zones = sorted(self._zones_in(account), key=lambda zone: zone.id)
        zones = [zone for zone in zones if zone.id >= query.get("marker", "")]
        return {
            "HostedZones": [_to_response(zone) for zone in zones[:limit]],
            "IsTruncated": len(zones) > limit,
            "NextMarker": zones[limit].id if len(zones) > limit else None,
            "MaxItems": str(limit),
        }

    def list_hosted_zones_by_name(self, account: str, query: dict[str, str]) -> Body:
        limit = _limit(query, 100, 100)
        zones = sorted(self._zones_in(account), key=lambda zone: (sort_key(zone.labels), zone.id))
        if "hostedzoneid" in query and "dnsname" not in query:
            raise invalid_input("A hosted zone ID needs a DNS name")
        if "dnsname" in query:
            floor = (sort_key(parse_name(query["dnsname"])), query.get("hostedzoneid", ""))
            zones = [zone for zone in zones if (sort_key(zone.labels), zone.id) >= floor]
        response: Body = {
            "HostedZones": [_to_response(zone) for zone in zones[:limit]],
            "DNSName": query.get("dnsname"),
            "HostedZoneId": query.get("hostedzoneid"),
            "IsTruncated": len(zones) > limit,
            "MaxItems": str(limit),
        }
        if len(zones) > limit:
            response["NextDNSName"], response["NextHostedZoneId"] = zones[limit].name, zones[limit].id
        return response

    def list_record_sets(self, account: str, zone_id: str, query: dict[str, str]) -> Body:
        zone = self.zone(account, zone_id)
        limit = min(_limit(query, MAX_PAGE_ITEMS, MAX_PAGE_ITEMS), self.page_limit)
        if "type" in query and "name" not in query:
            raise invalid_input("A record type needs a record name")
        start = (query["name"], query.get("type", ""), query.get("identifier", "")) if "name" in query else None
        records, following = zone.page(start, limit)
        response: Body = {
            "ResourceRecordSets": [record.to_response() for record in records],
            "IsTruncated": following is not None,
            "MaxItems": str(limit),
        }
        if following is not None:
            response["NextRecordName"], response["NextRecordType"] = format_name(following.labels), following.type
            response["NextRecordIdentifier"] = following.identifier or None
        return response

    def change_record_sets(self, account: str, zone_id: str, request: Body) -> Body:
        zone = self.zone(account, zone_id)
        if self.refuses_while_pending and self.pending_changes(zone_id):
            raise prior_request_not_complete()
        batch = request.get("ChangeBatch") or {}
        zone.apply([(each["Action"], each["ResourceRecordSet"]) for each in batch.get("Changes", ())])
        return {"ChangeInfo": self._new_change(zone_id).info()}

    def get_change(self, change_id: str) -> Body:
        if len(change_id) > MAX_ID_CHARS:
            raise invalid_input(f"Member must have length less than or equal to {MAX_ID_CHARS}")
        change = self.changes.get(change_id)
        if change is None:
            raise AwsError("NoSuchChange", f"Could not find resource with ID: {change_id}", 404)
        change.is_confirmed = not change.is_pending
        return {"ChangeInfo": change.info()}

    def change_tags(self, account: str, zone_id: str, request: Body) -> Body:
        zone = self.zone(account, zone_id)
        added, removed = request.get("AddTags", []), request.get("RemoveTagKeys", [])
        if len(added) > MAX_TAGS_PER_CALL or len(removed) > MAX_TAGS_PER_CALL or not (added or removed):
            raise invalid_input(f"Between 1 and {MAX_TAGS_PER_CALL} tags can be added or removed in one call")
        tags = {key: value for key, value in zone.tags.items() if key not in removed}
        tags |= {each["Key"]: each.get("Value", "") for each in added}
        if len(tags) > MAX_TAGS or any(len(key) > 128 or len(value) > 256 for key, value in tags.items()):
            raise invalid_input("Too many tags, or tags that are too long")
        zone.tags = tags
        return {}

    def list_tags(self, account: str, zone_id: str) -> Body:
        tags = [{"Key": key, "Value": value} for key, value in sorted(self.zone(account, zone_id).tags.items())]
        return {"ResourceTagSet": {"ResourceType": "hostedzone", "ResourceId": zone_id, "Tags": tags}}

    def pending_changes(self, zone_id: str) -> list[Change]:
        return [each for each in self.changes.values() if each.zone_id == zone_id and each.is_pending]

    def complete_changes(self) -> None:
        """Mark all changes INSYNC."""
        for change in self.changes.values():
            change.insync_at = 0.0

    def _zones_in(self, account: str) -> Iterator[HostedZone]:
        return (zone for zone in self.zones.values() if zone.account == account)

    def _new_id(self, prefix: str) -> str:
        return prefix + "".join(self._ids.choices(ALPHABET, k=20))

    def _new_change(self, zone_id: str) -> Change:
        change_id = self._new_id("C")
        change = self.changes[change_id] = Change(change_id, zone_id, system.time() + self.pending_s())
        return change


def _zone_name(text: str) -> Labels:
    try:
        return parse_name(text)
    except AwsError as error:
        raise AwsError("InvalidDomainName", error.message, 400) from error


def _limit(query: dict[str, str], default: int, highest: int) -> int:
    text = query.get("maxitems", str(default))
    if not text.isdecimal() or not int(text) >= 1:
        raise invalid_input(f"Invalid MaxItems: {text}")
    return min(int(text), highest)


def _to_response(zone: HostedZone) -> Body:
    return {
        "Id": f"/hostedzone/{zone.id}",
        "Name": zone.name,
        "CallerReference": zone.reference,
        "Config": {"Comment": zone.comment or None, "PrivateZone": zone.private},
        "ResourceRecordSetCount": len(zone.records),
    }
