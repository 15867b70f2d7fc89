"""The admission rules for RecordSets that are exported although no controller has accepted them, such as those in files."""

from collections.abc import Callable, Sequence

from controllers.core.providercontract.contract import Contract
from controllers.core.webhook.claims import validate_record_set
from dns_api.operations.change.admission import SharedNameRules, find_contract
from dns_api.operations.read.store import Record
from lib.base.field import Field
from lib.kube.objects import ReadOnlyManifest
from lib.zonemodel.name import Fqdn


def find_problems(
    records: Sequence[Record], provider: object, domain: Fqdn, label: Callable[[ReadOnlyManifest], str]
) -> list[str]:
    """Return the errors of each record or, if all are valid, the first conflict. `provider` is that of the Zone."""
    errors = [
        f"{label(record.manifest)}: {error}"
        for record in records
        for error in validate_record_set(record.manifest, None, _contract_of(record.manifest), domain)
    ]
    if errors:
        return errors
    spec = {"domainName": domain, "provider": provider, "zoneClassRef": {"name": "export"}}
    zone = {"metadata": {"name": "export"}, "spec": spec}
    rules = SharedNameRules(_contract_of(zone), zone)
    by_name: dict[str, list[Record]] = {}
    for record in records:
        siblings = by_name.setdefault(record.name, [])
        for other in siblings:
            if rules.find_conflict(record.manifest, other.manifest):
                detail = f"{other.type} and {record.type} at {record.name}"
                return [f"{label(other.manifest)} and {label(record.manifest)} conflict: {detail}"]
        siblings.append(record)
    return []


def _contract_of(manifest: ReadOnlyManifest) -> Contract | None:
    provider = Field("", manifest).at("spec.provider")
    return find_contract(provider.child("name").text or "", provider.child("version").text or "")
