"""Creation and deletion of a Zone together with its ZoneClass. Nothing here prints."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

from cli.api.connection import CommandError
from cli.api.installation import find_up_address
from cli.record.access import Reader
from cli.record.values import REVERSE_SUFFIXES, parse_name
from cli.zone.builder import Apex, ImportTarget, ZoneImportError, build_zone_manifests, zone_object_name
from cli.zone.manifests import Manifest
from controllers.api.group import GROUP, NAMESPACES, ZONE_CLASSES, ZONES
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.zone import parse_zone
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.core.declaration.grant import evaluate_zone_grant
from controllers.providers.external.config import PROVIDER_NAME as EXTERNAL
from controllers.providers.hosted.config import BINDING
from kube.client import Client
from kube.errors import Forbidden, KubeError, NotFound
from kube.objects import ObjectKey
from zonemodel.name import Fqdn, is_at_or_below

DEDICATED_ANNOTATION: Final = f"{GROUP}/created-for"
"""The domain that a ZoneClass was generated for. Zones do not share these, because DNSSEC is set in the class."""


async def build_zone(
    client: Client,
    domain: str,
    namespace: str,
    *,
    zone_class: str | None = None,
    provider: str = "",
    name_servers: Sequence[str] = (),
    dnssec: bool = False,
) -> list[Manifest]:
    """Return a new Zone, preceded by a hosted ZoneClass if no existing one fits. Raises CommandError.

    `zone_class` is [NAMESPACE/]NAME, and each name server is NAME[=ADDRESS,...]. `provider` is NAME[/VERSION], and is
    used if the user cannot read `zone_class`.
    """
    name = zone_object_name(Fqdn(domain))

    def build(key: ObjectKey, provider: ProviderRef, parameters: Manifest | None = None) -> list[Manifest]:
        ref = NamespacedRef(name=key.name, namespace=None if key.namespace == namespace else key.namespace)
        target = ImportTarget(name, namespace, ref, provider, with_class=bool(parameters))
        try:
            return list(build_zone_manifests(Fqdn(domain), Apex(None, parameters or {}), target))
        except ZoneImportError as error:
            raise CommandError(f"invalid --name-server: {error.__cause__}") from error

    scope, _, wanted = (zone_class or "").rpartition("/")
    try:
        classes = list(map(parse_zone_class, await Reader(client, scope or namespace).list_visible(ZONE_CLASSES)))
    except Forbidden:
        if not wanted:
            raise
        if dnssec or not provider:
            fix = "omit --dnssec, because the class decides" if dnssec else "set --provider, such as hosted or route53"
            raise CommandError(f"you cannot read ZoneClass {zone_class}; {fix}") from None
        short, _, version = provider.partition("/")
        ref = ProviderRef(name=short if "." in short else f"{short}.{GROUP}", version=version or "v1alpha1")
        return build(ObjectKey(scope or namespace, wanted), ref)
    labels = {"kubernetes.io/metadata.name": namespace}
    with suppress(Forbidden):
        labels = (await client.get(NAMESPACES, name=namespace))["metadata"].get("labels", {})
    if wanted:
        usable = [each for each in classes if each.key == (scope or namespace, wanted)]
        usable = usable or [each for each in classes if not scope and each.meta.name == wanted]
        if not usable:
            where = "" if scope else " in a namespace that you can read"
            raise CommandError(f"ZoneClass {zone_class} does not exist{where}; specify one as NAMESPACE/NAME")
    else:
        usable = [
            each
            for each in classes
            if not (name_servers or each.deleting or each.spec.provider.name == EXTERNAL)
            and each.meta.annotations.get(DEDICATED_ANNOTATION, domain) == domain
            and evaluate_zone_grant(parse_zone(build(each.key, each.spec.provider)[0]), each, labels).accepted
        ]
    fitting = [each for each in usable if not dnssec or _parameters(each).get("dnssec", {}).get("enabled")]
    if len(choices := fitting or usable) > 1:
        names = ", ".join(f"{each.key} ({each.spec.provider.name})" for each in choices)
        raise CommandError(f"several ZoneClasses allow {domain}; set --zone-class to one of {names}")
    if fitting:
        return build(fitting[0].key, fitting[0].spec.provider)
    # Copying another namespace's class would bypass its policy.
    if usable and (wanted or usable[0].spec.provider != BINDING.provider or usable[0].meta.namespace != namespace):
        raise CommandError(f"ZoneClass {usable[0].key} does not sign zones; choose another, or set --name-server")
    servers = [_parse_name_server(each, domain) for each in name_servers]
    own = [each for each in classes if each.meta.namespace == namespace]
    parameters: Manifest = (
        _parameters(usable[0]) if usable else {"nameServers": servers or await _servers(client, domain, own)}
    )
    if dnssec:
        parameters["dnssec"] = parameters.get("dnssec", {}) | {"enabled": True}
    manifests = build(ObjectKey(namespace, name), BINDING.provider, parameters)
    manifests[0]["metadata"]["annotations"] = {DEDICATED_ANNOTATION: domain}
    if usable and usable[0].spec.change_guard:
        manifests[0]["spec"]["changeGuard"] = usable[0].spec.change_guard.dump()
    return manifests


def _parameters(zone_class: ZoneClass) -> dict[str, Any]:
    return dict(zone_class.spec.parameters or {})


def _parse_name_server(text: str, domain: str) -> Manifest:
    name, _, addresses = text.partition("=")
    if not addresses and is_at_or_below(parse_name(name), domain):
        raise CommandError(f"the name server {name} is inside the zone, so it needs an address: {name}=ADDRESS")
    return {"name": parse_name(name), **({"addresses": addresses.split(",")} if addresses else {})}


async def _servers(client: Client, domain: str, classes: Sequence[ZoneClass]) -> list[Manifest]:
    """Return default name servers: those of a parent or forward zone, or else the address of `dns-api up`."""
    address, is_reverse = await find_up_address(client), domain.endswith(REVERSE_SUFFIXES)
    for each in sorted(classes, key=lambda each: each.meta.creation_timestamp):
        other = each.meta.annotations.get(DEDICATED_ANNOTATION)
        if other and (is_reverse or not address or is_at_or_below(domain, other)):
            return list(_parameters(each)["nameServers"])
    if not address:
        raise CommandError(
            f"no ZoneClass that you can read allows {domain}; set --zone-class NAMESPACE/NAME, or use the built-in name server "
            "with --name-server NAME=ADDRESS"
        )
    return [{"name": "localhost"} if is_reverse else {"name": f"ns1.{domain}", "addresses": [address[0]]}]


async def create_zone(client: Client, manifests: Sequence[Manifest], *, dry_run: bool = False) -> Manifest:
    """Create the result of `build_zone` and return the stored Zone."""
    *classes, zone = manifests
    for each in classes:
        await client.create(ZONE_CLASSES, each, dry_run=dry_run)
    try:
        return await client.create(ZONES, zone, dry_run=dry_run)
    except KubeError:
        if classes and not dry_run:
            await delete_dedicated_class(client, zone)
        raise


def class_key(zone: Manifest) -> ObjectKey:
    return NamespacedRef(**zone["spec"]["zoneClassRef"]).resolve_key(zone["metadata"]["namespace"])


async def zones_of_class(client: Client, zone_class: Manifest) -> list[Manifest]:
    """Return every Zone that uses a class. Raises Forbidden if the user cannot see all of them."""
    parsed = parse_zone_class(zone_class)
    scope = parsed.meta.namespace if parsed.spec.allowed_zones.namespaces.from_ == "Same" else ""
    return [each for each in (await client.list(ZONES, namespace=scope)).items if class_key(each) == parsed.key]


async def delete_dedicated_class(client: Client, zone: Manifest) -> None:
    """Delete the ZoneClass that was generated for a Zone, once nothing uses it."""
    with suppress(NotFound, Forbidden):
        key = class_key(zone)
        found = await client.get(ZONE_CLASSES, namespace=key.namespace, name=key.name)
        dedicated = found["metadata"].get("annotations", {}).get(DEDICATED_ANNOTATION) == zone["spec"]["domainName"]
        if dedicated and not await zones_of_class(client, found):
            await client.delete(ZONE_CLASSES, namespace=key.namespace, name=key.name, uid=found["metadata"]["uid"])
