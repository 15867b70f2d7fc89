"""The format of Cloudflare's state in a ZoneUnit. Malformed state is treated as absent, so it never grants ownership."""

from collections.abc import Mapping
from typing import Any, override

from controllers.api.meta import as_list, as_mapping
from controllers.providers.cloudflare.codec import is_valid_id
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.state import (
    Intent,
    RecordSetState,
    StateFormat,
    Stored,
    StoredZone,
    ZoneState,
)
from controllers.providers.shared.status import ProviderFields
from lib.base.timestamp import format_micro_time, parse_time


class CloudflareFormat(StateFormat):
    """Zone and record IDs are public, because users copy them into `spec.adoption`.

    `ZoneState.recreate` is not stored, so a deleted zone is not created again: it would get other name servers and lose
    its plan and settings.
    """

    @override
    def load_zone(self, stored: StoredZone) -> ZoneState:
        zone_id, account = as_mapping(stored.data.get("zone")).get("id"), stored.state.get("account")
        since = as_mapping(stored.unit_state.get("creatingZone")).get("since")
        return ZoneState(
            zone_id=zone_id if is_valid_id(zone_id) else None,
            account=account if is_valid_id(account) else None,
            creation_token=since if parse_time(since) is not None else None,
        )

    @override
    def dump_zone(self, state: ZoneState, public_data: ProviderFields) -> StoredZone:
        if state.zone_id is None and state.creation_token is not None:
            return StoredZone(unit_state={"creatingZone": {"since": state.creation_token}})
        return StoredZone(public_data, {"account": state.account} if state.account is not None else {})

    @override
    def load_record_set(self, item: Item, stored: Stored) -> RecordSetState:
        intent = _load_intent(as_mapping(stored.state.get("creating")))
        return RecordSetState(ids=_load_ids(stored.data), intent=intent)

    @override
    def dump_record_set(self, item: Item, state: RecordSetState) -> Stored:
        data = {"records": [{"id": each} for each in state.ids]} if state.ids else {}
        intent = state.intent
        if intent is None or intent.first_attempt is None or intent.last_attempt is None:
            return Stored(data)
        creating = {
            "since": format_micro_time(intent.first_attempt),
            "last": format_micro_time(intent.last_attempt),
            "records": list(intent.fingerprints),
        }
        return Stored(data, {"creating": creating})


def _load_ids(data: ProviderFields) -> tuple[str, ...]:
    ids = [as_mapping(each).get("id") for each in as_list(data.get("records"))]
    return tuple(each for each in ids if isinstance(each, str) and is_valid_id(each))


def _load_intent(fields: Mapping[str, Any]) -> Intent | None:
    since, last = parse_time(fields.get("since")), parse_time(fields.get("last"))
    if since is None or last is None:
        return None
    return Intent(tuple(map(str, as_list(fields.get("records")))), since, last)
