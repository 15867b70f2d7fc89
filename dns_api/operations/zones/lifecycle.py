"""Creation and deletion of a Zone together with its ZoneClass."""

from collections.abc import Mapping, Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, field, replace
from typing import Any, Final

from controllers.api.group import GROUP, NAMESPACES, PROVIDERS, SECRETS, VERSION, ZONE_CLASSES, ZONES
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.server_group import SERVER_GROUP_FIELD, group_of_class
from controllers.api.traits import TRAITS, traits_of
from controllers.api.zone import ReachableFrom, parse_zone
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.core.state.grant import evaluate_zone_grant
from controllers.providers.hosted.config import BINDING
from dns_api.operations.change.builder import (
    DEDICATED_ANNOTATION,
    Apex,
    ImportTarget,
    ZoneImportError,
    build_zone_manifests,
    zone_object_name,
)
from dns_api.operations.change.setting import NAME_SERVERS, edit_spec, validate_hosted
from dns_api.operations.input.values import REVERSE_SUFFIXES
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.identity import has_role
from dns_api.operations.read.installation import NAME_SERVER_LABEL, find_up_address, find_up_server
from dns_api.operations.read.moves import classes_in_use
from dns_api.operations.read.objects import StoredZone, parse_each, parse_required
from dns_api.operations.read.reader import Reader, fetch_zones
from dns_api.operations.read.selection import EVERYTHING, named, using_classes, with_domain
from dns_api.operations.read.store import choose_zone
from dns_api.operations.read.switches import require_provider
from dns_api.operations.read.views import server_group_of
from dns_api.operations.zones.connection import Connection, build_connected_class, delete_connection, store_connection
from dns_api.operations.zones.primaries import allow_list, find_disallowed, parse_primaries
from dns_api.operations.zones.tsig import delete_generated, secret_key_of
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.hosted_zone import group_selector
from lib.zonemodel.name import Fqdn, is_at_or_below
from lib.zonemodel.reverse import is_reverse_domain

_CATALOG_SERVERS: Final = [{"name": "invalid"}]
"""A catalog is not meant to be resolved (RFC 9432 section 4)."""


class NoZoneClassError(CommandError):
    """The requested provider has no ZoneClass that the zone can use."""


@dataclass(frozen=True, slots=True)
class ZoneRequest:
    """What the user asks for when creating or importing a zone.

    Attributes:
        name: The name of the Zone object, if it is not derived from the domain.
        zone_class: [NAMESPACE/]NAME of the class to use or, with `with_class`, to create.
        provider: Limits the choice of classes. It is required for a class that the user cannot read.
        name_servers: NAME[=ADDRESS,...] entries for a new hosted class.
        apex: The SOA and NS records of an imported zone, which a new hosted class gets.
        with_class: Create a class from `apex` even if an existing one would do.
        primaries: ADDRESS[:PORT] entries. If there are any, the zone is a secondary.
        catalog: The zone is the catalog of its server group.
        server_group: The group of name servers. Empty selects the default group, unless `zone_class` names another.
        connection: The server or cloud account that has the zone, if the zone is to get its own class for that place.
        derives_pointers: A new reverse zone gets automatic PTR records, unless it has its records elsewhere.
        adopted_id: The provider's ID of an existing zone to manage. Its records are left as they are.
    """

    domain: Fqdn
    namespace: str
    name: str | None = None
    zone_class: str | None = None
    provider: ProviderRef | None = None
    name_servers: Sequence[str] = ()
    dnssec: bool = False
    apex: Apex = field(default_factory=lambda: Apex(None, {"nameServers": []}))
    with_class: bool = False
    primaries: Sequence[str] = ()
    catalog: bool = False
    server_group: str = ""
    connection: Connection | None = None
    derives_pointers: bool = False
    adopted_id: str | None = None
    reachable_from: ReachableFrom | None = None

    @property
    def zone_name(self) -> str:
        suffix = f"-{self.server_group}" if self.server_group else ""
        return self.name or zone_object_name(Fqdn(self.domain + suffix))

    @property
    def placement_flags(self) -> str:
        """The flags with which `zone create` gives a Zone this request's namespace, name and server group."""
        flags = {"-n": self.namespace, "--name": self.name, "--server-group": self.server_group}
        return " ".join(f"{flag} {value}" for flag, value in flags.items() if value)

    @property
    def class_key(self) -> ObjectKey:
        """The class that the user named, or else the one that would be created."""
        namespace, _, name = (self.zone_class or self.zone_name).rpartition("/")
        return ObjectKey(namespace or self.namespace, name)


