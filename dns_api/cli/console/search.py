"""The page that finds records in all zones, and replaces an address or network in them."""

from __future__ import annotations

from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.pages import paginate, search_records
from dns_api.cli.console.review import Dialog, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.diagnose.health import Health
from dns_api.operations.input.networks import parse_network
from dns_api.operations.output.ordering import zone_order
from dns_api.operations.read.apex import ApexRecord
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from dns_api.operations.renumber import Renumbering, propose_renumbering


async def search(request: Request) -> Page | Redirect:
    cluster, query, errors = request.cluster, request.field("value"), dict[str, str]()
    if request.is_post and "back" not in request.form:
        with collect_errors(errors):
            return await _replace(request)
    rows: list[tuple[StoredZone, Record | ApexRecord]] = []
    zones = await cluster.list_zones() if query else []
    records = await cluster.records(*zones) if zones else []
    for zone in sorted(zones, key=lambda each: zone_order(each.domain)):
        own = [each for each in records if each.zone_key == zone.key]
        rows += ((zone, each) for each in search_records(await cluster.apex_records(zone, own), query, ""))
        rows += ((zone, each) for each in search_records(own, query, ""))
    shown = {"page": paginate(request, rows), "is_network": parse_network(query) is not None}
    health = await cluster.health(zones) if zones else Health()
    return Page("search", health=health, errors=errors, **shown)


async def _replace(request: Request) -> Page | Redirect:
    mapping = Renumbering.parse(request.field("value"), request.field("new"))
    proposal = await propose_renumbering(request.cluster, mapping, force="force" in request.form)
    dialog = Dialog(f"/search?value={mapping.new}", has_form=True, leftovers_path=f"/search?value={mapping.old}")
    return await review_change(request, proposal, dialog)
