"""The pages that give names to a team, or end a claim on a name: grants, evictions and withdrawals."""

from functools import partial
from typing import Final

from controllers.api.grant_access import list_access
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from dns_api.cli.console.changes import FIELD_MANAGER, collect_errors
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.pages import paginate
from dns_api.cli.console.permissions import namespace_for_records
from dns_api.cli.console.review import Dialog, report, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.result import Deed, Verb, done
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.installation import is_embedded_api
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import relative_name
from dns_api.operations.records.withdrawal import NOT_YET_FREE, create_waiver, create_withdrawal, parse_reservation
from dns_api.operations.zones.eviction import describe_eviction, evictions_of, parse_eviction, propose_eviction
from dns_api.operations.zones.grants import DEFAULT_TYPES, GrantRequest, propose_grant, propose_grant_removal
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX

_EXTENTS: Final = {
    "both": "This name and all names below it",
    "name": "Only this name",
    "below": "Only the names below it",
}
_COMMON_TYPES: Final = (*DEFAULT_TYPES, "MX", "SRV", "CAA", "HTTPS", "PTR", "NS")


async def grants(request: Request) -> Page | Redirect:
    zone, errors = await request.cluster.zone(request.path), dict[str, str]()
    if not zone.is_readable:
        raise CommandError("Only the owner of a zone can see and change its grants.")
    # In a Kubernetes cluster, a namespace means much more than DNS, and other tools create it.
    adds_teams = (await request.may(zone)).manage_installation and await is_embedded_api(request.cluster.client)
    if request.is_post:
        await request.require(zone, "share_zone", "change who may publish in this zone")
        is_removal, path = "remove" in request.form, f"{zone_path(zone)}/grants"
        with collect_errors(errors):
            if "back" not in request.form:
                propose = propose_grant_removal if is_removal else partial(propose_grant, creates_namespace=adds_teams)
                proposal = await propose(request.cluster.client, zone, _read_grant(request, zone), force=False)
                verb = "Remove" if is_removal else "Grant"
                dialog = Dialog(path, zone, verb=verb, has_form=not is_removal, cancel=path)
                return await review_change(request, proposal, dialog)
    shown = {"entries": list_access(zone), "extents": _EXTENTS, "types": _COMMON_TYPES, "adds_teams": adds_teams}
    return Page("grants", zone=zone, errors=errors, form=_fill_grant_form(request), **shown)


def _fill_grant_form(request: Request) -> dict[str, str]:
    """The button of a problem names its types in the field `type`. Those that have a checkbox move there."""
    is_filled = "extent" in request.form and "remove" not in request.form
    form = dict(request.form) if is_filled else {}
    if is_filled and request.is_post:
        return form
    types = form.get("type", "").replace(",", " ").split() or DEFAULT_TYPES
    form["type"] = ", ".join(each for each in types if each not in _COMMON_TYPES)
    return form | {f"type-{each}": "on" for each in types}


def _read_grant(request: Request, zone: StoredZone) -> GrantRequest:
    """Read the form that adds a grant, or that of a Remove button, which has no extent. Raises CommandError."""
    types = [each for each in _COMMON_TYPES if f"type-{each}" in request.form]
    types += request.field("type").replace(",", " ").split()
    if not types:
        raise InputError("type", "choose at least one record type")
    name, extent = request.field("name"), request.field("extent")
    names = [name]
    if name and extent in ("both", "below") and not name.startswith("*"):
        below = f"*.{relative_name(name, zone)}".removesuffix(f".{APEX}")
        names = [name, below] if extent == "both" else [below]
    return GrantRequest.parse(zone, request.field("namespace"), names, types)


async def evictions(request: Request) -> Page | Redirect:
    zone, errors = await request.cluster.zone(request.path), dict[str, str]()
    if not zone.is_readable:
        raise CommandError("Only the owner of a zone can evict records.")
    if request.is_post:
        with collect_errors(errors):
            entry = parse_eviction(zone, request.field("namespace"), request.field("name"), request.field("type"))
            lift = "lift" in request.form
            proposal = await propose_eviction(request.cluster.client, zone, entry, lift=lift)
            path = f"{zone_path(zone)}/evictions"
            return await review_change(
                request, proposal, Dialog(path, zone, verb="Lift" if lift else "Evict", cancel=path)
            )
    shown = {"entries": evictions_of(zone), "describe": describe_eviction}
    return Page("evictions", zone=zone, errors=errors, **shown)


async def withdrawals(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await request.cluster.zone(request.path), dict[str, str]()
    listed = await request.cluster.list_visible(RECORD_WITHDRAWALS, request.path["namespace"])
    found = {str(ObjectKey.parse(each)): each for each in listed if zone_ref_key(each) == zone.key}
    waived, path = found.get(request.field("waive")), f"{zone_path(zone)}/withdrawals"
    with collect_errors(errors):
        if request.is_post and waived:
            reservation = parse_reservation(request.field("reservation"), request.field("uid"))
            key = ObjectKey.parse(waived)
            await create_waiver(client, key, key.name, request.field("reason"), reservation)
            return report(done([Deed(Verb.CREATE, f"the waiver {key.name}")], notes=[NOT_YET_FREE]), path)
        if request.is_post:
            namespace, name = namespace_for_records(request.cluster, zone), request.field("name") or APEX
            await create_withdrawal(client, zone, namespace, name, request.field("address"), FIELD_MANAGER)
            subject = f"the verification that {name} no longer has {request.field('address')}"
            return report(done([Deed(Verb.REQUEST, subject)]), path)
    page = paginate(request, list(found.items()))
    return Page("withdrawals", zone=zone, errors=errors, page=page, waived=waived)