def parse_provider(text: str) -> ProviderRef | None:
    """Parse NAME[/VERSION], where NAME can be short, such as `hosted`. Empty text gives None."""
    if not text:
        return None
    name, _, version = text.partition("/")
    return ProviderRef(name=name if "." in name else f"{name}.{GROUP}", version=version or VERSION)


async def find_zone(
    client: Client,
    domain: str,
    namespace: str,
    name: str | None = None,
    server_group: str = "",
    *,
    destructive: bool = False,
) -> StoredZone | None:
    """Return the namespace's Zone for a domain. Without a `name`, a `server_group` selects among its views.

    Raises CommandError if `name` is needed or has another domain.
    """
    zones = await fetch_zones(client, namespace, named([name]) if name else with_domain([domain]))
    if name:
        return _find_named_zone(zones, name, domain)
    matches = [each for each in zones if each.domain == domain and server_group in ("", server_group_of(each))]
    if not destructive and any(each.meta.name == domain for each in matches):
        return choose_zone(matches, domain, namespace)
    if len(matches) > 1:
        names = ", ".join(each.meta.name for each in matches)
        raise CommandError(
            f"several Zones have the domain {domain}", f"choose one of {names}", cli_fix=f"set --name to one of {names}"
        )
    return matches[0] if matches else None


def _find_named_zone(zones: Sequence[StoredZone], name: str, domain: str) -> StoredZone | None:
    zone = next((each for each in zones if each.key.name == name), None)
    if zone is not None and zone.domain != domain:
        raise CommandError(
            f"Zone {zone.key} is for {zone.domain}", "choose another zone name", cli_fix="choose another --name"
        )
    return zone


async def read_future_class(client: Client, zone: StoredZone, new_classes: Sequence[Manifest]) -> ZoneClass | None:
    """Return the class of a Zone that does not exist yet, which may be among `new_classes`, or None if it is unreadable."""
    for each in new_classes:
        if ObjectKey.parse(each) == zone.class_key:
            return parse_required(parse_zone_class, each)
    return await read_zone_class(client, zone)


def is_requested_zone(zone: StoredZone, request: ZoneRequest) -> bool:
    """Return whether a request repeats an existing Zone. A name or a server group asks for another view of a domain."""
    if (zone.meta.namespace, zone.domain) != (request.namespace, request.domain):
        return False
    if request.name:
        return bool(zone.meta.name == request.name)
    return server_group_of(zone) == request.server_group


async def build_zone(client: Client, request: ZoneRequest) -> list[Manifest]:
    """Return a new Zone, preceded by a new ZoneClass if no existing one fits.

    Raises CommandError, or ZoneImportError if `request.apex` is needed and invalid.
    """
    if request.provider is not None:  # Say this before asking for a class or credentials, which would not help.
        await _require_known_provider(client, request.provider.name)
        await require_provider(client, request.provider.name)
    request = replace(request, primaries=parse_primaries(request.primaries))
    if request.connection:
        return await _build_connected(client, request, request.connection)
    if request.with_class:
        return await _build_with_imported_class(client, request)
    has_choice = not (request.zone_class or request.name_servers or request.catalog)
    where = EVERYTHING if has_choice else named([request.class_key.name])
    try:
        listed = await Reader(client, request.class_key.namespace).list_visible(ZONE_CLASSES, where=where)
    except Forbidden:
        if not request.zone_class:
            raise
        return _build_with_unreadable_class(request)
    classes = parse_each(parse_zone_class, listed)

    chosen = _choose_class(request, await _find_candidates(client, request, classes))
    if chosen is None and has_choice and await has_role(client):
        chosen = await _borrow_class(client, request, classes)
    if chosen is None:
        return await _build_with_new_class(client, request, classes)
    if message := _find_class_error(request, chosen):
        raise CommandError(message)
    if request.dnssec and not signs(chosen):
        return _build_with_signed_copy(request, chosen)
    return _build(request, chosen.key, chosen.spec.provider)


