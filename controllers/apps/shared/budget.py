"""The limit on the derived RecordSets that a tenant can cause in a Zone's namespace.

The core controller applies `maxRecordSets` to what is published. A RecordSet that it rejects still uses the quota of
the Zone's namespace, so the controllers that derive many records from one must count before they write.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Hashable, Mapping

from controllers.api.grants import GrantLimits, grant_limits
from controllers.api.zone import Zone
from kube.objects import ObjectKey, ObjectMeta

NamespaceLookup = Callable[[ObjectKey], ObjectMeta | None]


class DerivedBudget:
    """The derived records of each tenant under the grants of one Zone. The caller chooses a key for each record."""

    def __init__(self, zone: Zone, find_namespace: NamespaceLookup) -> None:
        self._zone = zone
        self._find_namespace = find_namespace
        self._labels: dict[str, Mapping[str, str] | None] = {}
        self._charges: dict[Hashable, tuple[str, GrantLimits]] = {}
        self._usage: Counter[tuple[str, int]] = Counter()

    def is_outdated(self) -> bool:
        """Return whether the labels of a tenant have changed, so that other grants may apply."""
        return any(self._read_labels(tenant) != labels for tenant, labels in self._labels.items())

    def limits(self, tenant: str, name: str, record_type: str) -> GrantLimits:
        """Return the limits of the grants that cover a tenant's record. The Zone's own namespace has none."""
        if tenant == self._zone.meta.namespace:
            return {}
        labels = self._labels.setdefault(tenant, self._read_labels(tenant))
        return grant_limits(self._zone, labels or {}, name, record_type)

    def is_used_up(self, tenant: str, limits: GrantLimits) -> bool:
        """Return whether there are limits, and the tenant has reached all of them."""
        reached = [limit is not None and self._usage[tenant, index] >= limit for index, limit in limits.items()]
        return bool(reached) and all(reached)

    def payer(self, key: Hashable) -> str | None:
        """Return the tenant that a record counts against."""
        return self._charges[key][0] if key in self._charges else None

    def charge(self, key: Hashable, tenant: str, limits: GrantLimits) -> None:
        """Count a record, in place of an earlier one with the same key."""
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
