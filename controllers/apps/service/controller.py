"""The controller that maintains one EndpointRecordSet per annotated LoadBalancer Service."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Final

from controllers.api.endpoint import (
    ENDPOINT_GROUP,
    MANAGED_BY_LABEL,
    RETIREMENT_ANNOTATION,
    EndpointReason,
    EndpointRecordSet,
)
from controllers.apps.endpoint.plan import hashed_name
from controllers.apps.shared.context import AppContext, AttachedApp, SourceContext, SourceRegistration
from controllers.apps.shared.endpoint import DesiredEndpoint, EndpointWriter, Targets, parse_targets
from controllers.apps.shared.hostnames import Hostnames, SkippedHostname, partition_hostnames, split_list
from controllers.runtime.controller import Controller, Requeue, Watches
from kube.informer import Change, Informer
from kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef

SERVICES: Final = ResourceRef("", "v1", "services", "Service")
SERVICE_MANAGER: Final = "dns-api-service"
HOSTNAMES_ANNOTATION: Final = f"{ENDPOINT_GROUP}/hostnames"
LEGACY_PREFIX: Final = "external-dns.alpha.kubernetes.io/"
LEGACY_ANNOTATION: Final = f"{LEGACY_PREFIX}hostname"
LEGACY_TARGET: Final = f"{LEGACY_PREFIX}target"
LEGACY_CONTROLLER: Final = f"{LEGACY_PREFIX}controller"
LEGACY_CONTROLLER_NAME: Final = "dns-controller"
"""external-dns ignores objects whose controller annotation has any other value."""
SERVICE_NAMESPACE_LABEL: Final = f"service.{ENDPOINT_GROUP}/service-namespace"
SERVICE_NAME_LABEL: Final = f"service.{ENDPOINT_GROUP}/service-name"
LOAD_BALANCER: Final = "LoadBalancer"


@dataclass(frozen=True, slots=True)
class Service:
    """The Service fields that affect DNS."""

    meta: ObjectMeta
    is_load_balancer: bool
    ingress: Targets

    @property
    def has_hostnames(self) -> bool:
        """Whether the Service has a hostname annotation."""
        return HOSTNAMES_ANNOTATION in self.meta.annotations or LEGACY_ANNOTATION in self.meta.annotations


def parse_service(obj: Mapping[str, Any]) -> Service:
    """Parse a Service. Raises ValueError if it has no name."""
    is_load_balancer = (obj.get("spec") or {}).get("type") == LOAD_BALANCER
    ingress = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return Service(ObjectMeta.parse(obj), is_load_balancer, _parse_ingress(ingress) if is_load_balancer else Targets())


def build_endpoint(service: Service) -> DesiredEndpoint:
    """Compute a Service's desired endpoint, which is empty if the Service is terminating or not a LoadBalancer."""
    annotations = service.meta.annotations
    live = service.is_load_balancer and not service.meta.deleting
    retirement = annotations.get(RETIREMENT_ANNOTATION)
    return DesiredEndpoint(
        key=endpoint_key(service.meta.key),
        labels=owner_labels(service.meta.key),
        hostnames=parse_hostnames(annotations) if live else Hostnames(()),
        targets=service.ingress if live else Targets(),
        annotations={RETIREMENT_ANNOTATION: retirement} if retirement is not None else {},
    )


def endpoint_key(service: ObjectKey) -> ObjectKey:
    """Return the key of a Service's EndpointRecordSet."""
    return ObjectKey(service.namespace, hashed_name(service.name, ("Service", *service)))


def owner_labels(service: ObjectKey) -> dict[str, str]:
    """Return the labels that identify the owning Service."""
    return {
        MANAGED_BY_LABEL: SERVICE_MANAGER,
        SERVICE_NAMESPACE_LABEL: service.namespace,
        SERVICE_NAME_LABEL: service.name,
    }


def owning_service(labels: Mapping[str, str]) -> ObjectKey | None:
    """Return the key of the Service that an EndpointRecordSet's labels identify as its owner, if any."""
    namespace, name = labels.get(SERVICE_NAMESPACE_LABEL), labels.get(SERVICE_NAME_LABEL)
    if labels.get(MANAGED_BY_LABEL) != SERVICE_MANAGER or not namespace or not name:
        return None
    return ObjectKey(namespace, name)


