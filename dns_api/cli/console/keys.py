"""The pages for update keys. A secret is shown only in the response that creates it."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final

from controllers.api.traits import traits_of
from controllers.api.update_key import UPDATE_KEYS, uses_http
from controllers.core.providercontract.field import is_subdomain
from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.permissions import namespace_for_records
from dns_api.cli.console.review import report
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.access.key_formats import KeyFormat, format_key
from dns_api.operations.access.update_keys import KeyRequest, create_key, find_server
from dns_api.operations.change.result import Deed, Verb, done
from dns_api.operations.change.revocation import delete_key
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import Notice, listen
from dns_api.operations.read.credentials import find_missing_zones
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.switches import find_key_warnings
from lib.kube.errors import AlreadyExists
from lib.kube.objects import Manifest, ObjectKey

_CLIENTS: Final = {
    KeyFormat.NSUPDATE: ("nsupdate, or any client of dynamic updates", "key"),
    KeyFormat.DYNDNS: ("A router (dyndns2)", "txt"),
    KeyFormat.CERTBOT: ("certbot", "ini"),
    KeyFormat.ACME_SH: ("acme.sh", "sh"),
    KeyFormat.LEGO: ("lego", "env"),
    KeyFormat.CERT_MANAGER: ("cert-manager", "yaml"),
    KeyFormat.KEA: ("Kea DHCP", "json"),
    KeyFormat.TERRAFORM: ("Terraform", "tf"),
    KeyFormat.POWERDNS: ("A client of the PowerDNS API", "txt"),
    KeyFormat.EXTERNAL_DNS: ("external-dns", "txt"),
}
"""The label of each client, and the extension of its configuration file."""


async def keys(request: Request) -> Page | Redirect:
    zone, errors = await request.cluster.zone(request.path), dict[str, str]()
    listed = await request.cluster.list_visible(UPDATE_KEYS, request.path["namespace"])
    found = {str(ObjectKey.parse(each)): each for each in listed if zone_ref_key(each) == zone.key}
    revoked = found.get(request.field("revoke"))
    if request.is_post:
        with collect_errors(errors):
            if "revoke" not in request.form:
                return await _create(request, zone)
            return await _revoke(request, revoked, f"{zone_path(zone)}/keys")
    has_http = any(uses_http(each["spec"]) for each in found.values())
    off = await find_key_warnings(request.cluster.client, http=has_http)
    shown = {
        "keys": found,
        "other_zones": _find_other_zones(listed),
        "off": off,
        "revoked": revoked,
        "revocable": await _find_revocable(request, found, zone),
        "has_proxy": traits_of(zone.spec.provider.name).has_proxy,
        "formats": {each: label for each, (label, _) in _CLIENTS.items()},
    }
    return Page("keys", zone=zone, errors=errors, **shown)


async def all_keys(request: Request) -> Page | Redirect:
    """List the keys of all zones. The key of a deleted zone has no other page."""
    listed, errors = await request.cluster.list_visible(UPDATE_KEYS), dict[str, str]()
    found = {str(ObjectKey.parse(each)): each for each in listed}
    revoked = found.get(request.field("revoke"))
    if request.is_post:
        with collect_errors(errors):
            return await _revoke(request, revoked, "/keys")
    zones = {name: ObjectKey(*zone_ref_key(each)) for name, each in found.items()}
    missing = await find_missing_zones(request.cluster.client, zones.values())
    shown: dict[str, object] = {
        "keys": found,
        "zones": zones,
        "missing_zones": missing,
        "other_zones": _find_other_zones(listed),
    }
    shown["revocable"] = await _find_revocable(request, found, None)
    return Page("all_keys", errors=errors, revoked=revoked, **shown)


async def _find_revocable(request: Request, found: Mapping[str, Manifest], zone: StoredZone | None) -> set[str]:
    may = await request.may(zone)
    if not may.revoke_key:
        return set()
    if may.manage_installation:
        return set(found)
    return {name for name, key in found.items() if await request.permissions.may_revoke(request.cluster, key)}


async def _revoke(request: Request, key: Manifest | None, path: str) -> Redirect:
    if key is None:
        return Redirect(path, f"Nothing was revoked, because this page has no key {request.field('revoke')}.", True)
    notices: list[Notice] = []
    with listen(notices.append):
        deleted = await delete_key(request.cluster.client, ObjectKey.parse(key))
    deeds = [Deed(Verb.REVOKE, f"the key {each.name}") for each in deleted]
    return report(done(deeds, notes=["Its records are kept."]), path, notices)


def _find_other_zones(listed: Sequence[Manifest]) -> dict[str, list[str]]:
    """Return the names of the Zones that a key covers through its parts, by NAMESPACE/NAME of the key."""
    zones: dict[str, list[str]] = {}
    for each in listed:
        if whole := each["spec"].get("partOf"):
            _, zone_name = zone_ref_key(each)
            zones.setdefault(str(ObjectKey(each["metadata"]["namespace"], whole)), []).append(zone_name)
    return zones


async def _create(request: Request, zone: StoredZone) -> Page:
    client, name = request.cluster.client, request.field("name").lower()
    if not is_subdomain(name):
        raise InputError("name", "use lowercase letters, digits and hyphens, such as router")
    try:
        output = KeyFormat(request.field("client"))
    except ValueError:
        raise InputError("client", "select a client from the list") from None
    if "acme" in request.form and request.field("types"):
        raise InputError("types", "a key for certificates can change only TXT records; leave this empty")
    if "acme" in request.form and output is KeyFormat.DYNDNS:
        raise InputError("client", "a router cannot use a key that is only for certificates")
    wanted = KeyRequest(
        ObjectKey(namespace_for_records(request.cluster, zone), name),
        [str(zone.key), *_split(request.field("zones"))],
        names=_split(request.field("names")),
        types=_split(request.field("types")),
        acme="acme" in request.form,
        adopt="adopt" in request.form,
        dyndns=output is KeyFormat.DYNDNS,
        client=output,
        reverse_zones=_split(request.field("reverse")),
        proxied={"on": True, "off": False}.get(request.field("proxied")),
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
    scopes = [each.scope for each in (created.credentials.main, *created.credentials.parts)]
    shown = {"configuration": configuration, "scopes": scopes, "warnings": created.warnings, "address": server}
    return Page("key_created", zone=zone, name=name, file=f"{name}.{_CLIENTS[output][1]}", **shown)


def _split(text: str) -> list[str]:
    return text.replace(",", " ").split()
