"""The page for named tokens and the roles of groups. A token is shown only in the response that creates it."""

from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.review import report
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.access.tokens import TokenRequest, create_token, revoke_token
from dns_api.operations.input.values import InputError
from dns_api.operations.output.ordering import zone_order
from dns_api.operations.read.credentials import find_missing_zones
from dns_api.operations.read.store import short_name
from dns_api.operations.read.tokens import list_tokens
from dns_api.standalone.tokens import Role


async def tokens(request: Request) -> Page | Redirect:
    client, errors = request.cluster.client, dict[str, str]()
    listed = await list_tokens(client)
    revoked = next((each for each in listed if each.name == request.field("revoke")), None)
    if request.is_post:
        with collect_errors(errors):
            if "revoke" not in request.form:
                return await _create(request)
            return report(await revoke_token(client, request.field("revoke")), "/tokens")
    missing = await find_missing_zones(client, (each.binding.zone for each in listed))
    zones = {"": "All zones of the namespace"}
    for zone in sorted(await request.cluster.list_zones(), key=lambda each: (zone_order(each.domain), each.key)):
        name = short_name(zone.key)
        zones[str(zone.key)] = zone.domain if name == zone.domain else f"{zone.domain} ({name})"
    return Page("tokens", tokens=listed, missing_zones=missing, revoked=revoked, zones=zones, errors=errors)


async def _create(request: Request) -> Page:
    try:
        role = Role(request.field("role"))
    except ValueError:
        raise InputError("role", "select a role from the list") from None
    fields = {name: request.field(name) for name in ("name", "namespace", "zone", "expires", "group", "api")}
    created = await create_token(request.cluster.client, TokenRequest(role=role, **fields))
    return Page("token_created", created=created)