async def _require_known_provider(client: Client, name: str) -> None:
    """Raise CommandError, with the names to choose from, unless a Provider is built in or installed."""
    if name in TRAITS:
        return
    with suppress(Forbidden):
        installed = {each["metadata"]["name"] for each in (await client.list(PROVIDERS)).items}
        if name not in installed:
            known = sorted(each.removesuffix(f".{GROUP}") for each in {*TRAITS, *installed})
            raise CommandError(
                f"there is no provider {name.removesuffix(f'.{GROUP}')}", f"choose one of {', '.join(known)}"
            )


async def _find_candidates(client: Client, request: ZoneRequest, classes: Sequence[ZoneClass]) -> list[ZoneClass]:
    """Return the existing classes that a request can mean."""
    if request.zone_class:
        return _find_named_classes(request, classes)
    if request.name_servers or request.catalog:
        return []  # The user asks for a new class.
    labels = await read_namespace_labels(client, request.namespace)
    eligible = [each for each in classes if _is_eligible(each, request, labels)]
    hosted = [each for each in eligible if each.spec.provider == BINDING.provider]
    names_provider = request.provider is not None or bool(request.adopted_id)
    if not names_provider and hosted != eligible and await find_up_address(client):
        return hosted  # `dns-api up` serves a zone itself, whichever providers have been connected since.
    if names_provider or hosted == eligible:
        return eligible
    # In the class of the domain's first Zone, a second view would be the same cloud zone, or another public one.
    views: list[StoredZone] = []
    with suppress(Forbidden):
        views = await Reader(client, request.namespace).list_zones_above([request.domain])
    others = (each for each in views if each.domain == request.domain and each.key.name != request.zone_name)
    taken = {each.spec.zone_class_ref.resolve_key(each.key.namespace) for each in others}
    return [each for each in eligible if each in hosted or each.key not in taken]


async def _borrow_class(client: Client, request: ZoneRequest, classes: Sequence[ZoneClass]) -> ZoneClass | None:
    """Return the class of another hosted zone, for a user of `dns-api up` who cannot create a class.

    Suppose that the owner has created shop.example in the namespace `shop`, which generated a class for it. An admin of
    `shop` then gets the same name servers for blog.example. A class that signs as requested comes first, then that of a
    parent zone, and then the oldest.
    """

    def rank(zone_class: ZoneClass) -> tuple[bool, bool, object]:
        is_parent = is_at_or_below(request.domain, zone_class.meta.annotations.get(DEDICATED_ANNOTATION, ""))
        return signs(zone_class) != request.dnssec, not is_parent, zone_class.meta.creation_timestamp

    labels = await read_namespace_labels(client, request.namespace)
    usable = (each for each in classes if _has_real_name_servers(each) and _fits(each, request, labels))
    return min(usable, key=rank, default=None)


def _build(
    request: ZoneRequest, key: ObjectKey, provider: ProviderRef, new_class_parameters: Manifest | None = None
) -> list[Manifest]:
    """Return a Zone that uses the class `key`.

    If `new_class_parameters` is None, the class already exists. Otherwise, a new ZoneClass with these parameters
    precedes the Zone in the result.
    """
    ref = NamespacedRef(name=key.name, namespace=None if key.namespace == request.namespace else key.namespace)
    creates_class = new_class_parameters is not None
    target = ImportTarget(request.zone_name, request.namespace, ref, provider, with_class=creates_class)
    parameters = new_class_parameters or {}
    if request.server_group:
        parameters = parameters | {SERVER_GROUP_FIELD: request.server_group}
    if request.dnssec:
        parameters = parameters | {"dnssec": parameters.get("dnssec", {}) | {"enabled": True}}
    if request.primaries:
        parameters = parameters | {"allowedPrimaries": allow_list(request.primaries)}
    *classes, zone = build_zone_manifests(request.domain, Apex(None, parameters), target)
    if request.primaries:
        zone["spec"]["secondary"] = {"primaries": list(request.primaries)}
    if request.catalog:
        zone["spec"]["catalog"] = True
    if request.adopted_id:
        zone["spec"]["adoption"] = {_require_adoption_key(provider): request.adopted_id}
    needs_existing_zone = traits_of(provider.name).creates_zones is False
    starts_empty = not (request.adopted_id or request.primaries or request.catalog or needs_existing_zone)
    if request.derives_pointers and starts_empty and is_reverse_domain(request.domain):
        zone["spec"]["reverse"] = {}
    return [*classes, zone]


