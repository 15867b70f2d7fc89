"""The manifests that an installation starts with: CustomResourceDefinitions and Providers, all made from the Python types.

Beside them, what a cluster needs to call the webhook. `python -m controllers.manifests DIR` writes them; the files in `crds/` are its
output.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import yaml

from controllers.api.crd import build_crd, custom_resource_definitions
from controllers.apps.endpoint.resources import KINDS as ENDPOINT_KINDS
from controllers.apps.endpoint.resources import build_api_service
from controllers.core.webhook.handler import AdmissionHandlers, NullReader
from controllers.core.webhook.manifests import webhook_manifests
from controllers.registry import REGISTRATIONS


def manifest_files() -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yield (relative path, manifest) of every file, definitions before the objects that need them."""
    yield from _base_manifests()
    # A kind without a handler could not be written at all, so those of providers that are off by default are left out.
    kinds = [
        *ENDPOINT_KINDS,
        *(kind for registration in REGISTRATIONS if registration.enabled for kind in registration.kinds),
    ]
    for name, manifest in webhook_manifests(AdmissionHandlers(NullReader(), kinds).hooks()):
        yield f"webhook/{name}", manifest
    for conversion in (
        registration.endpoint
        for registration in REGISTRATIONS
        if registration.enabled and registration.endpoint is not None
    ):
        service = build_api_service(conversion)
        yield f"apiservices/{service['metadata']['name']}.yaml", service


def manifests() -> list[Mapping[str, Any]]:
    """Return the manifests that every API needs, in the order to install them; how admission is reached is no part of them."""
    return [manifest for _, manifest in _base_manifests()]


def definitions() -> Iterator[dict[str, Any]]:
    """Yield the CustomResourceDefinition of every kind, those of apps and providers too."""
    yield from custom_resource_definitions()
    yield from (build_crd(extension.kind) for extension in ENDPOINT_KINDS)
    yield from (build_crd(extension.kind) for registration in REGISTRATIONS for extension in registration.kinds)


def _base_manifests() -> Iterator[tuple[str, Mapping[str, Any]]]:
    for definition in definitions():
        yield f"{definition['metadata']['name']}.yaml", definition
    for provider in (registration.provider_manifest() for registration in REGISTRATIONS):
        yield f"providers/{provider['metadata']['name']}.yaml", provider
    for conversion in (registration.endpoint for registration in REGISTRATIONS if registration.endpoint is not None):
        capability = conversion.capability()
        yield f"capabilities/{capability['metadata']['name']}.yaml", capability


def render(manifest: Mapping[str, Any]) -> str:
    """Return a manifest as the YAML text that is checked in."""
    return yaml.safe_dump(dict(manifest), sort_keys=False, allow_unicode=True, width=120)


def write(directory: Path) -> None:
    """Write every manifest below `directory`."""
    for name, manifest in manifest_files():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(render(manifest), encoding="utf-8")


if __name__ == "__main__":
    write(Path(sys.argv[1]))
