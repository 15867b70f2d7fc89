"""The format of Route 53's state in a ZoneUnit. Malformed state is treated as absent, so it never grants ownership."""

from collections.abc import Mapping
from typing import Any, Final, override

from controllers.api.meta import as_mapping, as_strings
from controllers.api.routing import MAX_MEMBERS
from controllers.providers.route53.codec import RecordKey, strip_id_prefix
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.state import (
    NO_RECORDS,
    Intent,
    RecordSetState,
    StateFormat,
    Stored,
    StoredZone,
    ZoneChange,
    ZoneOperation,
    ZoneState,
)
from controllers.providers.shared.status import ProviderFields

OPERATIONS: Final = {ZoneOperation.CREATE: "CreateHostedZone", ZoneOperation.DELETE: "DeleteHostedZone"}
OWNS_NOTHING: Final = "nothing"
"""The `intent` of a RecordSet whose deletion is propagating. An entry without an intent owns its name and type."""


class Route53Format(StateFormat):
    """All state is private. The creation token is the CallerReference of CreateHostedZone."""

    @override
    def load_zone(self, stored: StoredZone) -> ZoneState:
        state = stored.unit_state
        zone = as_mapping(state.get("hostedZone"))
        if not zone and "hostedZoneID" in state:  # written by the Go implementation
            zone = {"id": state["hostedZoneID"], "created": str(state.get("callerReference")).startswith("dns-api:")}
        return ZoneState(
            zone_id=_as_string(zone.get("id")),
            account=_as_string(zone.get("account")),
            recreate=zone.get("created") is True,
            creation_token=_as_string(state.get("callerReference")),
            zone_change=_load_zone_change(as_mapping(state.get("pendingHostedZoneChange"))),
            record_changes=_load_change_ids(as_mapping(state.get("pendingRecordSetChange"))),
        )

    @override
    def dump_zone(self, state: ZoneState, public_data: ProviderFields) -> StoredZone:
        fields: dict[str, Any] = {}
        if state.creation_token is not None:
            fields["callerReference"] = state.creation_token
        if state.zone_id is not None:
            fields["hostedZone"] = {"id": state.zone_id, "account": state.account, "created": state.recreate}
        if state.zone_change is not None:
            fields["pendingHostedZoneChange"] = {
                "operation": OPERATIONS[state.zone_change.operation],
                "hostedZoneID": state.zone_id,
                "changeID": state.zone_change.change_id,
            }
        if state.record_changes:
            fields["pendingRecordSetChange"] = {"changeIDs": list(state.record_changes)}
        return StoredZone(public_data, unit_state=fields)

    @override
    def load_record_set(self, item: Item, stored: Stored) -> RecordSetState:
        fields = stored.state
        name, record_type = fields.get("name"), fields.get("type")
        if go_name := _as_string(fields.get("recordName")):  # written by the Go implementation
            name, record_type = go_name.replace(r"\052", "*").removesuffix("."), fields.get("recordType")
        zone_id = _as_string(fields.get("hostedZoneID"))
        if zone_id is None or (name, record_type) != item.name_and_type:
            return NO_RECORDS
        intent, change_id = _as_string(fields.get("intent")), _as_string(fields.get("change"))
        if "setIdentifiers" in fields:
            simple_id = RecordKey(*item.name_and_type).id
            ids = tuple(f"{simple_id} {each}" if each else simple_id for each in as_strings(fields["setIdentifiers"]))
            intents = as_strings(fields.get("setIntents"))
            return RecordSetState(zone_id, ids, Intent(intents) if intents else None, change_id)
        if intent is None:
            return RecordSetState(zone_id, ids=(RecordKey(*item.name_and_type).id,), change_id=change_id)
        if intent == OWNS_NOTHING:
            return RecordSetState(zone_id, change_id=change_id)
        return RecordSetState(zone_id, intent=Intent((intent,)), change_id=change_id)

    @override
    def dump_record_set(self, item: Item, state: RecordSetState) -> Stored:
        fields: dict[str, Any] = {"hostedZoneID": state.zone_id, "name": item.name, "type": item.source.type.value}
        simple_id = RecordKey(*item.name_and_type).id
        if isinstance(item.desired, tuple) or any(each != simple_id for each in state.ids):
            fields["setIdentifiers"] = [each[len(simple_id) + 1 :] for each in state.ids]  # Empty for simple routing.
            if state.intent is not None:
                fields["setIntents"] = list(state.intent.fingerprints[-MAX_MEMBERS:])
        elif state.intent is not None:
            # Route 53 has no requests that take effect late, so only the latest attempt can have succeeded.
            fields["intent"] = state.intent.fingerprints[-1]
        elif not state.ids:
            fields["intent"] = OWNS_NOTHING
        if state.change_id is not None:
            fields["change"] = state.change_id
        return Stored(state=fields)


def _load_zone_change(change: Mapping[str, Any]) -> ZoneChange | None:
    change_id = _as_string(change.get("changeID"))
    for operation, name in OPERATIONS.items():
        if change.get("operation") == name and change_id is not None:
            return ZoneChange(operation, change_id)
    return None


def _load_change_ids(change: Mapping[str, Any]) -> tuple[str, ...]:
    change_ids = change.get("changeIDs")
    if isinstance(change_ids, list):
        return as_strings(change_ids)
    go_id = _as_string(change.get("id"))  # the Go implementation stores one
    return (strip_id_prefix(go_id),) if go_id is not None else ()


def _as_string(value: object) -> str | None:
    return value if isinstance(value, str) and value else None
