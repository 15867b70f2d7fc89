"""Deletions that accept an absent record, so that a script can repeat them. A mistyped value is still an error."""

from collections.abc import Sequence

from dns_api.operations.change.records import Change
from dns_api.operations.input.values import parse_value
from dns_api.operations.records.editor import ZoneEditor
from lib.zonemodel.name import APEX, Fqdn, OwnerName
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import canonical_rdata


def delete_if_present(
    editor: ZoneEditor, domain: Fqdn, name: OwnerName, kind: RecordType, values: Sequence[str]
) -> list[Change]:
    """Like `ZoneEditor.delete`, but leave out the record set or the values that do not exist."""
    if (name, kind) == (APEX, RecordType.NS):  # These are a setting, and the editor says how to change it.
        return editor.delete(name, kind, values)
    old = editor.find_served(name, kind)
    stored = {canonical_rdata(kind.code, each) for each in old.rdatas} if old else set()
    present = [each for each in values if canonical_rdata(kind.code, parse_value(kind, each, domain)) in stored]
    return editor.delete(name, kind, present) if old and (present or not values) else []


def delete_alias_if_present(editor: ZoneEditor, domain: Fqdn, name: OwnerName, targets: Sequence[str]) -> list[Change]:
    """Like `ZoneEditor.delete_alias`, but return no change if there is no such alias."""
    kind = RecordType.CNAME
    stored = {parse_value(kind, f"{each.alias.removesuffix('.')}.", domain) for each in editor.find_aliases(name)}
    present = [each for each in targets if parse_value(kind, each, domain) in stored]
    return editor.delete_alias(name, present) if stored and (present or not targets) else []