def _find_adoption_key(provider: ProviderRef) -> str | None:
    from dns_api.operations.read.providers import find_registration  # Loads the controllers.

    registration = find_registration(provider.name)
    return registration.zone_adoption_key if registration is not None else None


def _require_adoption_key(provider: ProviderRef) -> str:
    if key := _find_adoption_key(provider):
        return key
    raise CommandError(
        f"the provider {provider.name} does not adopt zones by ID",
        "choose the shared settings of a Route 53 or Cloudflare account",
        cli_fix="set --zone-class to one of Route 53 or Cloudflare",
    )


def _find_class_error(request: ZoneRequest, zone_class: ZoneClass) -> str | None:
    """Return the reason why a class cannot have the secondary or catalog zone that is requested."""
    if request.primaries:
        return find_disallowed(zone_class, request.primaries)
    is_own_hosted = zone_class.spec.provider == BINDING.provider and zone_class.meta.namespace == request.namespace
    if request.catalog and not is_own_hosted:
        return f"a catalog needs a hosted ZoneClass in its own namespace, and {zone_class.key} is not one"
    return None


async def _build_connected(client: Client, request: ZoneRequest, connection: Connection) -> list[Manifest]:
    hosted_only = {
        "--name-server": request.name_servers,
        "--dnssec": request.dnssec,
        "--catalog": request.catalog,
        "--server-group": request.server_group,
        "--zone-class": request.zone_class,
        "--primary": request.primaries,
    }
    for flag, is_set in hosted_only.items():
        if is_set:
            raise CommandError(
                f"a zone at {connection.location} takes its settings from there",
                "clear the other options",
                cli_fix=f"omit {flag}",
            )
    zone_class = await build_connected_class(client, request.class_key, request.domain, connection)
    return [zone_class, *_build(request, request.class_key, connection.provider)]


def _build_with_unreadable_class(request: ZoneRequest) -> list[Manifest]:
    problem = f"you cannot read ZoneClass {request.zone_class}"
    if request.dnssec:
        raise CommandError(
            problem,
            "do not ask for DNSSEC, because the class decides",
            cli_fix="omit --dnssec, because the class decides",
        )
    if request.provider is None:
        raise CommandError(
            problem, "name its provider, such as hosted or route53", cli_fix="set --provider, such as hosted or route53"
        )
    return _build(request, request.class_key, request.provider)


async def _build_with_imported_class(client: Client, request: ZoneRequest) -> list[Manifest]:
    parameters = dict(request.apex.parameters)
    if not parameters["nameServers"]:
        classes = (await client.list(ZONE_CLASSES, namespace=request.namespace)).items
        parameters["nameServers"] = await _default_name_servers(client, request, parse_each(parse_zone_class, classes))
    manifests = _build(request, request.class_key, request.provider or BINDING.provider, parameters)
    try:
        await client.get(ZONE_CLASSES, **request.class_key._asdict())
    except NotFound:
        return manifests
    fix = "choose another --zone-class, or omit --with-zone-class to use it"
    raise CommandError(f"ZoneClass {request.class_key} already exists", "choose another", cli_fix=fix)


async def _build_with_new_class(client: Client, request: ZoneRequest, classes: Sequence[ZoneClass]) -> list[Manifest]:
    if request.provider and request.provider.name != BINDING.provider.name:
        raise _no_class_error(request.provider.name, request)
    if request.apex.parameters["nameServers"]:
        return _build(request, request.class_key, BINDING.provider, dict(request.apex.parameters))
    servers = [parse_name_server(each, request.domain) for each in request.name_servers]
    if not servers and request.catalog:
        servers = _CATALOG_SERVERS
    if not servers and request.primaries and classes and not await find_up_address(client):
        problem = f"no ZoneClass that you can read allows {request.domain} and has the primaries in allowedPrimaries"
        raise CommandError(
            problem,
            "ask the owner of one to add them, or give name servers for a new class",
            cli_fix="ask the owner of one to add them, or set --name-server for a new class",
        )
    if not servers:
        servers = await _default_name_servers(client, request, classes)
    try:
        return _build(request, request.class_key, BINDING.provider, {**request.apex.parameters, "nameServers": servers})
    except ZoneImportError as error:
        raise CommandError(f"invalid name server: {error.__cause__}") from error


