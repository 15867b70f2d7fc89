"""Ownership records that are read from zone transfers.

Queries cannot show what the zone has: a forwarder zone passes those for missing names on to another server, whose
answer may come from another zone with ownership records of its own.
"""

from collections.abc import Collection, Sequence
from typing import override

import dns.exception
import dns.rdataclass
import dns.tsig
import dns.update

from controllers.providers.rfc2136.client import PrimaryClient
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.rrset import RRset
from lib.base import system
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from ownership.backends.protocol import TxtRecord
from ownership.backends.rfc2136 import EMPTY_SET, Rfc2136Backend, TxtSet, parse_txt_rdatas, to_fqdn
from ownership.errors import RejectedError, UnavailableError
from ownership.naming import OwnerID, is_marker_name


class TransferBackend(Rfc2136Backend):
    """The ownership backend of one reconcile, which starts from that reconcile's transfer.

    Writes are conditional, so one that is based on an outdated transfer fails. The zone is transferred again after a
    failed write, and before manifests are listed after any write. The pages of a large revision thus share one transfer.
    """

    def __init__(self, zone: Fqdn, client: PrimaryClient, key: dns.tsig.Key | None, listing: Listing) -> None:
        assert client.address is not None, "the zone was transferred"
        super().__init__(zone, client.address.host, client.address.port, key, system=system)
        self._client = client
        self._listing: Listing | None = listing
        self._written: dict[Fqdn, TxtSet] = {}
        """The record sets that the server has agreed to change since the transfer."""

    @override
    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        if self._written:
            self._listing = None  # Only a transfer shows what the server has stored, and what other owners wrote.
        return await super().list_states(owners)

    @override
    async def list_markers(self) -> Sequence[TxtRecord]:
        names = {Fqdn(each.name) for each in (await self._get_listing()).records} | self._written.keys()
        marker_names = sorted(name for name in names if is_marker_name(name, self.zone))
        return [TxtRecord(name, value) for name in marker_names for value in await self.read_txt(name)]

    @override
    async def read_set(self, name: Fqdn) -> TxtSet:
        listing = await self._get_listing()
        if name in self._written:
            return self._written[name]
        for record in listing.at_name(name):
            if isinstance(record, RRset) and record.type is RecordType.TXT:
                return _parse_txt_set(record)
        return EMPTY_SET

    @override
    async def send_update(self, update: dns.update.UpdateMessage, name: Fqdn) -> None:
        listing, self._listing = self._listing, None  # After an error, the zone may be in any state.
        await super().send_update(update, name)
        self._listing = listing
        for change in update.update:
            owner = to_fqdn(change.name)
            before = await self.read_set(owner)
            deletes_set = change.deleting == dns.rdataclass.ANY
            kept = () if deletes_set else tuple(each for each in before.rdatas if each not in change)
            if change.deleting is None:
                self._written[owner] = TxtSet(change.ttl, (*kept, *change))
            else:
                self._written[owner] = TxtSet(before.ttl_s, kept) if kept else EMPTY_SET

    async def _get_listing(self) -> Listing:
        if self._listing is not None:
            return self._listing
        try:
            rrsets = await self._client.transfer()
        except ProviderError as error:
            raise UnavailableError(error.message) from error
        if rrsets is None:
            raise UnavailableError(f"the server no longer has the zone {self.zone}")
        self._listing = Listing(rrsets)
        self._written = {}
        return self._listing


def _parse_txt_set(rrset: RRset) -> TxtSet:
    try:
        return TxtSet(rrset.ttl_s, parse_txt_rdatas(rrset.rdatas))
    except dns.exception.DNSException as error:
        raise RejectedError(f"{rrset.name}: the server has a malformed TXT record; delete it") from error
