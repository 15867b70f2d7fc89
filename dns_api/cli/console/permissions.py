"""What the signed-in user may do, so that pages offer only that, and the sentence for a refusal.

The API server answers both questions, and it checks every write itself. Nothing here protects anything.
"""

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from controllers.api.group import DNSSEC_NAMESPACE, RECORD_SETS, SECRETS, ZONE_CLASSES, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.api.update_key import UPDATE_KEYS
from controllers.api.zone_class import parse_zone_class
from controllers.runtime.rbac import Permission
from dns_api.cli.console.cluster import Cluster, dnssec_status
from dns_api.operations.change.revocation import may_delete_key
from dns_api.operations.diagnose.doctor.rbac import is_permitted
from dns_api.operations.read.identity import Identity, read_identity
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.store import record_namespace
from dns_api.operations.zones.lifecycle import suits_other_zones
from dns_api.standalone.tokens import KEY_COVERS_OTHER_ZONES, Binding, Role
from lib.base import system
from lib.kube.errors import KubeError
from lib.kube.objects import Manifest, ObjectKey, ResourceRef

MAX_AGE_S: Final = 300
"""A token's role never changes, but an administrator of a cluster can bind another role at any time."""
_DENIAL: Final = re.compile(r'cannot (?P<verb>\w+) resource "(?P<resource>[\w/]+)"(.*? namespace "(?P<place>.+?)")?')
_VERBS: Final = {"get": "see", "list": "see", "watch": "see", "patch": "change", "update": "change"}
_NOUNS: Final = {
    "recordsets": "these records",
    "zones": "this zone",
    "zoneclasses": "the name servers, transfers and DNSSEC settings",
    "zonehistories": "this zone's history",
    "updatekeys": "update keys",
    "secrets": "keys and tokens",
    "recordwithdrawals": "withdrawals",
    "recordwithdrawalwaivers": "waivers",
}


@dataclass(frozen=True, slots=True)
class Permissions:
    """The actions of the pages. On a page without a zone, they are about the zones of the user's namespaces."""

    edit_records: bool
    create_zone: bool
    create_settings: bool
    """A ZoneClass, which a new zone needs for name servers of its own, a connection or other signing."""
    create_key: bool
    revoke_key: bool
    manage_installation: bool
    """Tokens and name servers."""
    share_zone: bool = False
    """Sharing, evictions and approvals, which the admin of a single zone may change too."""
    configure_zone: bool = False
    """Sources, the delegation, primaries and moves."""
    delete_zone: bool = False
    change_settings: bool = False
    """Name servers, transfers, the SOA record and signing."""
    manage_signing_keys: bool = False
    withdraw: bool = False


