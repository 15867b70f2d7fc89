"""The admission rules of the built-in providers, for commands that check RecordSets without an API server."""

from functools import cache

from controllers.api.meta import ProviderRef
from controllers.api.provider import parse_provider
from controllers.api.zone import parse_zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.declaration.owner import PairRules, validate_cname_exclusivity
from controllers.core.providercontract.contract import Contract, ContractCache
from dns_api.operations.read.providers import find_registration
from lib.kube.objects import ReadOnlyManifest


@cache
def find_contract(name: str, version: str) -> Contract | None:
    """Return the compiled rules of a provider version, or None if that version is not built in."""
    registration = find_registration(name)
    if registration is None:
        return None
    provider = parse_provider(registration.provider_manifest())
    contract = ContractCache().resolve(provider, ProviderRef(name=name, version=version))
    return contract if isinstance(contract, Contract) else None


class SharedNameRules:
    """The rules for record sets that share a name in `zone`. Without a contract, only the rules of DNS apply."""

    def __init__(self, contract: Contract | None, zone: ReadOnlyManifest) -> None:
        self._rules: PairRules | None = None
        if contract:
            metadata = {"namespace": "default", "uid": "", "resourceVersion": "", **zone["metadata"]}
            self._rules = PairRules.from_contract(contract, parse_zone({**zone, "metadata": metadata}))

    def find_conflict(self, one: ReadOnlyManifest, other: ReadOnlyManifest) -> str | None:
        """Return why two valid RecordSets cannot have the same name, or None if they can."""
        first, second = to_unit_item(one), to_unit_item(other)
        if first.type is second.type:
            return "the type is repeated"
        validate_pair = self._rules or validate_cname_exclusivity
        return validate_pair(first, second)


def to_unit_item(manifest: ReadOnlyManifest) -> UnitRecordSet:
    claim = {"recordSetNamespace": "default", "recordSetName": "candidate", "observedGeneration": 1}
    return UnitRecordSet.model_validate({**manifest["spec"], **claim})
