"""Minimal CRDs of the sources."""

from typing import Any

from controllers.apps.source.gateway_plan import GATEWAYS, HTTP_ROUTES
from lib.kube.objects import ResourceRef


def definitions() -> list[dict[str, Any]]:
    return [definition(GATEWAYS), definition(HTTP_ROUTES)]


def definition(ref: ResourceRef) -> dict[str, Any]:
    plural, kind = ref.plural, ref.kind
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    schema = {"type": "object", "properties": {"spec": anything, "status": anything}}
    version = {
        "name": ref.version,
        "served": True,
        "storage": True,
        "schema": {"openAPIV3Schema": schema},
        "subresources": {"status": {}},
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": f"{plural}.{ref.group}",
            "annotations": {"api-approved.kubernetes.io": "unapproved, a test"},
        },
        "spec": {
            "group": ref.group,
            "names": {"kind": kind, "listKind": f"{kind}List", "plural": plural, "singular": kind.lower()},
            "scope": "Namespaced",
            "versions": [version],
        },
    }
