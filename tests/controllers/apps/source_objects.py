"""Builders for Ingresses, Services, Gateways and routes, and for the context in which a source reads them."""

from typing import Any

from controllers.api.endpoint import HostnameSpec
from controllers.apps.shared.context import SourceContext
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.apps.source.annotations import PREFIXES
from controllers.apps.source.plan import DesiredEndpoint
from tests.controllers.apps.caches import HOSTNAME, Caches
from tests.controllers.apps.conftest import NAMESPACE

NEW, OLD = PREFIXES
BALANCED = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}
PUBLISHED = {HOSTNAME: HostnameSpec(hostname=HOSTNAME)}
LISTENER = {"name": "http", "port": 80, "protocol": "HTTP"}


def annotated(prefix: str = NEW, **values: str) -> dict[str, str]:
    return {prefix + name.replace("_", "-"): value for name, value in values.items()}


def manifest(spec: object, status: object = None, name: str = "x", **annotations: str) -> dict[str, Any]:
    metadata = {"namespace": NAMESPACE, "name": name, "generation": 3, "resourceVersion": "1"}
    metadata |= {"annotations": annotated(**annotations), "labels": {"kubernetes.io/service-name": "x"}}
    return {"metadata": metadata, "spec": spec, "status": status}


def targets(desired: DesiredEndpoint) -> dict[str, str]:
    return {name: ",".join(each.value for each in host.targets.valid) for name, host in desired.hostnames.items()}


def source_context(caches: Caches, *enabled: str) -> SourceContext:
    return SourceContext(caches.context, caches.informers.endpoints, 300, 300, frozenset(enabled), DeletionDelay(0))


def gateway(name: str, *addresses: str, listener: Any = None, **annotations: str) -> dict[str, Any]:
    status = {"addresses": [{"value": each} for each in addresses]}
    return manifest({"listeners": [LISTENER | (listener or {})]}, status, name, **annotations)
