"""The page for a zone's update keys. A secret is shown only in the response that creates it."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from cli.console.changes import collect_errors, namespace_for_records
from cli.console.cluster import zone_path
from cli.console.server import Page, Redirect, Request
from controllers.api.update_key import UPDATE_KEYS, uses_http
from controllers.core.providercontract.field import is_subdomain
from kube.errors import AlreadyExists
from kube.objects import Manifest, ObjectKey
from operations.access.key_formats import KeyFormat, format_key
from operations.access.update_keys import KeyRequest, create_key, delete_key, find_server
from operations.output.errors import CommandError
from operations.read.manifests import zone_ref_key
from operations.read.objects import StoredZone
from operations.read.switches import find_key_warnings
from operations.read.values import InputError


async def keys(request: Request) -> Page | Redirect:
    zone, errors = await request.cluster.zone(request.path), dict[str, str]()
    listed = await request.cluster.list_visible(UPDATE_KEYS, request.path["namespace"])
    found = {str(ObjectKey.parse(each)): each for each in listed if zone_ref_key(each) == zone.key}
    revoked = found.get(request.field("revoke"))
    if request.is_post:
        with collect_errors(errors):
            if "revoke" not in request.form:
                return await _create(request, zone)
            if revoked:
                await delete_key(request.cluster.client, ObjectKey.parse(revoked))
            return Redirect(f"{zone_path(zone)}/keys", "Revoked the key. Its records are kept.")
    has_http = any(uses_http(each["spec"]) for each in found.values())
    off = await find_key_warnings(request.cluster.client, http=has_http)
    shown = {
        "keys": found,
        "other_zones": _find_other_zones(listed),
        "off": off,
        "revoked": revoked,
        "formats": list(KeyFormat),
    }
    return Page("keys", zone=zone, errors=errors, **shown)


def _find_other_zones(listed: Sequence[Manifest]) -> dict[str, list[str]]:
    """Return the names of the Zones that a key covers through its parts, by NAMESPACE/NAME of the key."""
    zones: dict[str, list[str]] = {}
    for each in listed:
        if whole := each["spec"].get("partOf"):
            _, zone_name = zone_ref_key(each)
            zones.setdefault(str(ObjectKey(each["metadata"]["namespace"], whole)), []).append(zone_name)
    return zones


async def _create(request: Request, zone: StoredZone) -> Page:
    client, name = request.cluster.client, request.field("name")
    if not is_subdomain(name):
        raise InputError("name", "use lowercase letters, digits and hyphens, such as router")
    try:
        output = KeyFormat(request.field("client"))
    except ValueError:
        raise InputError("client", "select a client from the list") from None
    if "acme" in request.form and request.field("types"):
        raise InputError("types", "a key for certificates can change only TXT records; leave this empty")
    wanted = KeyRequest(
        ObjectKey(namespace_for_records(request, zone), name),
        [str(zone.key), *_split(request.field("zones"))],
        names=_split(request.field("names")),
        types=_split(request.field("types")),
        acme="acme" in request.form,
        adopt="adopt" in request.form,
        dyndns=output is KeyFormat.DYNDNS,
        powerdns=output is KeyFormat.POWERDNS,
        dhcp=output is KeyFormat.KEA,
        reverse_zones=_split(request.field("reverse")),
    )
    server = None
    with suppress(CommandError):
        server = await find_server(client, str(zone.key))
    if output.needs_server and server is None:
        raise InputError("client", "the address for updates is unknown; select nsupdate, and enter it in your client")
    try:
        created = await create_key(client, wanted)
    except AlreadyExists:
        raise InputError(
            "name", f"namespace {wanted.key.namespace} already has this key; choose another name"
        ) from None
    configuration = format_key(output, created.credentials, server if output.needs_server else None)
    return Page("key_created", zone=zone, configuration=configuration, warnings=created.warnings, address=server)


def _split(text: str) -> list[str]:
    return text.replace(",", " ").split()
