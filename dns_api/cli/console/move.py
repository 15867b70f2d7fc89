"""The page that moves a zone to another provider, class or server group."""

from contextlib import suppress

from controllers.api.group import ZONE_CLASSES
from controllers.api.zone import pending_move
from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.review import Dialog, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.cli.console.settings import read_own_zone
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.input.values import InputError
from dns_api.operations.read.moves import describe_move, is_moving
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import short_name
from dns_api.operations.zones.lifecycle import ZoneRequest, parse_provider
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import validate_server_group
from lib.zonemodel.name import Fqdn


async def move(request: Request) -> Page | Redirect:
    from dns_api.operations.move.report import report_move  # Loads every provider.

    zone, errors = await read_own_zone(request), dict[str, str]()
    if request.is_post and "back" not in request.form:
        with collect_errors(errors):
            verb, proposal = await _propose(request, zone)
            path = f"{zone_path(zone)}/move"
            return await review_change(request, proposal, Dialog(path, zone, verb, verb, has_form=True, cancel=path))
    report = await report_move(request.cluster, zone) if is_moving(zone) else None
    state = {"report": report, "last_move": describe_move(zone), "can_cancel": pending_move(zone) is not None}
    return Page("move", zone=zone, errors=errors, destinations=await _list_destinations(request, zone), **state)


async def _list_destinations(request: Request, zone: StoredZone) -> dict[str, str]:
    """Return a label for each other ZoneClass that the user can see, by its key."""
    labels = {"": "The built-in name servers"}
    with suppress(Forbidden):
        for each in await request.cluster.list_visible(ZONE_CLASSES):
            key, provider = ObjectKey.parse(each), each["spec"]["provider"]["name"].partition(".")[0]
            if key != zone.class_key:
                labels[str(key)] = f"{provider}, with the settings of {short_name(key)}"
    return labels


async def _propose(request: Request, zone: StoredZone) -> tuple[str, Proposal]:
    from dns_api.operations.move.proposals import propose_cancel, propose_finish, propose_start  # Loads every provider.

    reader, erase = request.cluster, "erase" in request.form
    match request.field("action"):
        case "finish":
            return "Finish the move", await propose_finish(reader, zone, erase=erase)
        case "cancel":
            return "Cancel the move", await propose_cancel(reader, zone, erase=erase)
        case _:
            return "Start the move", await propose_start(reader, zone, _read_destination(request, zone))


def _read_destination(request: Request, zone: StoredZone) -> ZoneRequest:
    zone_class, group, servers = (request.field(each) for each in ("zone-class", "server-group", "name-server"))
    if zone_class and (group or servers):
        raise InputError("zone-class", "this destination has its own name servers; leave the other fields empty")
    if group and (error := validate_server_group(group)):
        raise InputError("server-group", error)
    return ZoneRequest(
        Fqdn(zone.domain),
        zone.meta.namespace,
        zone_class=zone_class or None,
        provider=parse_provider("" if zone_class else "hosted"),
        name_servers=servers.split(),
        server_group=group,
    )
