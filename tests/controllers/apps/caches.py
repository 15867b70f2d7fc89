"""Informer caches that a test fills by hand, to exercise one decision of the endpoint controllers without an API server."""

from collections import defaultdict
from collections.abc import Mapping
from functools import partial
from itertools import count
from typing import Any, cast
from unittest.mock import AsyncMock, MagicMock

import pytest

from controllers.api.endpoint import EndpointRecordSet
from controllers.api.endpoint_group import (
    ENDPOINT_MANAGER,
    HOSTNAME_ANNOTATION,
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
)
from controllers.api.group import CORE_FINALIZER, ZONE_UNITS
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.apps.endpoint.decide import decide
from controllers.apps.endpoint.inputs import EndpointInformers, HostnameInputs, HostnameKey, gather
from controllers.apps.endpoint.plan import EndpointConversionRequest, HostnamePlan
from controllers.apps.endpoint.retention import Decision
from controllers.apps.endpoint.status.report import build_status, report_hostname
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.core.state.grant import evaluate_grants
from controllers.core.state.inputs import ZONE_INDEX, CoreInformers, zone_key_of
from controllers.core.state.parts import build_item
from controllers.core.state.withdrawal_informers import WithdrawalInformers
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from lib.kube.informer import Informer, ObjectCache, _DecodedEvent
from lib.kube.objects import ObjectKey

NAMESPACE = "default"
HOSTNAME = "app.example.test"
DELETING: dict[str, Any] = {"deletionTimestamp": "2020-01-01T00:00:00Z"}
_VERSIONS = count(1)


def store[T](informer: ObjectCache[T], name: str, body: Mapping[str, Any], **metadata: Any) -> T:
    """Put an object into a cache as a watch would, and return it decoded."""
    assert isinstance(informer, Informer)
    defaults = {"namespace": NAMESPACE, "uid": name, "generation": 2, "resourceVersion": str(next(_VERSIONS))}
    obj = {**body, "metadata": {"name": name, **defaults, **metadata}}
    key, version = informer._identify(obj)
    # A test can change a RecordSet's spec without giving it a new generation, so only a ZoneUnit reuses its cached version.
    cached = informer._store.entry(key) if informer.ref == ZONE_UNITS else None
    informer._store_event(_DecodedEvent(key, version, informer._decode_entry(key, version, obj, cached)))
    decoded: T | None = informer.get(ObjectKey.parse(obj))
    assert decoded is not None, informer.undecodable
    return decoded


def status(kind: str, value: str, reason: str, generation: int = 2) -> dict[str, Any]:
    condition = {"type": kind, "status": value, "reason": reason, "message": "", "observedGeneration": generation}
    return {"observedGeneration": generation, "conditions": [condition]}


def owner_labels(endpoint: str = "one") -> dict[str, str]:
    return {MANAGED_BY_LABEL: ENDPOINT_MANAGER, OWNER_NAMESPACE_LABEL: NAMESPACE, OWNER_NAME_LABEL: endpoint}


