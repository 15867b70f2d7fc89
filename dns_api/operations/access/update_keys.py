"""Creating, reading and deleting UpdateKeys with their Secrets."""

from base64 import b64decode, b64encode
from collections import defaultdict
from collections.abc import Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.grant_access import Tenant
from controllers.api.grant_advice import format_grant_command
from controllers.api.group import API_VERSION, SECRETS, SERVICES
from controllers.api.managed_by import find_adoption_obstacle
from controllers.api.update_key import (
    DYNAMIC_LABEL,
    MAX_KEY_ZONES,
    UPDATE_KEYS,
    UpdateKey,
    parse_update_key,
    tsig_name,
)
from dns_api.operations.access.key_formats import Address, Credentials, KeyFormat, ZoneKey, require_kea_reverse_zone
from dns_api.operations.access.key_scope import parse_key_names, parse_key_types
from dns_api.operations.input.values import REVERSE_SUFFIXES, InputError, parse_name
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.credentials import list_parts, read_key
from dns_api.operations.read.installation import find_up_address
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.store import ObjectStatus, Record, get_zone, list_records, require_writable
from dns_api.operations.read.switches import find_key_warnings, read_switches
from dns_api.operations.read.views import server_group_of
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError, NotFound
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.classless import reverse_zones
from lib.zonemodel.hostname import CHALLENGE_LABEL
from lib.zonemodel.name import APEX, validate_host_name

NEEDS_ADOPTION: Final = "the key may not take over existing records"
_MAX_NAMED_RECORDS: Final = 5
_HEADER: Final = {"apiVersion": API_VERSION, "kind": UPDATE_KEYS.kind}


@dataclass(frozen=True, slots=True)
class KeyRequest:
    """The key to create. Zones are given as on the command line. Without `types`, it gets what its `client` needs.

    For a key that `is_for_challenges`, `names` are those of the certificates. Each zone gets an UpdateKey, and the
    later ones are part of the first. Those of `reverse_zones` allow only PTR and DHCID. `dyndns` adds a password.
    """

    key: ObjectKey
    zones: Sequence[str]
    names: Sequence[str] = ()
    types: Sequence[str] = ()
    client: KeyFormat = KeyFormat.NSUPDATE
    acme: bool = False
    adopt: bool = False
    dyndns: bool = False
    respond_when: str | None = None
    reverse_zones: Sequence[str] = ()
    proxied: bool | None = None

    @property
    def powerdns(self) -> bool:
        return self.client.uses_powerdns_api

    @property
    def dhcp(self) -> bool:
        return self.client is KeyFormat.KEA

    @property
    def is_for_challenges(self) -> bool:
        """Whether the key gets only ACME challenges. To follow a CNAME to another name, give that name and TXT."""
        repeats_default = [each.upper() for each in self.types] == ["TXT"] and not self.names
        return self.acme or (self.client.is_acme_client and not self.dyndns and (not self.types or repeats_default))


@dataclass(frozen=True, slots=True)
class CreatedKey:
    """A new key, and sentences about what may not work as the user expects."""

    credentials: Credentials
    warnings: list[str]


async def create_key(client: Client, request: KeyRequest) -> CreatedKey:
    """Create the UpdateKeys of a request and their Secret, or nothing. Raises CommandError or KubeError."""
    warnings: list[str] = []
    planned = [
        *await _plan_forward_keys(client, request, warnings),
        *await _plan_reverse_keys(client, request, warnings),
    ]
    domains = [domain for domain, _ in planned]
    if len(domains) > MAX_KEY_ZONES:
        raise CommandError(f"a key can cover {MAX_KEY_ZONES} zones, got {len(domains)}", "create several keys")
    if repeated := [each for each in domains if domains.count(each) > 1]:
        raise CommandError(f"{repeated[0]} is given twice", "a key can cover only one view of a domain")

    entries = {"secret": b64encode(system.token_bytes(32)).decode()}
    if request.dyndns:  # Many routers allow only 32 letters and digits.
        entries["password"] = system.token_hex(16)
    if request.powerdns:
        entries["api-password"] = system.token_hex(32)
    keys = await _create_objects(client, [manifest for _, manifest in planned], entries)
    for key in keys:
        warnings += await _describe_ungranted_types(client, key)
        warnings += await describe_locked_records(client, key)
    warnings += await find_key_warnings(client, http=request.dyndns or request.powerdns)
    main, *parts = map(ZoneKey, keys, domains, strict=False)
    password, api_password = entries.get("password", ""), entries.get("api-password", "")
    url = (await read_switches(client)).client_url
    return CreatedKey(Credentials(main, tuple(parts), entries["secret"], password, api_password, url), warnings)


