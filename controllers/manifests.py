"""Generation of the CRD, Provider, webhook and APIService manifests in `crds/`.

Usage: `python -m controllers.manifests DIR`
"""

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
    """Yield (relative path, manifest) for every file, with CRDs first."""
    yield from _base_manifests()
    # Omit providers that are disabled by default: a webhook without a handler would reject every write.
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
    """Return the CRDs, Providers and capabilities in installation order."""
    return [manifest for _, manifest in _base_manifests()]


def definitions() -> Iterator[dict[str, Any]]:
    """Yield every CRD, including those of apps and providers."""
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
    """Render a manifest as YAML."""
    return yaml.safe_dump(dict(manifest), sort_keys=False, allow_unicode=True, width=120)


def write(directory: Path) -> None:
    """Write every manifest below `directory`."""
    for name, manifest in manifest_files():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(render(manifest), encoding="utf-8")


if __name__ == "__main__":
    write(Path(sys.argv[1]))