def _no_class_error(provider_name: str, request: ZoneRequest) -> NoZoneClassError:
    from dns_api.operations.read.zone_access import find_cloud_access  # Slow to import.

    fix = "create one"
    if cloud := find_cloud_access(provider_name):
        flag = f"--provider {provider_name.partition('.')[0]}"
        create = f"dns-api zone create {request.domain} {flag} {request.placement_flags}"
        fix = f"run `{create}` or `dns-api zone move ZONE {flag}` with your {cloud.title} credentials"
    cli_fix = "set --primary and --tsig-keys" if provider_name == RFC2136.name else fix
    return NoZoneClassError(
        f"no ZoneClass of {provider_name} that you can read allows {request.domain}",
        f"{fix}, or name a ZoneClass as NAMESPACE/NAME",
        cli_fix=f"{cli_fix}, or set --zone-class NAMESPACE/NAME",
    )


def _build_with_signed_copy(request: ZoneRequest, original: ZoneClass) -> list[Manifest]:
    """Copy a class and enable DNSSEC in the copy, so that the zones of the original stay unsigned."""
    # A named class must be used as it is, and copying another namespace's class would bypass its policy.
    is_own_hosted = original.spec.provider == BINDING.provider and original.meta.namespace == request.namespace
    if request.zone_class or not is_own_hosted:
        raise CommandError(
            f"ZoneClass {original.key} does not sign zones",
            "choose another, or give name servers",
            cli_fix="choose another, or set --name-server",
        )
    copy, zone = _build(request, request.class_key, BINDING.provider, _parameters(original))
    if original.spec.ttl:
        copy["spec"]["ttl"] = original.spec.ttl.dump()
    if original.spec.change_guard:
        copy["spec"]["changeGuard"] = original.spec.change_guard.dump()
    return [copy, zone]


def _find_named_classes(request: ZoneRequest, classes: Sequence[ZoneClass]) -> list[ZoneClass]:
    """Return the classes that `request.zone_class` can mean. A bare name prefers the user's own namespace."""
    key, is_qualified = request.class_key, "/" in str(request.zone_class)
    found = [each for each in classes if each.key == key]
    if not found and not is_qualified:
        found = [each for each in classes if each.meta.name == key.name]
    if not found:
        where = "" if is_qualified else " in a namespace that you can read"
        raise CommandError(f"ZoneClass {request.zone_class} does not exist{where}; specify one as NAMESPACE/NAME")
    matching = [each for each in found if _has_provider(each, request)]
    if not matching:
        provider = found[0].spec.provider
        fix = f"choose another, or set --provider {provider.name}/{provider.version}"
        raise CommandError(
            f"ZoneClass {found[0].key} has another provider", "choose another, or change the provider", cli_fix=fix
        )
    return matching


async def read_namespace_labels(client: Client, namespace: str) -> Mapping[str, str]:
    with suppress(Forbidden):
        return dict((await client.get(NAMESPACES, name=namespace))["metadata"].get("labels", {}))
    return {"kubernetes.io/metadata.name": namespace}


def _is_eligible(zone_class: ZoneClass, request: ZoneRequest, namespace_labels: Mapping[str, str]) -> bool:
    """Return whether a class can be chosen for a user who did not name it."""
    if DEDICATED_ANNOTATION in zone_class.meta.annotations and not _is_own_class(zone_class, request):
        return False
    return _fits(zone_class, request, namespace_labels)


def _fits(zone_class: ZoneClass, request: ZoneRequest, namespace_labels: Mapping[str, str]) -> bool:
    if zone_class.deleting or not _has_provider(zone_class, request) or _find_class_error(request, zone_class):
        return False
    if request.adopted_id and not _find_adoption_key(zone_class.spec.provider):
        return False
    if group_of_class(zone_class) != request.server_group:
        return False
    if request.provider is None and traits_of(zone_class.spec.provider.name).creates_zones is False:
        return False  # A provider that cannot create a zone is never the default.
    (zone,) = _build(request, zone_class.key, zone_class.spec.provider)
    return evaluate_zone_grant(parse_zone(zone), zone_class, namespace_labels).accepted


