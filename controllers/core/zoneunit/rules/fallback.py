"""The rule that keeps a fallback RecordSet from taking a name that a source still uses.

Suppose that an Ingress publishes `shop A`, and an imported zone file has the same record. The import stores a RecordSet
with the fallback annotation. Like any RecordSet with a conflict, the fallback is admitted when the item of the Ingress
is deleted. But that item is also deleted when the Ingress changes to a CNAME, or to IPv6 only. The fallback must then
go on waiting, because its address would replace the new answer of the Ingress.
"""

from collections import defaultdict
from collections.abc import Collection
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.derived import competes_with, is_for_source
from controllers.api.record_set import RecordSet, is_fallback
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.rules.replacement import AWAITING_OLD_TYPE
from lib.kube.objects import ObjectKey

AWAITING_SOURCE: Final = condition_false(
    Reason.FALLBACK, "A source publishes this name. These records take over when the source gives the name up."
)


class Fallbacks:
    """The check of the new fallback RecordSets in a draft. Ask it after the RecordSets of sources are admitted."""

    def __init__(self, draft: Draft) -> None:
        self._draft = draft
        self._new_at: dict[str, list[ObjectKey]] = defaultdict(list)
        for claim in draft.additions:
            self._new_at[claim.spec.name].append(claim.key)

    def must_wait(self, claim: RecordSet) -> bool:
        """Return whether a RecordSet is a fallback, and a source has its name or is changing the type there."""
        if not is_fallback(claim):
            return False
        name = claim.spec.name
        for key in (*self._draft.stored.keys_at.get(name, ()), *self._new_at[name]):
            other, item = self._draft.find_claim(key), self._draft.items.get(key)
            if other is None or not is_for_source(other) or not competes_with(claim.spec.type, other.spec.type):
                continue
            if (item is not None and not item.deletion_requested) or self._draft.results.get(key) is AWAITING_OLD_TYPE:
                return True
        return False

    def explain(self, claim: RecordSet, result: ConditionResult, blocking: Collection[ObjectKey]) -> ConditionResult:
        """Return `result`, unless it is the conflict of a fallback with source records that are being deleted."""
        if not is_fallback(claim) or result.reason is not Reason.RECORD_SET_CONFLICT or not blocking:
            return result
        holders = map(self._draft.find_claim, blocking)
        return AWAITING_SOURCE if all(each is not None and is_for_source(each) for each in holders) else result
