"""Leave records as they were found, if a RecordSet describes them but cannot state every detail. No I/O.

Two such differences are no drift, until someone edits what they concern:

- The strings of a TXT value. Suppose that Cloudflare has `"txtvers=1" "path=/a"`, and that version 0.2.0, which joined
  all strings, has imported it as `txtvers=1path=/a`. Writing the declared value would break the service.
- The settings of single records. Suppose that the apex has an SPF record with the automatic TTL and a verification
  record with 3600. A RecordSet has one TTL, and adopting the records must not change either of them.

Later, the listing alone cannot tell such a difference from an edit or from drift. So the differences that were there
at first sight are saved in the RecordSet's state, as digests of what the RecordSet declared then.
"""

import hashlib
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from controllers.api.observed import Observed
from controllers.providers.cloudflare.codec import CloudflareRecord, DesiredRecord
from controllers.providers.cloudflare.desired import DesiredRecords
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.state import RecordSetState, Stored
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import MAX_STRING_OCTETS

_TEXTS: Final = "texts"
"""The digests of the TXT values that keep other strings, separated by spaces. Version 0.2.0 did not write this key."""
_SETTINGS: Final = "settings"
"""The digest of the RecordSet, if its records keep different settings."""


def keep_as_found(
    item: Item, records: Sequence[CloudflareRecord], state: RecordSetState, saved: Stored
) -> tuple[Item, Stored]:
    """Return the item with the differences that `records` may keep, and what to save for the next sync."""
    desired: DesiredRecords = item.desired
    kept: dict[str, str] = {}
    resplit = _find_resplit(item, records, state, saved)
    if desired.type is RecordType.TXT:
        kept[_TEXTS] = " ".join(sorted(_digest(each.txt_rdata) for each in resplit))
        by_text = (replace(each, txt_rdata=None) if each in resplit else each for each in desired.records)
        desired = replace(desired, records=tuple(by_text))

    if len({(each.ttl_s, each.proxied) for each in records}) > 1 and desired.is_served_by(records):
        digest = _digest(sorted(map(desired.fingerprint, desired.records)))
        is_adoption = {each.id for each in records} <= set(item.adopted_ids) and set(item.adopted_ids) - set(state.ids)
        if is_adoption or saved.state.get(_SETTINGS) == digest:
            kept[_SETTINGS] = digest
            desired = replace(desired, allows_mixed_settings=True)

    observed = Observed(
        flattened=any("flatten_cname" in each.settings for each in records) or None,
        split_differently=bool(resplit) or None,
    )
    return replace(item, desired=desired), Stored(observed.dump(), kept)


def _find_resplit(
    item: Item, records: Sequence[CloudflareRecord], state: RecordSetState, saved: Stored
) -> list[DesiredRecord]:
    """Return the TXT values whose records have the declared text in other strings, and may keep those."""
    digests = saved.state.get(_TEXTS)
    texts = {value for each in records for value in each.values}

    def may_keep(wanted: DesiredRecord) -> bool:
        if _digest(wanted.txt_rdata) in str(digests).split():
            return True  # Even if this listing has missed the record.
        if wanted.value not in texts:
            return False
        if item.source.rdata:  # A new RecordSet with `rdata` states its strings, so it adopts only equal records.
            return digests is None and state.has_had_records
        return digests is None or len(wanted.value) > MAX_STRING_OCTETS  # `txt.values` does not say where to split.

    return [each for each in item.desired.records if not any(map(each.matches, records)) and may_keep(each)]


def _digest(declared: object) -> str:
    return hashlib.sha256(repr(declared).encode()).hexdigest()[:12]
