"""Find the tool or controller that manages a RecordSet, according to the RecordSet's metadata.

Pass the JSON from the API server. The objects in the manager's caches lack the annotations of other tools.
"""

from collections.abc import Mapping
from typing import Any, Final

from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.group import DNSSEC_LABEL

_TOOLS: Final = {
    "argocd.argoproj.io/tracking-id": "Argo CD",
    "argocd.argoproj.io/instance": "Argo CD",
    "argocd-controller": "Argo CD",
    "kustomize.toolkit.fluxcd.io/name": "Flux",
    "helm.toolkit.fluxcd.io/name": "Flux",
    "kustomize-controller": "Flux",
    "meta.helm.sh/release-name": "Helm",
    "dns-api-up": "dns-api up -f",
}
"""Maps a label, annotation or field manager to the tool that sets it. These tools reapply their manifests."""


def find_tool(metadata: Mapping[str, Any]) -> str | None:
    """Return the name of the deployment tool that manages an object, such as Argo CD, or else its managed-by label."""
    labels = metadata.get("labels") or {}
    managers = [each.get("manager") for each in metadata.get("managedFields") or ()]
    marks = {*labels, *(metadata.get("annotations") or {}), *managers}
    for mark, tool in _TOOLS.items():
        if mark in marks:
            return tool
    return labels.get(MANAGED_BY_LABEL)


def find_adoption_obstacle(record_set: Mapping[str, Any]) -> str | None:
    """Return why a dynamic update must not take over an existing RecordSet of its namespace, or None if it may.

    The reason is a clause for an error message, such as "it is managed by Flux".
    """
    metadata = record_set["metadata"]
    if DNSSEC_LABEL in (metadata.get("labels") or {}):
        return "it is managed by DNSSEC signing"
    for owner in metadata.get("ownerReferences") or ():
        if owner.get("controller"):
            return f"it is managed by {owner['kind']} {owner['name']}"
    if tool := find_tool(metadata):
        return f"it is managed by {tool}"
    # A failed dynamic update is rolled back by restoring the RecordSet. Updates cannot express provider options, so the
    # restored RecordSet would lose its options.
    if record_set["spec"].get("options"):
        return "it is an alias or has other provider options"
    return None