async def _plan_forward_keys(client: Client, request: KeyRequest, warnings: list[str]) -> list[tuple[str, Manifest]]:
    """Return the domain and the UpdateKey for each of `request.zones`."""
    planned = []
    zones = [await _find_zone(client, text, request.key.namespace, warnings) for text in request.zones]
    names = parse_key_names(request.names, [domain for _, domain in zones])
    for number, (zone, domain) in enumerate(zones, start=1):
        scope = _build_scope(replace(request, names=names[domain]), domain)
        if request.proxied is not None:
            scope["proxied"] = request.proxied
        name = request.key.name + (f"-zone-{number}" if number > 1 else "")
        planned.append((domain, _build_manifest(request, name, zone, scope)))
    return planned


async def _plan_reverse_keys(client: Client, request: KeyRequest, warnings: list[str]) -> list[tuple[str, Manifest]]:
    planned = []
    texts = [each for text in request.reverse_zones for each in _expand_network(text)]
    for number, text in enumerate(dict.fromkeys(texts), start=1):
        zone, domain = await _find_zone(client, text, request.key.namespace, warnings)
        if request.dhcp:
            require_kea_reverse_zone(domain)
        if not domain.endswith(REVERSE_SUFFIXES):
            raise CommandError(
                f"{domain} is not a reverse zone",
                "give a network such as 192.0.2.0/24",
                cli_fix="give --reverse-zone a network such as 192.0.2.0/24",
            )
        name = f"{request.key.name}-reverse" + (f"-{number}" if number > 1 else "")
        planned.append((domain, _build_manifest(request, name, zone, {"names": ["*"], "types": ["PTR", "DHCID"]})))
    return planned


def _build_scope(request: KeyRequest, domain: str) -> dict[str, Any]:
    if request.is_for_challenges:
        return {"names": _challenge_names(request.names, domain), "types": ["TXT"]}
    client = KeyFormat.DYNDNS if request.dyndns else request.client
    types = parse_key_types(request.types) or client.needed_types
    return {"names": list(request.names or ["*"]), "types": types} | ({"dyndns": {}} if request.dyndns else {})


def _challenge_names(names: Sequence[str], domain: str) -> list[str]:
    """Return the patterns for the challenges of certificates with these names."""
    if domain.partition(".")[0] == CHALLENGE_LABEL:  # The challenge name is delegated to this zone.
        if set(names) - {APEX}:
            raise CommandError(f"{domain} holds only the challenges of its parent domain", "give no names")
        return [APEX]
    patterns = []
    for name in names or ["*"]:
        if name.startswith(CHALLENGE_LABEL):
            patterns.append(name)
            continue
        if name.partition(".")[0] == "*":  # The challenge for *.lan is at _acme-challenge.lan (RFC 8555 section 7.1.3).
            patterns.append(CHALLENGE_LABEL + name.removeprefix("*"))
        patterns.append(f"{CHALLENGE_LABEL}.{name}".removesuffix(".@"))
    return list(dict.fromkeys(patterns))


def _expand_network(text: str) -> list[str]:
    """Return the zones of a network such as a /22, for which `zone create` makes several, or else `text`."""
    zones = reverse_zones(text)
    return zones if len(zones) > 1 else [text]


