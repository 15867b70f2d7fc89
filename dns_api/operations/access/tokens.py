"""Creating and revoking the named tokens of `dns-api up`, and finding out who the user is."""

import re
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Final
from urllib.parse import urlsplit

from controllers.api.grant_advice import format_grant_command
from controllers.api.group import NAMESPACES, SECRETS
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.installation import trusted_authorities
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import get_zone
from dns_api.operations.read.tokens import list_tokens
from dns_api.standalone.tokens import (
    NAME_PATTERN,
    RESERVED_NAMESPACES,
    Binding,
    Role,
    Token,
    generate_token,
    secret_key,
)
from dns_api.standalone.up.kubeconfig import format_kubeconfig
from lib.base.address import is_loopback, join_host_port, split_host_port
from lib.base.duration import parse_duration
from lib.base.timestamp import format_time, utc_now
from lib.base.tls import client_context
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, Forbidden, KubeError, NotFound, Unauthorized
from lib.kube.transport import config_with_token
from server.credential import digest_entry
from server.registration import reachable_address

_MAX_GROUP_CHARS: Final = 256
_CHECK_TIMEOUT_S: Final = 2
# The CA signs only the API's certificate, which always has this name but may lack the machine's addresses.
_CERTIFICATE_NAME: Final = "localhost"


@dataclass(frozen=True, slots=True)
class TokenRequest:
    """The token to create, with values as the user has typed them. With `group`, it is the role of that group instead.

    `namespace` defaults to that of `zone`, or else to `default`. `api` is HOST[:PORT], where others reach the API.
    """

    name: str
    role: Role
    namespace: str = ""
    zone: str = ""
    expires: str = ""
    group: str = ""
    api: str = ""


@dataclass(frozen=True, slots=True)
class CreatedToken:
    """A new token. `text` and `kubeconfig` cannot be obtained again, and are empty for a group."""

    token: Token
    notes: list[str]
    text: str = field(default="", repr=False)
    kubeconfig: str = field(default="", repr=False)


async def create_token(client: Client, request: TokenRequest) -> CreatedToken:
    """Store a token, and create its namespace if that is missing. Raises CommandError or KubeError."""
    _validate(request)
    expires, existing = parse_expiry(request.expires), await list_tokens(client)
    if any(each.name == request.name for each in existing):
        raise InputError("name", f"the token {request.name} exists", "revoke it first, or choose another name")
    notes: list[str] = []
    token = Token(request.name, await _find_binding(client, request, notes), group=request.group, expires=expires)
    text = kubeconfig = ""
    if not request.group:
        text, ca_pem = generate_token(request.name), trusted_authorities(client)
        url = await _find_api_url(client, request.api, ca_pem, notes)
        server_name = None if url == client.url else _CERTIFICATE_NAME
        namespace = token.binding.namespace
        kubeconfig = format_kubeconfig(url, ca_pem.encode(), text, namespace=namespace, tls_server_name=server_name)
        token = replace(token, digest=digest_entry(text))
    with suppress(AlreadyExists):
        metadata = {"name": token.binding.namespace}
        await client.create(NAMESPACES, {"apiVersion": "v1", "kind": NAMESPACES.kind, "metadata": metadata})
        notes.append(f"created the namespace {token.binding.namespace}")
    await client.create(SECRETS, token.to_secret())
    return CreatedToken(token, notes, text, kubeconfig)


def _validate(request: TokenRequest) -> None:
    syntax = "use at most 63 lowercase letters, digits and hyphens"
    if not NAME_PATTERN.fullmatch(request.name):
        raise InputError("name", f"the name {request.name!r} is invalid", syntax)
    if request.namespace and not NAME_PATTERN.fullmatch(request.namespace):
        raise InputError("namespace", f"the namespace {request.namespace!r} is invalid", syntax)
    group = request.group
    if not group.isprintable() or "," in group or group != group.strip() or len(group) > _MAX_GROUP_CHARS:
        raise InputError("group", f"the group {group!r} is invalid", "give one group, as your proxy sends it")
    if request.api and group:
        raise InputError("api", "a group gets no kubeconfig", "leave out the API address")
    if request.api:
        _parse_api_address(request.api)


