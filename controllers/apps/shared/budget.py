"""Limit the derived RecordSets, such as PTR records, that a tenant can cause in the namespace of a Zone.

Suppose that a reverse Zone grants `shop` 10 RecordSets with `maxRecordSets`, and that `shop` publishes 100 addresses.
The core controller would publish only 10 PTR records. But the 90 rejected RecordSets would still exist, and would use
up the ResourceQuota of the Zone's namespace. So the controllers that derive records count them before they write.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Mapping

from controllers.api.grants import GrantLimits, grant_limits
from controllers.api.zone import Zone
from lib.kube.objects import ObjectKey, ObjectMeta

type NamespaceLookup = Callable[[ObjectKey], ObjectMeta | None]


class DerivedBudget:
    """A count of each tenant's derived records in one Zone, to compare with the `maxRecordSets` of the Zone's grants.

    The caller identifies each record by a key of its own choice.
    """

    def __init__(self, zone: Zone, find_namespace: NamespaceLookup) -> None:
        self._zone = zone
        self._find_namespace = find_namespace
        self._labels: dict[str, Mapping[str, str] | None] = {}
        self._charges: dict[Hashable, tuple[str, GrantLimits]] = {}
        self._usage: Counter[tuple[str, int]] = Counter()

    def is_outdated(self) -> bool:
        """Return whether the labels of a tenant's Namespace have changed, so that other grants may apply now."""
        return any(self._read_labels(tenant) != labels for tenant, labels in self._labels.items())

    def limits(self, tenant: str, name: str, record_type: str) -> GrantLimits:
        """Return the `maxRecordSets` of each grant that covers a tenant's record. The Zone's namespace has none."""
        if tenant == self._zone.meta.namespace:
            return {}
        labels = self._labels.setdefault(tenant, self._read_labels(tenant))
        return grant_limits(self._zone, labels or {}, name, record_type)

    def is_used_up(self, tenant: str, limits: GrantLimits) -> bool:
        """Return whether a tenant has reached the limit of every grant in `limits`, and there is such a grant."""
        reached = [limit is not None and self._usage[tenant, index] >= limit for index, limit in limits.items()]
        return bool(reached) and all(reached)

    def payer(self, key: Hashable) -> str | None:
        """Return the tenant that a record is counted for, or None if the record is not counted."""
        return self._charges[key][0] if key in self._charges else None

    def charge(self, key: Hashable, tenant: str, limits: GrantLimits) -> None:
        """Count a record for a tenant under each grant in `limits`. This replaces a record with the same key."""
        self.release(key)
        self._charges[key] = tenant, limits
        self._usage.update((tenant, index) for index in limits)

    def release(self, key: Hashable) -> None:
        if key in self._charges:
            tenant, limits = self._charges.pop(key)
            self._usage.subtract((tenant, index) for index in limits)

    def _read_labels(self, tenant: str) -> Mapping[str, str] | None:
        namespace = self._find_namespace(ObjectKey("", tenant))
        return namespace.labels if namespace is not None else None