def parse_hostnames(annotations: Mapping[str, str]) -> Hostnames:
    """Parse the hostnames annotation, falling back to the external-dns one.

    The fallback behaves like external-dns: it accepts upper case and trailing dots, and publishes nothing if
    external-dns would not publish the Service's own addresses.
    """
    own = annotations.get(HOSTNAMES_ANNOTATION)
    if own is not None:
        return partition_hostnames(split_list(own))
    legacy = {each.lower().removesuffix(".") or each for each in split_list(annotations.get(LEGACY_ANNOTATION, ""))}
    error = _validate_legacy_annotations(annotations)
    if error is None:
        return partition_hostnames(legacy)
    skipped = (_skip_unsupported(each, error) for each in legacy)
    return partition_hostnames((), skipped)


def _skip_unsupported(hostname: str, error: str) -> SkippedHostname:
    return SkippedHostname(hostname=hostname[:253], reason=EndpointReason.UNSUPPORTED_ANNOTATION, message=error)


def _validate_legacy_annotations(annotations: Mapping[str, str]) -> str | None:
    controller = annotations.get(LEGACY_CONTROLLER, LEGACY_CONTROLLER_NAME)
    if controller != LEGACY_CONTROLLER_NAME:
        detail = f"{LEGACY_CONTROLLER} assigns the Service to {controller[:63]!r}"
    elif LEGACY_TARGET in annotations:
        detail = f"{LEGACY_TARGET} is not supported"
    else:
        return None
    return f"{detail}. To publish the Service's addresses anyway, list the hostnames in {HOSTNAMES_ANNOTATION}."


def _parse_ingress(ingress: Iterable[Mapping[str, Any]]) -> Targets:
    points = list(ingress)
    return parse_targets(
        (each["ip"] for each in points if each.get("ip")), (each["hostname"] for each in points if each.get("hostname"))
    )


WORKERS: Final = 8


def _attach(context: SourceContext) -> AttachedApp:
    services = Informer(context.app.client, SERVICES, parse_service)

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        source = ServiceController(context.app, services, context.endpoints, context.no_targets_grace_s)
        try:
            yield (source.controller,)
        finally:
            source.close()

    return AttachedApp(lead, (services,))


SERVICE_SOURCE: Final = SourceRegistration(
    name="service",
    help="Publish the hostnames of LoadBalancer Services.",
    watches=(SERVICES,),
    enabled=True,
    attach=_attach,
)


class ServiceController:
    """The Service source controller. A new instance is created for each leader term."""

    def __init__(
        self,
        context: AppContext,
        services: Informer[Service],
        endpoints: Informer[EndpointRecordSet],
        no_targets_grace_s: float,
    ) -> None:
        self._services = services
        self._endpoints = endpoints
        self._writer = EndpointWriter(context, endpoints, SERVICE_MANAGER, no_targets_grace_s)
        self.controller: Controller[ObjectKey] = Controller("endpoint-service", self.reconcile, workers=WORKERS)
        self._watches = Watches()
        self._watches.watch(services, _map_service, self.controller)
        self._watches.watch(endpoints, _map_endpoint, self.controller)

    def close(self) -> None:
        """Unsubscribe from the informers."""
        self._watches.close()

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Create, update or delete a Service's EndpointRecordSet."""
        service = self._services.get(key)
        if service is not None:
            return await self._writer.sync(build_endpoint(service), ObjectReference.from_meta(SERVICES, service.meta))
        if key not in self._services.undecodable:
            existing = self._endpoints.get(endpoint_key(key))
            if existing is not None and owning_service(existing.meta.labels) == key:
                await self._writer.delete(existing)
        return None


def _map_service(change: Change[Service]) -> Iterator[ObjectKey]:
    old, new = change.old, change.new
    if not any(each is not None and each.has_hostnames for each in (old, new)):
        return
    if old is None or new is None or _fingerprint(old) != _fingerprint(new):
        yield change.key


def _map_endpoint(change: Change[EndpointRecordSet]) -> Iterator[ObjectKey]:
    """Yield the owning Service, ignoring status-only updates."""
    old, new = change.old, change.new
    if old is not None and new is not None:
        same = old.spec == new.spec and old.meta.labels == new.meta.labels
        if same and old.meta.annotations == new.meta.annotations and old.deleting == new.deleting:
            return
    owners = {owning_service(each.meta.labels) for each in (old, new) if each is not None}
    yield from (each for each in owners if each is not None)


def _fingerprint(service: Service) -> tuple[object, ...]:
    return (
        service.meta.uid,
        dict(service.meta.annotations),
        service.is_load_balancer,
        service.ingress,
        service.meta.deleting,
    )