def _parse_api_address(text: str) -> tuple[str, int | None]:
    with suppress(ValueError):
        host, port = split_host_port(text)
        if re.fullmatch("[a-zA-Z0-9.:-]+", host):
            return host, port
    raise InputError("api", f"the API address {text!r} is invalid", "use HOST or HOST:PORT")


def parse_expiry(text: str) -> str:
    """Convert a duration such as 30d, or an ISO 8601 time, to RFC 3339. Empty text stays empty. Raises InputError."""
    if not text:
        return ""
    now = utc_now()
    try:
        if text[-1].islower():  # A time ends with a digit or with Z.
            expiry = now + timedelta(seconds=parse_duration(text))
        else:
            parsed = datetime.fromisoformat(text)
            expiry = parsed.astimezone(UTC) if parsed.tzinfo else parsed.replace(tzinfo=UTC)
    except ValueError, OverflowError:
        fix = "use a duration such as 12h or 90d, or a date such as 2030-01-31"
        raise InputError("expires", f"the expiry {text!r} is invalid", fix) from None
    if expiry <= now:
        raise InputError("expires", f"the expiry {text} is not in the future")
    return format_time(expiry)


async def _find_binding(client: Client, request: TokenRequest, notes: list[str]) -> Binding:
    binding = Binding(request.role, request.namespace or "default")
    if request.zone:
        zone = await get_zone(client, request.zone, binding.namespace, destructive=True)
        key = zone.key
        binding = Binding(request.role, request.namespace or key.namespace, key)
        if binding.namespace != key.namespace and not await _has_grant(client, zone, binding.namespace):
            problem = f"the zone {zone.domain} grants no names to namespace {binding.namespace} yet"
            notes.append(f"{problem}; grant some with {format_grant_command(key, binding.namespace, 'NAME')}")
    if binding.namespace in RESERVED_NAMESPACES:
        raise InputError("namespace", f"the namespace {binding.namespace} is reserved for dns-api", "choose another")
    return binding


async def _has_grant(client: Client, zone: StoredZone, namespace: str) -> bool:

    labels = {"kubernetes.io/metadata.name": namespace}
    with suppress(NotFound):
        labels |= (await client.get(NAMESPACES, name=namespace))["metadata"].get("labels", {})
    return any(each.namespaces.matches(labels) for each in zone.spec.allowed_record_sets)


async def _find_api_url(client: Client, api: str, ca_pem: str, notes: list[str]) -> str:
    """Return the URL at which other machines reach the API. Its own kubeconfig has loopback in place of a wildcard."""
    own = urlsplit(client.url)
    if api:
        host, port = _parse_api_address(api)
        return f"https://{join_host_port(host, port or own.port or 443)}"
    if not is_loopback(own.hostname or ""):
        return client.url
    with suppress(OSError, KubeError):
        url = f"https://{reachable_address('0.0.0.0', 'https://192.0.2.1')}:{own.port}"  # The default route's address.
        config = config_with_token(url, "none", client_context(cadata=ca_pem or None))
        async with Client(replace(config, tls_server_name=_CERTIFICATE_NAME), timeout_s=_CHECK_TIMEOUT_S) as probe:
            with suppress(Unauthorized, Forbidden):
                await probe.get_raw("/version")
        return url
    notes.append(
        "the kubeconfig works only on this machine, because the API was not reached at another address; "
        f"for other machines, start dns-api up with --api 0.0.0.0:{own.port}, and create the token again"
    )
    return client.url


async def revoke_token(client: Client, name: str, *, missing_ok: bool = False) -> Result:
    """Delete a token, which ends its watches and console logins. Raises CommandError or KubeError."""
    if not any(each.name == name for each in await list_tokens(client)):
        if missing_ok:
            return done([])
        raise CommandError(f"there is no token named {name}", cli_fix="see `dns-api token list`")
    await client.delete(SECRETS, **secret_key(name)._asdict())
    return done([Deed(Verb.REVOKE, name)], notes=["Its records are kept."])
