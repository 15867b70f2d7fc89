"""Generate the chart's CRDs, RBAC rules, Providers, capabilities and webhook entries from the Python types."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any, Final

import yaml

from controllers import rbac
from controllers.apps.endpoint.resources import KINDS as ENDPOINT_KINDS
from controllers.apps.registry import SOURCES
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.core.webhook.handler import AdmissionHandlers, AdmissionHook, NullReader
from controllers.core.webhook.manifests import validating_webhook_configuration
from controllers.manifests import definitions, render
from controllers.registry import REGISTRATIONS
from controllers.runtime.rbac import OWN_NAMESPACE, Permission
from tools.chart_providers import provider_facts

NO_PRUNE_ANNOTATIONS: Final = {
    "argocd.argoproj.io/sync-options": "Delete=false,Prune=false",
    "kustomize.toolkit.fluxcd.io/prune": "disabled",
}
"""Deleting a CRD deletes all its objects. Helm never deletes CRDs, but Argo CD and Flux do by default."""


def kept_definitions() -> Iterator[dict[str, Any]]:
    """Yield every CRD with annotations that prevent pruning."""
    for each in definitions():
        yield {**each, "metadata": {**each["metadata"], "annotations": NO_PRUNE_ANNOTATIONS}}


def chart_files() -> Iterator[tuple[str, str]]:
    """Yield (path within the chart, content) of every generated file."""
    for definition in kept_definitions():
        yield f"crds/{definition['metadata']['name']}.yaml", render(definition)
    yield "files/rbac.yaml", render(_rbac())
    yield "files/egress-ports.yaml", render({provider.name: list(provider.egress_ports) for provider in REGISTRATIONS})
    yield "files/providers.yaml", render({provider.name: provider_facts(provider) for provider in REGISTRATIONS})
    core = _hooks(ENDPOINT_KINDS)
    yield "files/core/webhooks.yaml", _entries(core)
    for each in REGISTRATIONS:
        folder = f"files/{each.name}"
        yield f"{folder}/provider.yaml", render(each.provider_manifest())
        own = _hooks([*ENDPOINT_KINDS, *each.kinds])[len(core) :]
        yield f"{folder}/webhooks.yaml", _entries(own)
        if each.endpoint is not None:
            resource = each.endpoint.resource
            api = {"group": resource.group, "version": resource.version, "resource": resource.plural}
            yield f"{folder}/capability.yaml", render(each.endpoint.capability())
            yield f"{folder}/conversion.yaml", render(api)


def _rbac() -> dict[str, Any]:
    return {
        "core": _rules(rbac.core_permissions()),
        "providers": {provider.name: _rules(rbac.provider_permissions(provider)) for provider in REGISTRATIONS},
        "conversions": {provider.name: _rules(rbac.conversion_permissions(provider)) for provider in REGISTRATIONS},
        "sources": {source.name: _rules(rbac.source_permissions(source)) for source in SOURCES},
        "updateGateway": _rules(rbac.update_gateway_permissions()),
        "updateGatewayOptIn": _rules(rbac.update_gateway_opt_in_permissions(OWN_NAMESPACE))["namespaced"],
        "dnssec": _rules(rbac.dnssec_permissions(OWN_NAMESPACE))["namespaced"],
        "server": _rules(rbac.server_permissions())["cluster"],
    }


def _rules(permissions: Iterable[Permission]) -> dict[str, list[dict[str, list[str]]]]:
    """Group permissions into PolicyRules for the ClusterRole and for the Role in the release namespace."""
    verbs = defaultdict(list)
    for permission in sorted(permissions):
        verbs[permission.namespace, permission.group, permission.resource, permission.name].append(permission.verb)
    rules: dict[str, list[dict[str, list[str]]]] = {"": [], OWN_NAMESPACE: []}
    for (namespace, group, resource, name), allowed in verbs.items():
        names = {"resourceNames": [name]} if name else {}
        rules[namespace].append({"apiGroups": [group], "resources": [resource], **names, "verbs": allowed})
    return {"cluster": rules[""], "namespaced": rules[OWN_NAMESPACE]}


def _hooks(kinds: tuple[ExtensionKind, ...] | list[ExtensionKind]) -> list[AdmissionHook]:
    return list(AdmissionHandlers(NullReader(), kinds).hooks())


def _entries(hooks: list[AdmissionHook]) -> str:
    entries: list[dict[str, Any]] = validating_webhook_configuration(hooks)["webhooks"]
    return yaml.safe_dump(entries, sort_keys=False, width=120)
