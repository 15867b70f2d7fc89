"""Generate kustomizations from the chart: a default base, and a component for each optional provider."""

import json
from collections.abc import Iterator
from difflib import SequenceMatcher
from typing import Any, Final

import yaml

from controllers.manifests import render
from lib.kube.objects import Manifest
from tools.chart import NAMESPACE
from tools.chart import render as render_chart
from tools.chart_files import kept_definitions

COMPONENTS: Final = {name: (f"providers.{name}.enabled=true",) for name in ("external", "hosted", "rfc2136")}
OVERLAYS: Final = {**{name: (name,) for name in COMPONENTS}, "everything": tuple(COMPONENTS)}
"""The components in each overlay."""
_HEAD: Final = {"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization"}
_COMPONENT: Final = {"apiVersion": "kustomize.config.k8s.io/v1alpha1", "kind": "Component"}
_NAMESPACE: Final = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}

type ObjectId = tuple[str, str, str]


def kustomize_files() -> Iterator[tuple[str, str]]:
    """Yield (path, content) of every file."""
    default = installed()
    resources = []
    for definition in kept_definitions():
        resources.append(f"definitions/{definition['metadata']['name']}.yaml")
        yield f"default/{resources[-1]}", render(definition)
    for manifest in (_NAMESPACE, *default.values()):
        resources.append(_file_name(manifest))
        yield f"default/{resources[-1]}", render(manifest)
    yield "default/kustomization.yaml", render({**_HEAD, "resources": resources})
    for name, settings in COMPONENTS.items():
        yield from _component(name, default, installed(*settings))
    for name, components in OVERLAYS.items():
        paths = [f"../components/{each}" for each in components]
        yield f"{name}/kustomization.yaml", render({**_HEAD, "resources": ["../default"], "components": paths})


def installed(*settings: str) -> dict[ObjectId, Manifest]:
    """Return the chart's objects by ID, without Helm-specific labels.

    `kubectl apply` does not delete name servers that leave the manifests, so the binding against that is left out too.
    """
    manifests = [each for each in render_chart(*settings) if each["metadata"]["name"] != "dns-api-keep-name-servers"]
    return {object_id(each): each for each in map(_without_helm_labels, manifests)}


def object_id(manifest: Manifest) -> ObjectId:
    """Return kind, namespace and name."""
    metadata = manifest["metadata"]
    return manifest["kind"], metadata.get("namespace", ""), metadata["name"]


def _without_helm_labels(manifest: Manifest) -> Manifest:
    text = json.dumps(manifest)
    copy: Manifest = json.loads(
        text.replace('"app.kubernetes.io/managed-by": "Helm"', '"app.kubernetes.io/managed-by": "kustomize"')
    )
    for metadata in (copy["metadata"], copy.get("spec", {}).get("template", {}).get("metadata", {})):
        metadata.get("labels", {}).pop("helm.sh/chart", None)
    copy["metadata"]["labels"].pop("dns.appthrust.io/name-servers", None)
    return copy


def _component(
    name: str, default: dict[ObjectId, Manifest], desired: dict[ObjectId, Manifest]
) -> Iterator[tuple[str, str]]:
    assert default.keys() <= desired.keys(), "a component must not remove objects"
    folder = f"components/{name}"
    resources: list[str] = []
    patches: list[dict[str, Any]] = []
    for target_key, manifest in desired.items():
        if target_key not in default:
            resources.append(_file_name(manifest))
            yield f"{folder}/{resources[-1]}", render(manifest)
        elif operations := list(json_patch(default[target_key], manifest, "")):
            target = {
                "kind": target_key[0],
                "name": target_key[2],
                **({"namespace": target_key[1]} if target_key[1] else {}),
            }
            patches.append({"path": f"patch-{target_key[0].lower()}-{target_key[2]}.yaml", "target": target})
            yield f"{folder}/{patches[-1]['path']}", yaml.safe_dump(operations, sort_keys=False, width=120)
    yield f"{folder}/kustomization.yaml", render({**_COMPONENT, "resources": resources, "patches": patches})


def _file_name(manifest: Manifest) -> str:
    kind, namespace, name = object_id(manifest)
    elsewhere = f"{namespace}-" if namespace not in ("", NAMESPACE) else ""
    return f"{kind.lower()}-{elsewhere}{name}.yaml"


def json_patch(old: Any, new: Any, path: str) -> Iterator[dict[str, Any]]:
    """Yield a JSON Patch (RFC 6902) from `old` to `new`, ignoring list order.

    New list items are appended. Existing indexes stay valid, so several patches against one base can be combined.
    """
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict) and old.keys() <= new.keys():
        for key, value in new.items():
            at = f"{path}/{key.replace('~', '~0').replace('/', '~1')}"
            if key in old:
                yield from json_patch(old[key], value, at)
            else:
                yield {"op": "add", "path": at, "value": value}
    elif isinstance(old, list) and isinstance(new, list):
        yield from _list_patch(old, new, path)
    else:
        yield {"op": "replace", "path": path, "value": new}


def _list_patch(old: list[Any], new: list[Any], path: str) -> Iterator[dict[str, Any]]:
    before, after = ([json.dumps(each) for each in side] for side in (old, new))
    matcher = SequenceMatcher(None, before, after, autojunk=False)
    steps = matcher.get_opcodes()
    for tag, old_from, old_to, new_from, new_to in steps:
        assert tag in ("equal", "insert") or (tag == "replace" and old_to - old_from == new_to - new_from), path
        for number in range(new_from, new_to):
            if tag == "insert":
                yield {"op": "add", "path": f"{path}/-", "value": new[number]}
            elif tag == "replace":
                target_key = old_from + number - new_from
                yield from json_patch(old[target_key], new[number], f"{path}/{target_key}")
