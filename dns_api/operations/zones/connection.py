"""Connecting a zone to an existing primary server, such as BIND, or to an account at a cloud provider.

A connected zone has its own ZoneClass, an identity of the same name, and usually a Secret. To connect one, set
`ZoneRequest.connection`, and pass the result of `build_zone` and that connection to `create_zone`.
"""

from base64 import b64encode
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from controllers.api.condition import Reason
from controllers.api.group import SECRETS, ZONE_CLASSES
from controllers.api.identities import IDENTITY_SECRET_REFS
from controllers.api.meta import ProviderRef
from controllers.api.traits import traits_of
from controllers.api.zone_class import parse_zone_class
from controllers.probe.address import parse_server
from dns_api.operations.change.builder import DEDICATED_ANNOTATION
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.conditions import ConditionGoal, WaitState
from dns_api.operations.read.connection import RFC2136, RFC2136_IDENTITIES
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.installation import is_embedded_api
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.store import short_name, summarize_status
from dns_api.operations.read.tracking import choose_secret_owner_id, track_ownership
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.tsig import (
    PrimaryKey,
    build_generated,
    build_secret,
    delete_generated,
    secret_key_of,
    store_generated,
)
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey, ResourceRef

if TYPE_CHECKING:
    from controllers.providers.shared.zone_access import AccountName, CloudAccount

_ACCOUNT_CHECK_TIMEOUT_S: Final = 60
_OWNERSHIP_NOTE: Final = (
    "Ownership: keep the TXT records _dnsweaver*, _dw-p*, _dns-api-state* and _da-p*, which list what dns-api manages"
)
_UNTRACKED_NOTE: Final = (
    "Ownership: not tracked, so a rebuild without a backup must adopt the records with `zone import`"
)
TOKEN_KEY: Final = "token"
_KEY_LOAD_TIMEOUT_S: Final = 10
_TURNED_AWAY: Final = (Reason.EXTERNAL_RESOURCE_NOT_FOUND, Reason.PROVIDER_ACCESS_DENIED)


@dataclass(frozen=True, slots=True)
class ServerConnection:
    """A primary server as HOST[:PORT], and the key that may transfer and update the zone."""

    address: str
    key: PrimaryKey

    @property
    def provider(self) -> ProviderRef:
        return RFC2136

    @property
    def location(self) -> str:
        return f"the server {self.address}"

    @property
    def parameters(self) -> Manifest:
        # This repeats the default for `verify` and `trace`, whose users may not be able to read the identity.
        return {"nameServers": [self.address]}

    @property
    def tracks_ownership(self) -> bool:
        # A DNS UPDATE server has the ownership records at a fixed name, so anyone could query the list of managed names.
        return False


@dataclass(frozen=True, slots=True)
class CloudConnection:
    """An account at a cloud provider. `adopts_zone` is whether the zone exists there already."""

    provider: ProviderRef
    account: CloudAccount
    adopts_zone: bool

    @property
    def location(self) -> str:
        return str(self.account.name)

    @property
    def parameters(self) -> Manifest:
        return {"zoneDeletionPolicy": "Retain", **self.account.parameters}

    @property
    def tracks_ownership(self) -> bool:
        # Ownership tracking adds TXT records, and an import must not change the provider's records.
        return not self.adopts_zone

    def build_identity(self, zone: StoredZone) -> Manifest:
        """Return the identity for the ZoneClass of a Zone. The identity only refers to the token's Secret."""
        kind, spec = self.account.identity_kind, dict(self.account.identity_spec)
        if self.account.token is not None:
            reference: Manifest = {"name": _token_key_of(zone).name, "key": TOKEN_KEY}
            for name in reversed(IDENTITY_SECRET_REFS[kind]):
                reference = {name: reference}
            spec |= reference
        return build_generated(kind, zone.class_key, zone.domain, spec=spec)


type Connection = ServerConnection | CloudConnection


async def read_class_account(client: Client, zone: StoredZone) -> AccountName | None:
    """Return the account behind a Zone's existing class, or None if it has none or the user cannot find out which."""
    from dns_api.operations.read.zone_access import find_cloud_access  # Slow to import.

    cloud, zone_class = find_cloud_access(zone.spec.provider.name), await read_zone_class(client, zone)
    if cloud is None or zone_class is None or zone_class.spec.identity_ref is None:
        return None
    kind, key = connection_objects(zone)[0]
    with suppress(Forbidden, NotFound):
        return cloud.account_of(await client.get(kind, namespace=key.namespace, name=zone_class.spec.identity_ref.name))
    return None


