"""The update keys and tokens that are made for a zone.

They refer to their Zone by name. They therefore outlive it, and work for the next Zone of that name.
"""

from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import override

from controllers.api.group import ZONES
from controllers.api.update_key import UPDATE_KEYS, UpdateKey, is_part_of, parse_update_key
from dns_api.operations.read.installation import is_embedded_api
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import parse_each, parse_required
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import in_zones
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound, ResourceNotServed
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class Credential:
    """An update key, or else a token or the role of a group, for the Zone `zone`."""

    zone: ObjectKey
    name: str
    created: str
    key: ObjectKey | None = None
    group: str = ""

    @override
    def __str__(self) -> str:
        if self.key:
            return f"the update key {self.key}"
        return f"the role {self.name} of group {self.group}" if self.group else f"the token {self.name}"

    @property
    def revoke_command(self) -> str:
        if self.key:
            return f"dns-api key delete {self.name} -n {self.key.namespace}"
        return f"dns-api token delete {self.name}"

    @property
    def after_deletion(self) -> str:
        """The warning for a deletion of the zone."""
        return f"unless it is revoked, {self} is kept, and works again if you create the zone again"


@dataclass(frozen=True, slots=True)
class ZoneCredentials:
    """The credentials that the user can see. `hides_tokens` is set if there may be tokens besides."""

    found: list[Credential]
    hides_tokens: bool = False


async def list_credentials(reader: Reader, zones: Collection[ObjectKey]) -> ZoneCredentials:
    """Return the update keys and the valid tokens for Zones, which need not exist. Raises KubeError."""
    found: list[Credential] = []
    if not zones:
        return ZoneCredentials(found)
    from dns_api.operations.read.tokens import list_tokens  # Slow to import, and an edit of records does not need it.

    with suppress(Forbidden, ResourceNotServed):
        namespaces = sorted({each.namespace for each in zones})
        for each in await reader.list_visible(UPDATE_KEYS, *namespaces, where=in_zones(zones)):
            key = ObjectKey.parse(each)
            found.append(
                Credential(ObjectKey(*zone_ref_key(each)), key.name, each["metadata"].get("creationTimestamp", ""), key)
            )
    hides_tokens = False
    try:
        for token in await list_tokens(reader.client) if await is_embedded_api(reader.client) else ():
            if token.binding.zone and not token.is_expired:
                found.append(Credential(token.binding.zone, token.name, token.created, group=token.group))
    except Forbidden:
        hides_tokens = True
    return ZoneCredentials([each for each in found if each.zone in zones], hides_tokens)


async def find_missing_zones(client: Client, zones: Iterable[ObjectKey | None]) -> set[ObjectKey]:
    """Return the Zones that are known not to exist. Raises KubeError."""
    missing = set()
    for key in set(filter(None, zones)):
        try:
            with suppress(Forbidden):
                await client.get(ZONES, **key._asdict())
        except NotFound:
            missing.add(key)
    return missing


async def read_key(client: Client, key: ObjectKey) -> UpdateKey:
    return parse_required(parse_update_key, await client.get(UPDATE_KEYS, namespace=key.namespace, name=key.name))


async def list_parts(client: Client, key: UpdateKey) -> list[UpdateKey]:
    """Return the keys for other zones that a key's credential covers."""
    keys = parse_each(parse_update_key, (await client.list(UPDATE_KEYS, namespace=key.meta.namespace)).items)
    return [each for each in keys if is_part_of(each, key)]
