"""Give a new Zone explicit selectors if another Zone of its domain has none.

Two Zones without selectors could both publish a source. The manager leaves the sources with the Zone that has their
records, but a cluster that is rebuilt from the same manifests has no records, and then publishes nothing.
"""

from contextlib import suppress
from typing import Final

from controllers.api.group import GROUP
from controllers.api.zone_sources import ALL_SOURCES
from controllers.api.zone_tree import Servers, may_widen_audience
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.reader import fetch_zones
from dns_api.operations.read.selection import with_domain
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest

PUBLIC_LABEL: Final = f"{GROUP}/public"
"""The label by which a source gets into a public view that has no other selector yet."""


async def choose_view_settings(client: Client, zone: StoredZone, servers: Servers) -> tuple[Manifest, list[str]]:
    """Return the spec fields that set a new Zone apart from the domain's other views, and notes that explain them.

    Neither selector takes a source away from another view. Raises KubeError.
    """
    views = await _list_other_views(client, zone)
    first = next((each for each in views if not (each.spec.sources or ALL_SOURCES).has_selectors), None)
    if first is None:
        return {}, []
    command = f"dns-api zone sources {zone.key} --select ingress-class=CLASS"
    if any(may_widen_audience(servers, servers_of(each)) for each in views):
        # The names of another view may be private, so only a deliberate step may put one of them into this view.
        selector = {"labels": {"matchLabels": {PUBLIC_LABEL: "true"}}}
        note = f"Zone {zone.key} publishes only the sources with the label {PUBLIC_LABEL}=true. To add more, run `{command}`."
        return {"sources": {"fallback": [selector]}}, [note]

    fields: Manifest = {"sources": {"select": [{}]}}
    notes = [f"Zone {zone.key} publishes all sources, and Zone {first.key} keeps its own. To choose, run `{command}`."]
    # Without these grants, every hostname of another namespace would report that the new view refuses it.
    if shared := {
        name: each
        for name, each in first.manifest["spec"].items()
        if name in ("allowedRecordSets", "evictions") and each
    }:
        notes.append(f"It gets the grants of Zone {first.key}.")
    return fields | shared, notes


async def _list_other_views(client: Client, zone: StoredZone) -> list[StoredZone]:
    """Return the Zones that compete with a new Zone for the sources of its domain."""
    if zone.spec.read_only_reason is not None:
        return []
    views: list[StoredZone] = []
    with suppress(Forbidden):
        views = await fetch_zones(client, zone.meta.namespace, with_domain([zone.domain]))
    writable = (each for each in views if each.spec.read_only_reason is None and not each.meta.deleting)
    return [each for each in writable if each.domain == zone.domain]
