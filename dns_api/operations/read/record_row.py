"""A record set as scripts get it, from `dns-api record list` and in the result of a change."""

from controllers.api.reverse import PtrChoice
from dns_api.operations.input.routing import routing_of
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.proxy import proxy_setting
from dns_api.operations.read.store import Record


def build_record_row(record: Record, zone: StoredZone, status: str) -> dict[str, object]:
    """Return the row of a RecordSet. The fields after `zone` appear only if they apply."""
    row = {"name": record.fqdn, "type": record.type, "ttl": record.ttl, "values": record.values}
    optional = {
        "managedBy": record.owner.name if record.owner else None,
        "disabled": record.disabled,
        "automaticTTL": record.has_automatic_ttl,
        "alias": record.alias,
        "routing": routing_of(record.manifest["spec"]),
        "comment": record.comment,
        "ptr": None if record.ptr_choice == PtrChoice.AUTO else record.ptr_choice,
    }
    present: dict[str, object] = {name: each for name, each in optional.items() if each}
    if (proxied := proxy_setting(record, zone)) is not None:
        present["proxied"] = proxied
    if record.proxy_decision is not None:
        present["proxyReason"] = record.proxy_decision.reason
    return {**row, "status": status, "zone": str(record.zone_key), **present}
