"""The lifecycle's `Backend` for a primary server."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, override

from controllers.api.delegation import (
    CDS_FIELD,
    DNSKEYS_FIELD,
    GLUE_FIELD,
    MAX_DNSKEYS,
    describe_dnskey,
)
from controllers.probe.address import parse_server
from controllers.probe.client import DnsClient
from controllers.providers.rfc2136.client import Primary, PrimaryClient
from controllers.providers.rfc2136.codec import Rfc2136Codec, build_update
from controllers.providers.rfc2136.config import NAME
from controllers.providers.rfc2136.contract import Parameters, evaluate_parameters
from controllers.providers.rfc2136.name_servers import (
    apex_cds,
    apex_glue,
    apex_name_servers,
    find_unserved,
)
from controllers.providers.rfc2136.ownership_backend import TransferBackend
from controllers.providers.shared.lifecycle.abilities import BackendAbilities
from controllers.providers.shared.lifecycle.model import (
    BatchLimits,
    BatchSize,
    Change,
    Item,
    Listing,
    Receipt,
    RemoteZone,
)
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Backend, Identities, Intervals
from controllers.providers.shared.lifecycle.rrset import applied_receipt, merge_edits
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

LIMITS: Final = BatchLimits(
    # A message has at most 65,535 octets. Each change needs up to eight more entries than its records, so a shared
    # message is filled to a ninth at most.
    maximum=BatchSize(records=5000, characters=60_000),
    target=BatchSize(records=200, characters=6_500),
    description="60,000 octets for the old and new records together",
    batches_per_sync=20,
)


class PrimaryBackend(Backend):
    """The requests of one reconcile. It transfers the zone in `get_zone`, and again only to verify ownership writes."""

    def __init__(self, primary: Primary, parameters: Parameters, domain: Fqdn, network: DnsClient) -> None:
        self._primary = primary
        self._parameters = parameters
        self._domain = domain
        self._network = network
        self._client = PrimaryClient(primary, domain)
        self._listing = Listing(())
        self._ownership: TransferBackend | None = None

    @property
    @override
    def abilities(self) -> BackendAbilities:
        return BackendAbilities(ownership=self.ownership_backend, find_unserved=self.find_unserved)

    @property
    @override
    def account_id(self) -> str:
        # Not the address, which changes when the server moves.
        return str(self._primary.identity)

    @override
    async def get_zone(self, zone_id: str) -> RemoteZone | None:
        rrsets = await self._client.transfer()
        if rrsets is None:
            return None
        self._listing = Listing(rrsets)
        self._ownership = TransferBackend(self._domain, self._client, self._primary.key, self._listing)
        found = {CDS_FIELD: apex_cds(self._listing, self._domain), GLUE_FIELD: apex_glue(self._listing, self._domain)}
        data: dict[str, Any] = {name: records for name, records in found.items() if records}
        data[DNSKEYS_FIELD] = sorted(map(describe_dnskey, self._client.signing_keys))[:MAX_DNSKEYS]
        servers = apex_name_servers(self._listing, self._domain)
        return RemoteZone(zone_id, servers, LIMITS, data, requires_glue=True)

    @override
    async def list_records(self, zone: RemoteZone, expected_ids: Sequence[tuple[str, ...]]) -> Listing:
        return self._listing

    @override
    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        await self._client.update(build_update(self._domain, merge_edits(changes)))
        return applied_receipt(changes)

    async def find_unserved(self, zone: RemoteZone, items: Sequence[Item]) -> Mapping[ObjectKey, str]:
        assert self._client.address is not None, "the zone was transferred"
        configured = {f"name server {each}": parse_server(each) for each in self._parameters.name_servers}
        servers = configured or {"the primary": self._client.address}
        return await find_unserved(self._network, servers, self._listing, self._domain, items, self._primary.key)

    def ownership_backend(self, zone: RemoteZone) -> TransferBackend:
        assert self._ownership is not None, "the zone was transferred"
        return self._ownership


def describe_provider(identities: Identities | None, network: DnsClient, intervals: Intervals) -> ApiProvider:
    return ApiProvider(
        name=NAME,
        title="RFC 2136 server",
        codec=Rfc2136Codec(),
        identities=identities,
        parse_parameters=evaluate_parameters,
        adopted_zone_id=None,
        connect=lambda primary, parameters, zone, _: PrimaryBackend(
            primary, parameters, Fqdn(zone.domain_name), network
        ),
        intervals=intervals,
        record_adoption_field="spec.adoption.enabled",
    )