def _is_own_class(generated: ZoneClass, request: ZoneRequest) -> bool:
    """Return whether a class that a command has generated can serve the requested zone."""
    # A second cloud zone of the domain can be private or in another account, so the first zone's class may not fit.
    adopts_another_zone = bool(request.adopted_id) and generated.key != request.class_key
    return is_dedicated(generated, request.domain) and not adopts_another_zone


def _choose_class(request: ZoneRequest, candidates: Sequence[ZoneClass]) -> ZoneClass | None:
    """Return the only candidate, or with --dnssec the only one that signs. Raises CommandError if there are several."""
    if request.dnssec:
        candidates = list(filter(signs, candidates)) or candidates
    if len(candidates) > 1:
        names = ", ".join(f"{each.key} ({each.spec.provider.name})" for each in candidates)
        raise CommandError(
            f"several ZoneClasses allow {request.domain}",
            f"choose one of {names}",
            cli_fix=f"set --zone-class to one of {names}",
        )
    return candidates[0] if candidates else None


def suits_other_zones(zone_class: ZoneClass) -> bool:
    """Return False for the class that was generated for one catalog, or for one zone at another provider."""
    return DEDICATED_ANNOTATION not in zone_class.meta.annotations or _has_real_name_servers(zone_class)


def is_dedicated(zone_class: ZoneClass, domain: str) -> bool:
    return zone_class.meta.annotations.get(DEDICATED_ANNOTATION) == domain


def _has_provider(zone_class: ZoneClass, request: ZoneRequest) -> bool:
    return request.provider is None or request.provider.name == zone_class.spec.provider.name


def signs(zone_class: ZoneClass) -> bool:
    return bool(_parameters(zone_class).get("dnssec", {}).get("enabled"))


def _parameters(zone_class: ZoneClass) -> dict[str, Any]:
    return dict(zone_class.spec.parameters or {})


def parse_name_server(text: str, domain: str) -> Manifest:
    """Parse NAME[=ADDRESS,...] as `zone set` does. Raises CommandError."""
    spec = edit_spec({}, {NAME_SERVERS.name: [text]})
    validate_hosted(spec)
    server: Manifest = NAME_SERVERS.stored(spec)[0]
    if "addresses" not in server and is_at_or_below(name := server["name"], domain):
        raise CommandError(f"the name server {name} is inside the zone, so it needs an address: {name}=ADDRESS")
    return server


async def _default_name_servers(client: Client, request: ZoneRequest, visible: Sequence[ZoneClass]) -> list[Manifest]:
    """Return default name servers: those of a parent or forward zone, or else the address of `dns-api up`."""
    domain, group = request.domain, request.server_group
    classes = [each for each in visible if (each.meta.namespace, group_of_class(each)) == (request.namespace, group)]
    classes = list(filter(_has_real_name_servers, classes))
    server = await find_up_server(client, group)
    is_reverse = domain.endswith(REVERSE_SUFFIXES)
    if borrowed := _borrow_name_servers(domain, classes, can_have_own=bool(server) and not is_reverse):
        return borrowed
    if not server and group:
        raise CommandError(
            f"the address of server group {group} is not known",
            "start its servers, or give a name server as NAME=ADDRESS",
            cli_fix="start its servers, or set --name-server NAME=ADDRESS",
        )
    if not server and await has_role(client):  # No role can create the class that name servers would go into.
        raise CommandError(
            f"no ZoneClass in namespace {request.namespace} allows {domain}",
            "ask the owner of the installation to create the zone in that namespace",
        )
    if not server:
        raise CommandError(
            f"no ZoneClass that you can read allows {domain}",
            "name one as NAMESPACE/NAME, or give a name server as NAME=ADDRESS",
            cli_fix="set --zone-class NAMESPACE/NAME, or use the built-in name server with --name-server NAME=ADDRESS",
        )
    first: Manifest = {"name": "localhost"} if is_reverse else {"name": f"ns1.{domain}", "addresses": server.hosts}
    return [
        first,
        *(each for each in await _added_name_servers(client, classes, group) if each["name"] != first["name"]),
    ]