class PermissionCache:
    """The API server's answers for one user."""

    def __init__(self) -> None:
        self._answers: dict[Permission, bool] = {}
        self._revocable: dict[str, bool] = {}
        self._since = system.monotonic()
        self._identity: Identity | None = None

    async def read(self, cluster: Cluster, zone: StoredZone | None) -> Permissions:
        if system.monotonic() - self._since > MAX_AGE_S:
            self._answers, self._revocable, self._since = {}, {}, system.monotonic()

        async def allows(verb: str, ref: ResourceRef, *namespaces: str, name: str = "") -> bool:
            asked = (Permission(ref.group, ref.plural, verb, each, name) for each in namespaces)
            return any([await self._ask(cluster, each) for each in asked])

        own = (cluster.namespace, *cluster.other_namespaces)
        for_records = own if zone is None else (namespace_for_records(cluster, zone),)
        may_write = await allows("create", RECORD_SETS, *for_records) or await allows(
            "patch", RECORD_SETS, *for_records
        )
        role = await self._role_in(cluster, zone)
        general = {
            "edit_records": may_write and role.includes(Role.EDIT),
            "create_zone": await allows("create", ZONES, *own) and (zone is not None or await _has_settings(cluster)),
            "create_settings": await allows("create", ZONE_CLASSES, *own),
            "create_key": await allows("create", UPDATE_KEYS, *for_records),
            "revoke_key": role is Role.ADMIN and await allows("delete", UPDATE_KEYS, *for_records),
            "manage_installation": await allows("list", SECRETS, cluster.system_namespace),
            "withdraw": zone is not None
            and role is Role.ADMIN
            and await allows("create", RECORD_WITHDRAWALS, *for_records),
        }
        if zone is not None and not zone.is_readable:
            return Permissions(**general)
        homes, name = (own, "") if zone is None else ((zone.key.namespace,), zone.key.name)
        class_homes, class_name = (own, "") if zone is None else ((zone.class_key.namespace,), zone.class_key.name)
        key_home, _, key_name = (dnssec_status(zone) if zone else {}).get("secret", "").rpartition("/")
        may_patch = await allows("patch", ZONES, *homes, name=name)
        may_delete = await allows("delete", ZONES, *homes, name=name)
        return Permissions(
            **general,
            share_zone=may_patch,
            # The admin of a single zone may patch only some fields, which a review cannot express, and may not delete.
            configure_zone=may_patch and (may_delete or await cluster.highest_role() is None),
            delete_zone=may_delete,
            change_settings=await allows("patch", ZONE_CLASSES, *class_homes, name=class_name),
            manage_signing_keys=await allows("patch", SECRETS, key_home or DNSSEC_NAMESPACE, name=key_name),
        )

    async def may_revoke(self, cluster: Cluster, key: Manifest) -> bool:
        uid = key["metadata"]["uid"]
        if uid not in self._revocable:
            self._revocable[uid] = await may_delete_key(cluster.client, ObjectKey.parse(key))
        return self._revocable[uid]

    async def _role_in(self, cluster: Cluster, zone: StoredZone | None) -> Role:
        """Return the highest role that a user of `dns-api up` has for a zone. Other users have no such limit.

        A review cannot name the zone of a new record, so it allows what the user may do in any zone of the namespace.
        """
        if zone is None or await cluster.highest_role() is None:
            return Role.ADMIN
        self._identity = self._identity or await read_identity(cluster.client)
        roles = {binding.role for binding in self._identity.bindings if binding.zone in (None, zone.key)}
        return next((each for each in reversed(Role) if each in roles), Role.VIEW)

    async def _ask(self, cluster: Cluster, permission: Permission) -> bool:
        if permission not in self._answers:
            try:
                self._answers[permission] = await is_permitted(cluster.client, permission)
            except KubeError:
                return True  # A button that is refused explains more than one that is missing.
        return self._answers[permission]


async def _has_settings(cluster: Cluster) -> bool:
    """Return False for a user of `dns-api up` who has no ZoneClass for a new zone. No role can create one."""
    if await cluster.highest_role() is None:
        return True
    with suppress(KubeError):
        return any(map(suits_other_zones, parse_each(parse_zone_class, await cluster.list_visible(ZONE_CLASSES))))
    return False


def namespace_for_records(cluster: Cluster, zone: StoredZone) -> str:
    """Return the namespace in which the user creates the records and keys of a zone."""
    if zone.meta.namespace in cluster.other_namespaces:
        return str(zone.meta.namespace)
    return record_namespace(cluster.selected_namespace, cluster.namespace, zone)


def describe_refusal(error: KubeError) -> str:
    """Return the text for a refused request. A page passes it through `reword_denial`, as it does every message."""
    if any(cause.reason == KEY_COVERS_OTHER_ZONES for cause in error.causes):
        return "This key also covers other zones. Ask an admin of the namespace to revoke it."
    return error.message


def reword_denial(text: str, bindings: Sequence[Binding]) -> str:
    """Reword a denial by RBAC for a user with these roles. Kubernetes names the verb and resource only in that text."""
    denied = _DENIAL.search(text)
    if denied is None:
        return text
    verb, noun = _VERBS.get(denied["verb"], denied["verb"]), _NOUNS.get(denied["resource"], "this")
    if verb == "create" and denied["resource"] in ("zones", "recordsets"):
        noun = "zones" if denied["resource"] == "zones" else "records here"
    if bindings:
        roles = ", and ".join(map(str, bindings))
        return f"Your role, {roles}, does not let you {verb} {noun}. Ask the owner to do it, or for another role."
    place = f" in namespace {denied['place']}" if denied["place"] else ""
    return f"You may not {verb} {noun}{place}. Ask an administrator to do it, or for access."