async def describe_account(client: Client, zone: StoredZone, connection: Connection | None) -> list[str]:
    """Return the lines of a plan that name a new zone's cloud account, its stored credentials and its tracking."""
    if isinstance(connection, ServerConnection):
        return [_UNTRACKED_NOTE]
    if not traits_of(zone.spec.provider.name).is_cloud:
        return []
    if not isinstance(connection, CloudConnection):
        label = await read_class_account(client, zone) or "unknown to you"
        return [f"Account: {label}, through the existing ZoneClass {short_name(zone.class_key)}"]
    account = connection.account
    credentials = "your keys are not stored; the manager uses its own credentials for this account"
    if account.token is not None:
        credentials = f"your API token will be stored in Secret {short_name(_token_key_of(zone))}"
    identity = f"{account.identity_kind.kind} {short_name(zone.class_key)}"
    lines = [f"Account: {connection.location}, through the new {identity}", f"Credentials: {credentials}"]
    return [*lines, _OWNERSHIP_NOTE] if connection.tracks_ownership else lines


def _token_key_of(zone: StoredZone) -> ObjectKey:
    return ObjectKey(zone.class_key.namespace, f"{zone.class_key.name}-token")


def parse_connection(address: str, key: PrimaryKey | None) -> ServerConnection:
    """Validate what the user entered. Raises CommandError."""
    if key is None:  # A forgotten key must not turn signing off.
        raise CommandError(f"connecting the server {address} needs a TSIG key", cli_fix="set --tsig-keys")
    return ServerConnection(_parse_address(address), key)


def _parse_address(text: str) -> str:
    try:
        return str(parse_server(text.strip()))
    except ValueError as error:
        raise CommandError(f"the server {error}") from error


async def build_connected_class(client: Client, key: ObjectKey, domain: str, connection: Connection) -> Manifest:
    """Return the ZoneClass of a connected zone. Raises CommandError if the name is taken."""
    with suppress(NotFound):
        await client.get(ZONE_CLASSES, **key._asdict())
        raise CommandError(f"ZoneClass {key} already exists", "choose another name for the zone")
    parameters = connection.parameters
    if connection.tracks_ownership:
        parameters["ownership"] = track_ownership(await choose_secret_owner_id(client, key.namespace))
    # The credentials can reach other zones, and whoever may create Zones in the namespace can use this class.
    own_namespace = {"matchLabels": {"kubernetes.io/metadata.name": key.namespace}}
    spec = {
        "allowedZones": {"domains": [{"selector": own_namespace, "names": [domain], "exact": True}]},
        "provider": connection.provider.dump(),
        "controllerName": f"{connection.provider.name}/controller",
        "identityRef": {"name": key.name},
        "parameters": parameters,
        "deletionProtection": True,
    }
    return build_generated(ZONE_CLASSES, key, domain, spec=spec)


async def store_connection(client: Client, zone: StoredZone, connection: Connection, *, dry_run: bool) -> None:
    """Write the Secret and the identity for the ZoneClass of a connected Zone. Raises CommandError or KubeError."""
    if isinstance(connection, CloudConnection):
        await _store_account(client, zone, connection, dry_run=dry_run)
    else:
        await _store_server(client, zone, connection, dry_run=dry_run)


async def _store_account(client: Client, zone: StoredZone, connection: CloudConnection, *, dry_run: bool) -> None:
    """Store the objects for a cloud account, and delete them again if the manager cannot use that account.

    The user's own access proves little. The manager can have other AWS credentials, or no right to read the Secret.
    """
    account = connection.account
    if account.token is not None:
        data = {TOKEN_KEY: b64encode(account.token.encode()).decode()}
        secret = build_generated(SECRETS, _token_key_of(zone), zone.domain, data=data)
        await store_generated(client, SECRETS, secret, dry_run=dry_run)
    identity = await store_generated(client, account.identity_kind, connection.build_identity(zone), dry_run=dry_run)
    if dry_run:
        return
    problems = await wait_for(client, account.identity_kind, [identity], _is_identity_ready, _ACCOUNT_CHECK_TIMEOUT_S)
    if not problems:
        return
    await delete_connection(client, zone)
    lines = [f"the manager cannot use {connection.location}, so nothing was saved", *problems]
    if account.token is None:
        lines.append(await _advise_on_credentials(client))
    raise CommandError("\n  ".join(lines))


def _is_identity_ready(identity: Manifest | None) -> WaitState:
    for condition in ("Accepted", "Ready"):
        if ConditionGoal(condition, "False").evaluate(identity).reached:
            return WaitState(False, ConditionGoal(condition).evaluate(identity).message, terminal=True)
    return ConditionGoal("Ready").evaluate(identity)


async def _advise_on_credentials(client: Client) -> str:
    if await is_embedded_api(client):
        return "your keys are never copied; start `dns-api up` with the same credentials as this command"
    return "your keys are never copied; give the manager's ServiceAccount a role in that account"


