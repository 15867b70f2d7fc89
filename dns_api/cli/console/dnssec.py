"""The DNSSEC page of a hosted zone."""

from __future__ import annotations

import io
import zipfile
from collections.abc import Mapping
from typing import Any

from aiohttp import web

from controllers.providers.hosted.dnssec.keys import Role
from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.cluster import dnssec_status, zone_path
from dns_api.cli.console.review import report
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.cli.console.settings import read_own_zone, review_settings
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.zones.dnssec_keys import (
    ExportedKeys,
    awaits_ds_removal,
    confirm_no_ds,
    export_keys,
    start_rollover,
)
from dns_api.operations.zones.setting import DNSSEC
from lib.kube.objects import ObjectKey


async def dnssec(request: Request) -> Page | Redirect | web.Response:
    zone, errors = await read_own_zone(request), dict[str, str]()
    status = dnssec_status(zone)
    if request.is_post and "back" not in request.form:
        with collect_errors(errors):
            return await _act(request, zone, status)
    shown = {"signing": status, "awaits_ds_removal": bool(status) and awaits_ds_removal(status)}
    return Page("dnssec", zone=zone, errors=errors, **shown)


async def _act(request: Request, zone: StoredZone, status: Mapping[str, Any]) -> Page | Redirect | web.Response:
    client, domain, path = request.cluster.client, zone.domain, f"{zone_path(zone)}/dnssec"
    if DNSSEC.name in request.form:
        return await review_settings(request, zone, {DNSSEC.name: [request.field(DNSSEC.name)]}, path)
    if not status.get("keys"):
        raise CommandError(f"{domain} has no keys. Sign it first.")
    if "export" in request.form:
        namespace, _, name = status["secret"].rpartition("/")
        archive = _archive(await export_keys(client, domain, ObjectKey(namespace, name)))
        disposition = f"attachment; filename={request.path['zone']}-keys.zip"
        return web.Response(body=archive, content_type="application/zip", headers={"Content-Disposition": disposition})
    if "no-ds" in request.form:
        return report(await confirm_no_ds(client, zone.key, status), path)
    role = Role.KSK if request.field("rollover") == Role.KSK else Role.ZSK
    if request.field("rollover") != role:
        raise CommandError("Select an action.")
    return report(await start_rollover(client, domain, status, role), path)


def _archive(exported: ExportedKeys) -> bytes:
    files = dict(exported.files) | ({"WARNING.txt": f"{exported.warning}\n"} if exported.warning else {})
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, text in files.items():
            archive.writestr(name, text)  # Entries get mode 600.
    return buffer.getvalue()
