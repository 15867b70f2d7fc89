"""The DNSSEC page of a hosted zone."""

import io
import zipfile
from collections.abc import Mapping
from typing import Any

from aiohttp import web

from controllers.providers.hosted.dnssec.keys import Role
from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.cluster import dnssec_status, zone_path
from dns_api.cli.console.review import Dialog, report, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.cli.console.settings import read_own_zone, review_settings
from dns_api.operations.change.result import done
from dns_api.operations.change.setting import DNSSEC
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.zones.dnssec_keys import (
    ExportedKeys,
    can_roll_over,
    export_keys,
    is_requested,
    propose_no_ds,
    propose_rollover,
)
from dns_api.operations.zones.parent import has_automatic_delegation
from lib.kube.objects import ObjectKey


async def dnssec(request: Request) -> Page | Redirect | web.Response:
    zone, errors = await read_own_zone(request), dict[str, str]()
    status = dnssec_status(zone)
    if request.form.keys() & {DNSSEC.name, "export", "no-ds", "rollover"} and "back" not in request.form:
        with collect_errors(errors):
            return await _act(request, zone, status)
    shown = {
        "signing": status,
        "replaceable": [each for each in (Role.ZSK, Role.KSK) if can_roll_over(status, each)],
        "is_automatic": has_automatic_delegation(zone),
    }
    return Page("dnssec", zone=zone, errors=errors, **shown)


async def _act(request: Request, zone: StoredZone, status: Mapping[str, Any]) -> Page | Redirect | web.Response:
    path = f"{zone_path(zone)}/dnssec"
    if DNSSEC.name in request.form:
        return await review_settings(request, zone, {DNSSEC.name: [request.field(DNSSEC.name)]}, path)
    await request.require(zone, "manage_signing_keys", "use this zone's signing keys")
    if not status.get("keys"):
        raise CommandError(f"{zone.domain} has no keys. Sign it first.")
    if "export" in request.form:
        return await _export(request, zone, status["secret"]) if request.is_post else Page("key_export", zone=zone)
    if "no-ds" in request.form:
        proposal, heading, verb = propose_no_ds(zone), "Confirm that there is no DS record", "Confirm"
    elif role := next((each for each in Role if each == request.field("rollover")), None):
        proposal, heading, verb = propose_rollover(zone, role), f"Replace the {role}", "Start the rollover"
    else:
        raise CommandError("Select the key to replace.")
    if await is_requested(request.cluster.client, proposal):
        return report(done([], notes=["That has been requested already."]), path)
    return await review_change(request, proposal, Dialog(path, zone, heading, verb, cancel=path))


async def _export(request: Request, zone: StoredZone, secret: str) -> web.Response:
    namespace, _, name = secret.rpartition("/")
    archive = _archive(await export_keys(request.cluster.client, zone.domain, ObjectKey(namespace, name)))
    disposition = f"attachment; filename={request.path['zone']}-keys.zip"
    return web.Response(body=archive, content_type="application/zip", headers={"Content-Disposition": disposition})


def _archive(exported: ExportedKeys) -> bytes:
    files = dict(exported.files) | ({"WARNING.txt": f"{exported.warning}\n"} if exported.warning else {})
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, text in files.items():
            archive.writestr(name, text)  # Entries get mode 600.
    return buffer.getvalue()