async def _store_server(client: Client, zone: StoredZone, connection: ServerConnection, *, dry_run: bool) -> None:
    key, domain = zone.class_key, zone.domain
    await store_generated(client, SECRETS, build_secret(key, domain, connection.key), dry_run=dry_run)
    spec = {"server": connection.address, "tsig": _build_tsig(key, connection.key)}
    identity = build_generated(RFC2136_IDENTITIES, key, domain, spec=spec)
    stored = await store_generated(client, RFC2136_IDENTITIES, identity, dry_run=dry_run)
    if not dry_run:  # Until then, the Zone would be rejected. If the key is never loaded, the Zone reports why.
        await wait_for(client, RFC2136_IDENTITIES, [stored], ConditionGoal("Ready").evaluate, _KEY_LOAD_TIMEOUT_S)


def _build_tsig(identity: ObjectKey, key: PrimaryKey) -> Manifest:
    secret_ref = {"name": secret_key_of(identity).name, "key": "secret"}
    return {"keyName": key.name, "algorithm": key.algorithm, "secretRef": secret_ref}


async def change_connection(
    client: Client, zone: StoredZone, address: str | None, key: PrimaryKey | None, *, dry_run: bool
) -> list[Deed]:
    """Replace a connected zone's server, its key or both, and return what differs. Raises CommandError or KubeError."""
    name, domain = zone.class_key, zone.domain
    zone_class = await client.get(ZONE_CLASSES, **name._asdict())
    if zone_class["metadata"].get("annotations", {}).get(DEDICATED_ANNOTATION) != domain:
        identity = zone_class["spec"]["identityRef"]["name"]
        raise CommandError(
            f"the server of {domain} is set in {RFC2136_IDENTITIES.kind} {identity}; change its manifest"
        )
    spec = (await client.get(RFC2136_IDENTITIES, **name._asdict()))["spec"]
    before, has_new_key = dict(spec), False
    if address is not None:
        spec["server"] = _parse_address(address)
        patch = {"spec": {"parameters": {"nameServers": [spec["server"]]}}}
        await client.patch_merge(ZONE_CLASSES, patch, **name._asdict(), dry_run=dry_run)
    if key is not None:
        spec["tsig"] = _build_tsig(name, key)
        secret, has_new_key = build_secret(name, domain, key), True
        with suppress(NotFound, Forbidden):
            has_new_key = (await client.get(SECRETS, **secret_key_of(name)._asdict())).get("data") != secret["data"]
        await store_generated(client, SECRETS, secret, dry_run=dry_run)
    await client.patch_merge(RFC2136_IDENTITIES, {"spec": spec}, **name._asdict(), dry_run=dry_run)
    is_changed = has_new_key or spec != before
    return [Deed(Verb.SAVE, f"the connection of {domain} to {spec['server']}")] if is_changed else []


async def delete_connection(client: Client, zone: StoredZone) -> None:
    """Delete the identity and the Secret that were generated for a Zone. Its ZoneClass must be gone."""
    objects = connection_objects(zone)
    if objects and not await _is_identity_in_use(client, zone):
        for ref, key in objects:
            await delete_generated(client, ref, key, zone.domain)


async def _is_identity_in_use(client: Client, zone: StoredZone) -> bool:
    """Return whether a ZoneClass, such as one that the user wrote later, refers to the identity generated for a Zone."""
    key, classes = zone.class_key, []
    with suppress(Forbidden):
        classes = parse_each(parse_zone_class, (await client.list(ZONE_CLASSES, namespace=key.namespace)).items)
    for each in classes:
        has_provider = each.spec.provider.name == zone.spec.provider.name
        has_identity = each.spec.identity_ref is not None and each.spec.identity_ref.name == key.name
        if has_provider and has_identity and not each.deleting:
            return True
    return False


def connection_objects(zone: StoredZone) -> list[tuple[ResourceRef, ObjectKey]]:
    """Return the identity and the Secret that may have been generated for a Zone's ZoneClass."""
    kind = next((each for each in IDENTITY_SECRET_REFS if each.group == zone.spec.provider.name), None)
    if kind is None:
        return []
    objects = [(kind, zone.class_key)]
    if IDENTITY_SECRET_REFS[kind]:
        objects.append((SECRETS, secret_key_of(zone.class_key) if uses_own_server(zone) else _token_key_of(zone)))
    return objects


def uses_own_server(zone: StoredZone) -> bool:
    """Return whether a Zone is published through the RFC 2136 provider."""
    return bool(zone.spec.provider.name == RFC2136.name)


def is_turned_away(zone: StoredZone) -> bool:
    """Return whether the server or cloud account of a new Zone refuses the credentials or does not have the zone.

    An unreachable server counts too, because the user has just typed its address.
    """
    status = summarize_status(zone.manifest)
    if uses_own_server(zone):
        return status in (*_TURNED_AWAY, Reason.PROVIDER_UNAVAILABLE)
    has_own_identity = zone.class_key == zone.key and bool(connection_objects(zone))
    return has_own_identity and not zone.status.name_servers and status in _TURNED_AWAY
