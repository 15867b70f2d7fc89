"""The page that finds records in all zones, and replaces an address or network in them."""

from __future__ import annotations

from contextlib import suppress

from cli.console.changes import WAIT_S, collect_errors
from cli.console.pages import paginate, search_records
from cli.console.server import Page, Redirect, Request
from kube.errors import KubeError
from kube.objects import ObjectKey
from operations.read.apex import ApexRecord
from operations.read.manifests import Manifest, zone_ref_key
from operations.read.search import parse_network
from operations.read.store import Record
from operations.records.renumber import Renumbering, apply_renumbering, plan_renumbering, wait_for_renumbering


async def search(request: Request) -> Page | Redirect:
    cluster, query, errors = request.cluster, request.field("value"), dict[str, str]()
    if request.is_post:
        with collect_errors(errors):
            return await _replace(request)
    rows: list[tuple[Manifest, Record | ApexRecord]] = []
    zones = await cluster.list_zones() if query else []
    records = await cluster.records(*zones) if zones else []
    for zone in zones:
        own = [each for each in records if zone_ref_key(each.manifest) == ObjectKey.parse(zone)]
        rows += ((zone, each) for each in search_records(await cluster.apex_records(zone, own), query, ""))
        rows += ((zone, each) for each in search_records(own, query, ""))
    shown = {"page": paginate(request, rows), "is_network": parse_network(query) is not None}
    return Page("search", 422 if errors else 200, errors=errors, **shown)


async def _replace(request: Request) -> Page | Redirect:
    client, mapping = request.cluster.client, Renumbering.parse(request.field("value"), request.field("new"))
    plan = await plan_renumbering(request.cluster, mapping, force="force" in request.form)
    if request.field("confirm") != plan.token:
        conflict, skipped = "confirm" in request.form, plan.plain_skipped
        return Page("replace", 409 if conflict else 200, plan=plan, skipped=skipped, conflict=conflict)
    applied, state = await apply_renumbering(client, plan), "Check the status below for progress."
    with suppress(KubeError):  # The write succeeded even if the user cannot watch it.
        if not await wait_for_renumbering(client, applied, WAIT_S):
            state = "The change is live."
    return Redirect(f"/search?value={mapping.new}", f"Saved the new addresses. {state}")
