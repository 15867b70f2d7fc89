"""The grant that lets every namespace publish in a zone, and the takeovers of hostnames, for the CLI and the web console."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from controllers.api.grant_access import list_access
from controllers.api.grants import grant_limits, matches_name
from controllers.api.group import NAMESPACES
from controllers.api.zone import ANY_NAME, HOSTNAMES, Takeover
from controllers.api.zone_unit import ZoneUnit, parse_zone_unit
from dns_api.operations.change.diff import Row
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.input.values import InputError
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import list_units, relative_name, require_writable
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.names import validate_dns1123_label
from lib.kube.objects import Manifest, ObjectMeta
from lib.zonemodel.name import OwnerName, owner_fqdn, relative_to

FIELD: Final = "allow-all-namespaces"
"""The name of the flag and of the form field."""
TAKEOVER_FIELD: Final = "take-over"
_MAX_LISTED: Final = 10


def allows_all_namespaces(zone: StoredZone) -> bool:
    return any(map(_is_for_all, _grants_of(zone)))


async def propose_sharing(client: Client, zone: StoredZone, *, allowed: bool, force: bool) -> Proposal:
    """Propose to add or remove the grant for all namespaces. Other grants stay. Raises CommandError or KubeError."""
    grants = [each for each in _grants_of(zone) if not _is_for_all(each)]
    notes = [f"The records of namespaces without another grant will stay in {zone.domain}, but be frozen."]
    if allowed:
        require_writable(zone)
        grants.append({"namespaces": {"from": "All"}})
        notes = [
            f"Every namespace will be able to publish A, AAAA and CNAME records below {zone.domain}.",
            "The apex, wildcards and names with an underscore need a grant of their own.",
        ]
    patch = {} if allows_all_namespaces(zone) == allowed else {"allowedRecordSets": grants or None}
    step = await PatchZone.build(client, zone, patch, force=force)
    row = Row("Grant", "", *([str(access) for access in list_access(each)] for each in (zone, step.result)))
    return replace(step, rows=[row] if row.is_changed else []).propose(notes)


def describe_takeovers(zone: StoredZone) -> list[str]:
    """Return the entries of `spec.takeovers` as NAMESPACE/NAME."""
    return [f"{each.namespace}/{each.name}" for each in zone.spec.takeovers or ()]


async def propose_takeovers(
    client: Client, zone: StoredZone, values: Sequence[str], *, remove: bool, force: bool
) -> Proposal:
    """Propose to add or remove takeovers, given as NAMESPACE/NAME. Raises InputError, CommandError or KubeError."""
    current = list(zone.spec.takeovers or ())
    entries, notes = list(current), []
    given = list(dict.fromkeys(_parse_takeover(zone, each) for each in values))
    units = [] if remove else [parse_zone_unit(each) for each in await list_units(client, zone.key)]
    for entry in given:
        hostname = owner_fqdn(OwnerName(entry.name), zone.domain)
        if remove and entry not in current:
            listed = format_list(describe_takeovers(zone), _MAX_LISTED) or "none"
            raise InputError(
                TAKEOVER_FIELD, f"the Zone does not give {hostname} to {entry.namespace}; it lists {listed}"
            )
        if any(each.name == entry.name and each != entry for each in given):
            raise InputError(TAKEOVER_FIELD, f"{hostname} can go to only one namespace")
        entries = [each for each in entries if each.name != entry.name]
        if not remove:
            entries.append(entry)
            notes.append(
                f"When namespace {entry.namespace} requests {hostname}, its targets replace the A, AAAA and CNAME records "
                "that the provider has there. Their values are not saved."
            )
            if obstacle := await _find_obstacle(client, zone, entry, units):
                notes.append(f"The takeover of {hostname} has no effect now, because {obstacle}.")
    patch = {} if set(entries) == set(current) else {"takeovers": [each.dump() for each in entries] or None}
    step = await PatchZone.build(client, zone, patch, force=force)
    return step.showing("Takeovers", lambda each: ", ".join(describe_takeovers(each)) or "none").propose(notes)


async def _find_obstacle(client: Client, zone: StoredZone, entry: Takeover, units: Sequence[ZoneUnit]) -> str | None:
    """Return why a namespace cannot get the hostname of a takeover, as far as the user may read that."""
    if is_hosted(zone):
        return "a hosted zone has no records besides its RecordSets"
    for unit in units:
        with_records = {each.key for each in unit.status.record_sets if each.has_records}
        for item in unit.spec.record_sets:
            is_other_tenants = (
                item.name == entry.name and item.type in HOSTNAMES.types and item.tenant != entry.namespace
            )
            if is_other_tenants and item.key in with_records:
                return f"namespace {item.tenant} publishes that hostname; see `dns-api zone evict`"
    try:
        labels = ObjectMeta.parse(await client.get(NAMESPACES, name=entry.namespace)).labels
    except NotFound:
        return f"namespace {entry.namespace} does not exist"
    except Forbidden:
        return None
    is_granted = any(grant_limits(zone, labels, entry.name, each) for each in HOSTNAMES.types)
    if is_granted or entry.namespace == zone.meta.namespace:
        return None
    return f"the zone does not share that name with {entry.namespace}"


def _parse_takeover(zone: StoredZone, text: str) -> Takeover:
    namespace, _, name = text.strip().partition("/")
    if not name or validate_dns1123_label(namespace):
        raise InputError(TAKEOVER_FIELD, f"expected NAMESPACE/NAME, such as shop/www, got {text!r}")
    return Takeover(name=relative_name(name, zone), namespace=namespace)


def inherit_sharing(parent: StoredZone, child: StoredZone) -> Manifest:
    """Return the spec fields that keep a new child's names open to the namespaces that can use them in the parent.

    Other grants are left out, because their patterns are relative to the parent.
    """
    cut = child.domain.removesuffix(f".{parent.domain}")
    grants = [each for each in _grants_of(parent) if _is_open_throughout(each)]
    if not grants or parent.key.namespace != child.key.namespace or not matches_name(HOSTNAMES, cut):
        return {}
    evictions = []
    for each in parent.spec.evictions or ():
        if each.name is None:
            evictions.append(each.dump())
        elif name := relative_to(owner_fqdn(OwnerName(each.name), parent.domain), child.domain):
            evictions.append(each.dump() | {"name": name})
    return {"allowedRecordSets": grants} | ({"evictions": evictions} if evictions else {})


def _grants_of(zone: StoredZone) -> list[Manifest]:
    return list(zone.manifest["spec"].get("allowedRecordSets") or ())


def _is_open_throughout(grant: Manifest) -> bool:
    """Return whether a grant is open, and means the same in a child zone."""
    if "records" not in grant:
        return _is_for_all(grant)
    return bool(grant.get("open")) and all(each["name"]["pattern"] == ANY_NAME for each in grant["records"])


def _is_for_all(grant: Manifest) -> bool:
    return bool(grant.get("namespaces", {}).get("from") == "All")