class Caches:
    """The caches of the endpoint app, with the namespace `default` and the hosted provider's conversion."""

    def __init__(self) -> None:
        self.client = AsyncMock()
        withdrawals = WithdrawalInformers.from_client(self.client)
        core = CoreInformers.from_client(self.client, withdrawals)
        self.context = AppContext(
            client=self.client,
            providers=core.providers,
            zone_classes=core.zone_classes,
            zones=core.zones,
            record_sets=core.record_sets,
            namespaces=core.namespaces,
            withdrawals=withdrawals.claims,
            count_withdrawals=lambda zone: 0,
            evaluate_grant=evaluate_grants,
            is_denied=lambda zone: False,
            children_in_other_views=core.directory.children_in_other_views,
            recorder=MagicMock(),
            record_sets_of=lambda key: [each for _, each in core.record_sets.items() if zone_key_of(each) == key],
            zone_units=core.zone_units,
            units_of=partial(core.zone_units.by_index, ZONE_INDEX),
        )
        self._all_units = core.all_units
        self._items: dict[ObjectKey, dict[ObjectKey, UnitRecordSet]] = defaultdict(dict)
        self.informers = EndpointInformers.create(self.context)
        store(core.namespaces, NAMESPACE, {}, namespace="")
        store(self.informers.capabilities, "hosted", HOSTED.capability(), namespace="")

    def zone(
        self, name: str = "zone", status: object = None, spec: Mapping[str, Any] | None = None, **metadata: Any
    ) -> Zone:
        defaults = {"domainName": "example.test", "zoneClassRef": {"name": "class"}, "provider": HOSTED.provider.dump()}
        spec = {**defaults, **(spec or {})}
        return store(self.context.zones, name, {"spec": spec, "status": status}, **metadata)

    def endpoint(
        self, name: str = "one", target: str = "192.0.2.1", override: Mapping[str, Any] | None = None, **metadata: Any
    ) -> EndpointRecordSet:
        targets = [{"type": "IPAddress" if target[0].isdigit() else "Hostname", "value": target}]
        spec = {"hostnames": [HOSTNAME], "targets": targets, "overrides": [{"hostname": HOSTNAME, **(override or {})}]}
        return store(self.informers.endpoints, name, {"spec": spec}, **metadata)

    def record_set(
        self,
        name: str = "generated",
        spec: Mapping[str, Any] | None = None,
        status: object = None,
        *,
        published: bool = True,
        **metadata: Any,
    ) -> RecordSet:
        """Store what the endpoint `one` generates by default, with the given differences. It always has the finalizer."""
        default_spec = {
            "zoneRef": {"namespace": NAMESPACE, "name": "zone"},
            "provider": HOSTED.provider.dump(),
            "name": "app",
            "type": "A",
            "ttl": 300,
            "a": {"addresses": ["192.0.2.1"]},
        }
        defaults = {
            "labels": owner_labels(),
            "annotations": {HOSTNAME_ANNOTATION: HOSTNAME},
            "finalizers": [CORE_FINALIZER],
        }
        body = {"spec": {**default_spec, **(spec or {})}, "status": status}
        claim = store(self.context.record_sets, name, body, **(defaults | metadata))
        item = build_item(claim).model_copy(update={"deletion_requested": claim.deleting})
        self.publish(zone_key_of(claim), claim.key, item if published else None)
        return claim

    def publish(self, zone: ObjectKey, key: ObjectKey, item: UnitRecordSet | None, /, **more: Any) -> None:
        """Set or remove one item of a ZoneUnit. `more` are other fields of its spec."""
        items = self._items[zone]
        items.pop(key, None)
        if item is not None:
            items[key] = item
        ref = zone._asdict()
        unit_zone = {"ref": ref, "observedGeneration": 2, "domainName": "example.test", "zoneClassRef": ref}
        spec = {
            "provider": HOSTED.provider.dump(),
            "zone": unit_zone,
            "recordSets": [each.dump() for each in items.values()],
        }
        store(self._all_units, zone.name, {"spec": spec | more}, namespace=zone.namespace, generation=next(_VERSIONS))

    def cached_endpoint(self, name: str = "one") -> EndpointRecordSet:
        found = self.informers.endpoints.get(ObjectKey(NAMESPACE, name))
        assert found is not None
        return found

    def inputs(self, hostname: str = HOSTNAME) -> HostnameInputs:
        return gather(self.context, self.informers, HostnameKey(NAMESPACE, hostname), None)

    def decide(self, *plans: HostnamePlan, hostname: str = HOSTNAME, delay_s: float = 0) -> Decision:
        """Return the controller's decision, or the one that follows from `plans`."""
        inputs, delay = self.inputs(hostname), DeletionDelay(delay_s)
        if plans:
            return Decision.from_plans(inputs, plans, delay)

        async def convert(request: EndpointConversionRequest) -> Any:
            return HOSTED.convert(request.input) if request.input else ()

        # Nothing waits, so this needs no event loop.
        with pytest.raises(StopIteration) as finished:
            decide(inputs, convert, delay).send(None)
        return cast(Decision, finished.value.value)

    def plan(self) -> HostnamePlan:
        return self.decide().plans[0]

    def report(self, name: str = "one", *plans: HostnamePlan) -> Any:
        """Return the status of a source."""
        reports = {HOSTNAME: report_hostname(self.cached_endpoint(name), self.decide(*plans))}
        return build_status(self.cached_endpoint(name), reports, self.context, "2020-01-01T00:00:00Z")