def _build_manifest(request: KeyRequest, name: str, zone: ObjectKey, scope: dict[str, Any]) -> Manifest:
    key = ObjectKey(request.key.namespace, name)
    if error := validate_host_name(tsig_name(key)):
        raise CommandError(f"the key name {tsig_name(key)} {error}")
    spec = {"zoneRef": zone._asdict(), "secretRef": {"name": f"{request.key.name}-tsig"}, **scope}
    if key != request.key:
        spec["partOf"] = request.key.name
    if request.powerdns:
        spec["powerdns"] = {}
    if request.adopt:
        spec["adopt"] = True
    # Kea gives up on a response after a fraction of a second, and then skips the PTR record.
    spec["respondWhen"] = request.respond_when or ("Stored" if request.dhcp else "Served")
    return {**_HEADER, "metadata": key._asdict(), "spec": spec}


async def _create_objects(client: Client, manifests: list[Manifest], entries: dict[str, str]) -> list[UpdateKey]:
    """Create the Secret and then the keys, the first of which owns it."""
    for manifest in manifests:
        await client.create(UPDATE_KEYS, manifest, dry_run=True)
    metadata = {"namespace": manifests[0]["metadata"]["namespace"], "name": manifests[0]["spec"]["secretRef"]["name"]}
    data = {name: b64encode(text.encode()).decode() for name, text in entries.items()}
    keys = []
    async with AsyncExitStack() as on_failure:
        await client.create(SECRETS, {"apiVersion": "v1", "kind": SECRETS.kind, "metadata": metadata, "data": data})
        on_failure.push_async_callback(client.delete, SECRETS, **metadata)
        for manifest in manifests:
            keys.append(parse_update_key(await client.create(UPDATE_KEYS, manifest)))
            on_failure.push_async_callback(client.delete, UPDATE_KEYS, **keys[-1].key._asdict())
        on_failure.pop_all()
    owner = {**_HEADER, "name": keys[0].meta.name, "uid": keys[0].meta.uid}
    await client.patch_merge(SECRETS, {"metadata": {"ownerReferences": [owner]}}, **metadata)
    return keys


async def _find_zone(client: Client, text: str, namespace: str, warnings: list[str]) -> tuple[ObjectKey, str]:
    """Return a Zone's key and domain. If the user cannot find out the domain, the Zone is assumed to be named after it."""
    try:
        zone = await get_zone(client, text, namespace, partial=True)
    except Forbidden:
        zone_namespace, _, name = parse_name(text).rpartition("/")
        key = ObjectKey(zone_namespace or namespace, name)
        warnings.append(f"no permission to check that a Zone is named {key}; see `dns-api key list`")
        return key, name
    key = zone.key
    if key.namespace not in (namespace, text.partition("/")[0]):
        raise CommandError(f"no Zones match {text} in namespace {namespace}; did you mean {key}?")
    require_writable(zone)
    return key, zone.domain


async def _describe_ungranted_types(client: Client, key: UpdateKey) -> list[str]:
    """Warn about the types of a tenant's key that the tenant has no grant for, such as TXT under a plain `from: All`."""
    zone_key = key.spec.zone_ref.resolve_key(key.meta.namespace)
    if zone_key.namespace == key.meta.namespace:
        return []
    try:
        zone = await fetch_zone(client, zone_key)
    except Forbidden, NotFound:
        return []
    tenant = await Tenant.read(client, key.meta.namespace)
    grants = (each for each in zone.spec.allowed_record_sets if tenant.may_be_selected(each.namespaces))
    records = (record for grant in grants for record in grant.granted)
    granted = {each for record in records for each in record.types}
    missing = sorted(set(key.spec.types) - granted - {"*"})
    if not missing:
        return []
    refused, command = ", ".join(missing), format_grant_command(zone_key, key.meta.namespace, "NAME", missing)
    fix = f"grant them with {command}, or create the key in namespace {zone_key.namespace}"
    return [f"updates of type {refused} will be refused, because Zone {zone_key} does not grant them; {fix}"]


async def list_covered_records(client: Client, key: UpdateKey) -> list[Record]:
    """Return the existing records within a key's names and types, as far as the user can read them."""
    namespace = key.meta.namespace
    try:
        zone = await Reader(client, namespace).read_zone(key.spec.zone_ref.resolve_key(namespace))
        records = await list_records(client, [zone], namespace)
    except Forbidden, NotFound:
        return []
    return [
        each for each in records if key.spec.allows(each.name, each.type) and each.status is not ObjectStatus.DELETING
    ]


