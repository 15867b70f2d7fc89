"""The records that point at a renamed record, and the edits that point them at its new name.

Suppose that `mail A` becomes `smtp A`. The MX record of the zone, and `imap CNAME mail`, would lose their target.
"""

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress

from controllers.api.group import RECORD_SETS
from dns_api.operations.change.proposal import Effect
from dns_api.operations.change.records import ADDRESSES, Change, check_changes
from dns_api.operations.input.routing import routing_of
from dns_api.operations.input.values import parse_value, split_target
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import mentioning
from dns_api.operations.read.store import Record, list_records
from dns_api.operations.records.editor import ZoneEditor
from lib.kube.errors import Forbidden, Invalid
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import is_at_or_below
from lib.zonemodel.records import RecordType, decode_rrset


async def retarget_referrers(reader: Reader, zone: StoredZone, old: Record, new: Record, manager: str) -> list[Effect]:
    """Return the edits that the user may make, by zone. Raises KubeError.

    A record that a tool manages, or whose routing has its own targets, is left out. The review warns that it breaks.
    """
    if old.is_unpublished or new.disabled:
        return []
    zones = _select_zones(zone, await reader.list_zones(), old.fqdn)
    mentions = await reader.list_visible(RECORD_SETS, zone.key.namespace, where=mentioning([old.fqdn]))
    listed = [each for each in mentions if zone_ref_key(each) in zones]
    # Only a CNAME leads to records of every type. The other referrers need an address.
    has_address = old.type in (*ADDRESSES, RecordType.CNAME)
    if not has_address and await _has_other_records(reader, zone, old):
        return []
    changes: dict[ObjectKey, list[Change]] = defaultdict(list)
    for record in await list_records(reader.client, list(zones.values()), reader.namespace, listed):
        if record.key == old.key or record.owner or not (has_address or record.type is RecordType.CNAME):
            continue
        with suppress(CommandError, Forbidden, Invalid):
            if edits := _retarget(zones[record.zone_key], record, old.fqdn, new.fqdn):
                await check_changes(reader.client, edits, manager)
                changes[record.zone_key] += edits
    return [Effect(zones[key], edits) for key, edits in changes.items()]


def _select_zones(home: StoredZone, visible: Sequence[StoredZone], fqdn: str) -> dict[ObjectKey, StoredZone]:
    """Return the zones in which `fqdn` means the name in `home`. Another view can have its own record at that name."""
    rivals = (each for each in visible if each.key != home.key and is_at_or_below(each.domain, home.domain))
    other_views = [servers_of(each) for each in rivals if is_at_or_below(fqdn, each.domain)]
    return {each.key: each for each in visible if servers_of(each) not in other_views} | {home.key: home}


async def _has_other_records(reader: Reader, zone: StoredZone, old: Record) -> bool:
    at_name = await reader.list_record_sets([zone.key], names=[old.name])
    return any(ObjectKey.parse(each) != old.key for each in at_name)


def _retarget(zone: StoredZone, record: Record, old: str, new: str) -> list[Change]:
    """Return the edit of one record, or nothing if it does not point at `old`. Raises CommandError."""
    editor, spec = ZoneEditor(zone, [record], record.key.namespace), record.manifest["spec"]
    if record.alias:
        is_referrer = record.alias.removesuffix(".").lower() == old
        return editor.set_alias(record.name, f"{new}.", kinds=[record.type]) if is_referrer else []
    values = [_replace_target(record.type, each, old, new) for each in record.values]
    if values == list(record.values) or routing_of(spec):
        return []
    rdatas = dict.fromkeys(parse_value(record.type, each, zone.domain) for each in values)
    return [editor.update(record, {"ttl": spec.get("ttl"), **decode_rrset(record.type, rdatas)})]


def _replace_target(kind: RecordType, value: str, old: str, new: str) -> str:
    before, target, after = split_target(kind, value)
    return " ".join([*before, f"{new}.", *after]) if target.removesuffix(".").lower() == old else value
