"""Say which grants an edit of a Zone takes away, and which records that freezes.

`spec.allowedRecordSets` is replaced as a whole. So a manifest that lists only the grant of `pay` removes that of
`shop`, whose records then stay published but no longer follow their RecordSets.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from contextlib import suppress
from typing import Final

from controllers.api.condition import Reason
from controllers.api.grant_access import Tenant, list_named
from controllers.api.grants import covers
from controllers.api.zone import GrantNamespaces
from controllers.audit.settings import find_lost_grants, list_changed_access
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import below_domains
from dns_api.operations.read.store import Record, list_records, summarize_status
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import relative_to
from lib.zonemodel.records import RecordType

_MAX_LISTED: Final = 10


async def describe_lost_grants(
    reader: Reader, old: StoredZone, new: StoredZone, deleted: Collection[ObjectKey] = ()
) -> AsyncIterator[str]:
    """Yield a warning for each loss, and for the records and child zones that it freezes. Raises KubeError.

    `deleted` has the RecordSets that the same change deletes, which are therefore not frozen.
    """
    changed = list_changed_access(old, new)
    named = {name for each in changed for name in list_named(each.grant.namespaces)}
    tenants = {name: await Tenant.read(reader.client, name) for name in sorted(named)}
    losses = list(find_lost_grants(old, new, lambda name, selected: tenants[name].is_selected(selected)))
    for text in losses:
        yield text
    if not losses:
        return
    async for text in _describe_frozen_records(reader, old, new, deleted):
        yield text
    if any(RecordType.NS in each.types for each in changed):
        async for text in _describe_frozen_children(reader, old, new):
            yield text


async def check_replaced_zone(client: Client, old: Manifest, new: Manifest) -> list[str]:
    """Return the warnings for a Zone that is already written. A failure is a warning too, because the write stands."""
    key = ObjectKey.parse(old)
    try:
        versions = StoredZone.parse(old), StoredZone.parse(new)
        return [each async for each in describe_lost_grants(Reader(client, key.namespace), *versions)]
    except (KubeError, ValueError) as error:
        return [f"the grants of Zone {key} were not compared: {error}"]


def _allows(zone: StoredZone, selects: Callable[[GrantNamespaces], bool], name: str, record_type: str) -> bool:
    grants = (each for each in zone.spec.allowed_record_sets if selects(each.namespaces))
    return any(covers(each, name, record_type) for grant in grants for each in grant.granted)


def _loses(tenant: Tenant, old: StoredZone, new: StoredZone, name: str, record_type: str) -> bool:
    was_allowed = _allows(old, tenant.may_be_selected, name, record_type)
    return was_allowed and not _allows(new, tenant.is_selected, name, record_type)


def _is_served(record: Record) -> bool:
    # `apply` checks after its write, when the core controller may have rejected the RecordSet for this very loss.
    if record.disabled or record.meta.deleting:
        return False
    return not record.is_rejected or summarize_status(record.manifest) == Reason.NOT_ALLOWED_BY_ZONE


async def _describe_frozen_records(
    reader: Reader, old: StoredZone, new: StoredZone, deleted: Collection[ObjectKey]
) -> AsyncIterator[str]:
    by_namespace: dict[str, list[Record]] = defaultdict(list)
    try:
        records = await list_records(reader.client, [old], old.key.namespace)
    except Forbidden:
        yield "the records under those grants will be frozen; you may not list them"
        return
    for record in records:
        if _is_served(record) and record.key.namespace != old.key.namespace and record.key not in deleted:
            by_namespace[record.key.namespace].append(record)
    for namespace, own in sorted(by_namespace.items()):
        tenant = await Tenant.read(reader.client, namespace)
        frozen = [each for each in own if _loses(tenant, old, new, each.name, each.type)]
        if not frozen:
            continue
        is_certain = all(
            _allows(old, tenant.is_selected, each.name, each.type)
            and not _allows(new, tenant.may_be_selected, each.name, each.type)
            for each in frozen
        )
        yield (
            f"this {'freezes' if is_certain else 'may freeze'} {format_list(frozen, _MAX_LISTED)} of namespace "
            f"{namespace}: that team can no longer change what is served there"
        )


async def _describe_frozen_children(reader: Reader, old: StoredZone, new: StoredZone) -> AsyncIterator[str]:
    """A grant of type NS is the parent's consent to another namespace's child zone."""
    children: Sequence[StoredZone] = ()
    with suppress(Forbidden):
        children = await reader.list_zones(below_domains([old.domain]))
    for child in children:
        cut, namespace = relative_to(child.domain, old.domain), child.key.namespace
        if cut is None or namespace == old.key.namespace:
            continue
        if _loses(await Tenant.read(reader.client, namespace), old, new, cut, RecordType.NS):
            yield (
                f"this freezes the child zone {child.domain} of namespace {namespace}, "
                "unless an NS record of your own delegates to it"
            )
