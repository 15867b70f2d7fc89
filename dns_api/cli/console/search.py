"""The page that finds records in all zones, and replaces an address or network in them."""

from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.cluster import record_path
from dns_api.cli.console.pages import paginate
from dns_api.cli.console.review import Dialog, review_change
from dns_api.cli.console.rows import Row, RowCache, build_apex_rows, select_rows
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.diagnose.health import Health
from dns_api.operations.input.networks import parse_network
from dns_api.operations.output.ordering import zone_order
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.search import Query
from dns_api.operations.read.store import group_by_zone
from dns_api.operations.renumber import Renumbering, propose_renumbering


async def search(request: Request) -> Page | Redirect:
    cluster, query, errors = request.cluster, request.field("value"), dict[str, str]()
    if request.is_post and "back" not in request.form:
        with collect_errors(errors):
            return await _replace(request)
    zones = await cluster.list_zones() if query else []
    records, health = await cluster.records_and_health(zones) if zones else ([], Health())
    members = group_by_zone(records)
    rows: list[tuple[StoredZone, Row]] = []
    words = Query(query, has_full_names=True)
    for zone in sorted(zones, key=lambda each: zone_order(each.domain)):
        own = RowCache().build(members[zone.key]) + build_apex_rows(await cluster.apex_records(zone, members[zone.key]))
        rows += ((zone, each) for each in select_rows(own, words, "", health))
    page = paginate(request, rows)
    listed = {zone.key: zone for zone, _ in page["rows"]}
    editable = {key for key, zone in listed.items() if (await request.may(zone)).edit_records}
    shown = {"page": page, "is_network": parse_network(query) is not None, "editable": editable}
    return Page("search", health=health, errors=errors, record_path=record_path, **shown)


async def _replace(request: Request) -> Page | Redirect:
    mapping = Renumbering.parse(request.field("value"), request.field("new"))
    proposal = await propose_renumbering(request.cluster, mapping, force="force" in request.form)
    old = f"/search?value={mapping.old}"
    dialog = Dialog(f"/search?value={mapping.new}", has_form=True, cancel=old, leftovers_path=old)
    return await review_change(request, proposal, dialog)