def is_dynamic(record: Record, key: UpdateKey) -> bool:
    """Return whether the keys of this key's namespace already manage a record."""
    labels = record.meta.labels
    return record.key.namespace == key.meta.namespace and DYNAMIC_LABEL in labels


async def describe_locked_records(client: Client, key: UpdateKey) -> list[str]:
    """Return one sentence per reason for which a key cannot change existing records that it covers."""
    by_reason: defaultdict[str, list[str]] = defaultdict(list)
    for record in await list_covered_records(client, key):
        if reason := _find_lock(record, key):
            by_reason[reason].append(str(record))
    sentences = []
    for reason, records in by_reason.items():
        omitted = len(records) - _MAX_NAMED_RECORDS
        names = ", ".join(records[:_MAX_NAMED_RECORDS]) + (f" and {omitted} more" if omitted > 0 else "")
        sentences.append(escape_line(f"the key {key.meta.name} cannot change {names}: {reason}"))
    return sentences


def _find_lock(record: Record, key: UpdateKey) -> str | None:
    if is_dynamic(record, key) or record.is_gap_filler:
        return None
    if record.owner is not None and record.owner.is_source:
        return f"it is managed by {record.owner.name}"
    if record.key.namespace != key.meta.namespace:
        return f"it belongs to namespace {record.key.namespace}"
    if obstacle := find_adoption_obstacle(record.manifest):
        return obstacle
    return None if key.spec.adopt else NEEDS_ADOPTION


async def read_credentials(client: Client, name: ObjectKey) -> Credentials:
    """Read a key and its Secret. Raises CommandError or KubeError."""
    key = await read_key(client, name)
    ref = key.spec.secret_ref
    data = (await client.get(SECRETS, namespace=name.namespace, name=ref.name)).get("data") or {}

    def read_entry(entry: str) -> str:
        if entry not in data:
            raise CommandError(f'Secret {name.namespace}/{ref.name} has no entry "{entry}"; add it or replace the key')
        return escape_line(b64decode(data[entry]).decode(errors="replace").strip())

    zone_keys = await _find_domains(client, [key, *await list_parts(client, key)])
    password = read_entry(key.spec.dyndns.password_key) if key.spec.dyndns else ""
    api_password = read_entry(key.spec.powerdns.password_key) if key.spec.powerdns else ""
    url = (await read_switches(client)).client_url
    return Credentials(zone_keys[0], tuple(zone_keys[1:]), read_entry(ref.key), password, api_password, url)


async def _find_domains(client: Client, keys: Sequence[UpdateKey]) -> list[ZoneKey]:
    """Pair keys with their domains, or with the name of a deleted Zone. Raises CommandError if no Zone is left."""
    found, errors = [], []
    for each in keys:
        zone = each.spec.zone_ref.resolve_key(each.meta.namespace)
        try:
            _, domain = await _find_zone(client, str(zone), each.meta.namespace, [])
        except InputError as error:  # The credential still works for the other zones.
            errors.append(error)
            domain = zone.name
        found.append(ZoneKey(each, domain))
    if len(errors) == len(keys):
        raise errors[0]
    return found


async def find_server(client: Client, zone: str = "", namespace: str = "") -> Address:
    """Return the DNS address of `dns-api up`, or the cluster IP of the chart's gateway. Raises CommandError.

    `zone`, as written on a command line in `namespace`, selects the server group.
    """
    group = ""
    with suppress(CommandError, KubeError):  # A key can be made for a Zone that is missing or unreadable.
        group = server_group_of(await get_zone(client, zone, namespace)) if zone else ""
    if address := await find_up_address(client, group):
        return address
    with suppress(Forbidden):
        for found in (await client.list(SERVICES, label_selector="app.kubernetes.io/component=update-gateway")).items:
            return found["spec"]["clusterIP"], found["spec"]["ports"][0]["port"]
    raise CommandError(
        "cannot find the address of a name server or the update gateway", cli_fix="set --server HOST:PORT"
    )
