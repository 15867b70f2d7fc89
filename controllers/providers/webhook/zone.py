"""Reading and writing one zone through a webhook, which offers neither complete listings nor conditional writes."""

import asyncio
import math
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final

from controllers.api.condition import Reason
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.rrset import Edit, RRset
from controllers.providers.webhook.client import RequestFailedError, WebhookClient
from controllers.providers.webhook.codec import decode_listing
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType

type Key = tuple[str, str]
"""A name and a type."""

_CHANGED: Final = "The records at this name changed after they were listed; listing them again."


class ListingHistory:
    """What earlier listings of a zone contained, to tell a deletion from an incomplete listing.

    A record set that disappears is unverified until listings have omitted it for `confirm_s` seconds.
    """

    def __init__(self, confirm_s: float, clock: Callable[[], float]) -> None:
        self._confirm_s = confirm_s
        self._clock = clock
        self._missing_since: dict[Key, float] = {}
        self.listed: frozenset[Key] = frozenset()
        self.listed_at = clock()

    @property
    def unverified(self) -> set[Key]:
        return {key for key, since in self._missing_since.items() if self.listed_at - since < self._confirm_s}

    def record_listing(self, keys: Iterable[Key]) -> None:
        listed, self.listed_at = frozenset(keys), self._clock()
        missing = dict.fromkeys(self.listed - listed, self.listed_at) | self._missing_since
        self._missing_since = {key: since for key, since in missing.items() if key not in listed}
        self.listed = listed

    def record_deletion(self, key: Key) -> None:
        """Believe the next listing if it omits this record set."""
        self._missing_since[key] = -math.inf

    def expect(self, keys: Collection[Key]) -> None:
        """Doubt the absence of record sets that are known from the status, and forget other confirmed deletions."""
        unverified = self.unverified
        kept = {key: since for key, since in self._missing_since.items() if key in unverified or key in keys}
        self._missing_since = {key: self.listed_at for key in keys if key not in self.listed} | kept


class WebhookZone:
    """A zone during one reconcile. `rrsets` is the last listing. Methods raise ProviderError."""

    def __init__(self, client: WebhookClient, domain: Fqdn, history: ListingHistory) -> None:
        self.client = client
        self.domain = domain
        self.history = history
        self.rrsets: dict[Key, RRset] = {}
        self._sent: set[Edit] = set()

    async def refresh(self) -> None:
        listed = await self.client.list_records()
        decoded = await asyncio.to_thread(decode_listing, listed, self.domain, self.client.endpoint)
        rrsets = {each.name_and_type: each for each in decoded}
        # A zone cannot lose these, so their absence is never confirmed.
        apex = (self.domain, RecordType.NS)
        if apex in self.history.listed and apex not in rrsets:
            name = self.client.endpoint.name
            raise ProviderError(f"Webhook endpoint {name} sent an incomplete listing, without the zone's NS records.")
        self.rrsets = rrsets
        self.history.record_listing(rrsets)

    async def write(self, edits: Sequence[Edit]) -> None:
        """Send edits if a new listing shows that their record sets are unchanged. Raises ChangeRejectedError."""
        try:
            await self.refresh()
        except ProviderError as error:
            # These edits are not sent, so the outcome is unknown only if an earlier request had them.
            error.outcome_unknown = not self._sent.isdisjoint(edits)
            raise
        # A failed request may have applied some edits, which then return as part of a smaller batch.
        edits = [edit for edit in edits if not (edit in self._sent and self._is_applied(edit))]
        if not edits:
            return
        unverified = self.history.unverified
        if any(edit.name_and_type in unverified or self.rrsets.get(edit.name_and_type) != edit.old for edit in edits):
            raise ChangeRejectedError(Rejection.STALE, Reason.PROVIDER_CONFLICT, _CHANGED)
        self._sent.update(edits)
        for edit in edits:
            if edit.new is None:
                self.history.record_deletion(edit.name_and_type)
        try:
            await self.client.apply(edits)
        except RequestFailedError as failure:
            await self._classify_failure(edits, failure)

    async def _classify_failure(self, edits: Sequence[Edit], failure: RequestFailedError) -> None:
        """An outage and an invalid record get the same response. If the webhook can still list, blame the edits."""
        try:
            await self.refresh()
        except ProviderError:
            raise failure from None
        if not all(map(self._is_applied, edits)):
            raise ChangeRejectedError(
                Rejection.UNSPECIFIC, Reason.PROVIDER_INVALID_REQUEST, failure.message, is_partial=True
            )

    def _is_applied(self, edit: Edit) -> bool:
        current = self.rrsets.get(edit.name_and_type)
        if current is None or edit.new is None:
            return current is edit.new
        # If a service has kept only some of the values, calling the edit rejected would disown them.
        return current != edit.old and bool(current.values) and set(current.values) <= set(edit.new.values)