def _borrow_name_servers(domain: str, classes: Sequence[ZoneClass], *, can_have_own: bool) -> list[Manifest]:
    """Return the name servers of the oldest parent zone or, unless the zone can have its own, of any zone.

    Its own would be ns1.<domain> at the address of `dns-api up`. A cluster has no such address, and a reverse zone is
    no place for host names.
    """
    for each in sorted(classes, key=lambda each: each.meta.creation_timestamp):
        other = each.meta.annotations.get(DEDICATED_ANNOTATION)
        if other and (not can_have_own or is_at_or_below(domain, other)):
            return list(_parameters(each)["nameServers"])
    return []


def _has_real_name_servers(zone_class: ZoneClass) -> bool:
    is_hosted = zone_class.spec.provider.name == BINDING.provider.name
    return is_hosted and _parameters(zone_class).get("nameServers") != _CATALOG_SERVERS


async def _added_name_servers(client: Client, classes: Sequence[ZoneClass], group: str) -> list[Manifest]:
    """Return the servers from `name-server add` that other zones list. The rest are meant to be hidden."""
    listed = {server["name"]: server for each in classes for server in _parameters(each).get("nameServers", ())}
    selector = f"{NAME_SERVER_LABEL},{group_selector(group)}"
    secrets = (await client.list(SECRETS, namespace="dns-api-system", label_selector=selector)).items
    names = (each["metadata"]["name"].partition(".")[2] for each in secrets)
    return [listed[name] for name in names if name in listed]


async def create_zone(
    client: Client, manifests: Sequence[Manifest], connection: Connection | None = None, *, dry_run: bool = False
) -> StoredZone:
    """Create the result of `build_zone` and return the stored Zone. `connection` is that of the request. Raises CommandError."""
    *classes, manifest = manifests
    zone = parse_required(StoredZone.parse, manifest)
    async with AsyncExitStack() as on_failure:
        if connection:
            if not dry_run:
                await create_zone(client, manifests, connection, dry_run=True)
                on_failure.push_async_callback(delete_connection, client, zone)
            await store_connection(client, zone, connection, dry_run=dry_run)
        for each in classes:
            await client.create(ZONE_CLASSES, each, dry_run=dry_run)
            if not dry_run:
                on_failure.push_async_callback(delete_dedicated_class, client, zone)
        created = await client.create(ZONES, manifest, dry_run=dry_run)
        on_failure.pop_all()
    return StoredZone.parse(created)


async def zones_of_class(client: Client, zone_class: Manifest) -> list[StoredZone]:
    """Return every Zone that uses a class. Raises Forbidden if the user cannot see all of them."""
    parsed = parse_required(parse_zone_class, zone_class)
    scope = parsed.meta.namespace if parsed.spec.allowed_zones.namespaces.from_ == "Same" else ""
    zones = await fetch_zones(client, scope, using_classes([parsed.meta.name]))
    return [each for each in zones if parsed.key in classes_in_use(each)]


async def delete_dedicated_class(client: Client, zone: StoredZone) -> None:
    """Delete the ZoneClasses that were generated for a Zone, once nothing uses them, and the generated credentials."""
    await delete_generated_secret(client, zone)
    await delete_unused_classes(client, zone)


async def delete_unused_classes(client: Client, zone: StoredZone) -> None:
    """Delete the generated classes and credentials of all places that a Zone has had, except those in use."""
    for place in zone.spec.places:
        await _delete_unused_class(client, replace(zone, spec=zone.spec.at(place)))


async def _delete_unused_class(client: Client, zone: StoredZone) -> None:
    with suppress(NotFound, Forbidden):
        key = zone.class_key
        found = await client.get(ZONE_CLASSES, namespace=key.namespace, name=key.name)
        dedicated = is_dedicated(parse_zone_class(found), zone.domain)
        if dedicated and not await zones_of_class(client, found):
            await client.delete(ZONE_CLASSES, namespace=key.namespace, name=key.name, uid=found["metadata"]["uid"])
            await delete_connection(client, zone)


async def delete_generated_secret(client: Client, zone: StoredZone) -> None:
    """Delete the TSIG key of a secondary zone, unless the user made its Secret."""
    key = secret_key_of(zone.key)
    reference = zone.spec.secondary.tsig_secret_ref if zone.spec.secondary else None
    if reference is not None and reference.name == key.name:
        await delete_generated(client, SECRETS, key, zone.domain)
