"""Derive what the chart needs to know about each provider from the provider's registration."""

from textwrap import indent
from typing import Any, Final

import yaml

from controllers.api.group import SECRETS
from controllers.api.traits import traits_of
from controllers.providers.registration import ProviderRegistration
from controllers.registry import REGISTRATIONS
from tools.chart import CHART
from tools.json_schemas import Schema

VALUES: Final = CHART / "values.yaml"
_PROVIDERS_KEY: Final = "\nproviders:\n"


def declared_schema(registration: ProviderRegistration, kind: str, field: str) -> Schema:
    """Return the OpenAPI schema of a field such as the `adoption` of a `zone`, or {} if the Provider declares none."""
    (version,) = registration.provider_manifest()["spec"]["versions"]
    schemas = version.get(kind, {}).get("schemas", {})
    return dict(schemas.get(field, {}).get("openAPIV3Schema", {}))


def class_parameters(registration: ProviderRegistration) -> list[str]:
    """Return the names of the fields in a ZoneClass's `spec.parameters`."""
    return list(declared_schema(registration, "zoneClass", "parameters").get("properties", ()))


def provider_facts(registration: ProviderRegistration) -> dict[str, Any]:
    """Return a provider's entry in files/providers.yaml, which the templates read instead of listing providers."""
    traits = traits_of(registration.binding.provider_name)
    return {
        "zoneIDField": registration.zone_adoption_key or "",
        "hasConversion": registration.endpoint is not None,
        "isCloud": traits.is_cloud,
        "isWritable": not traits.is_written_by_hand,
        "readsSecrets": any(each.resource == SECRETS.plural for each in registration.permissions),
        "secretRefPath": list(registration.identity.secret_ref) if registration.identity else [],
        "tracksOwnership": "ownership" in class_parameters(registration),
    }


def render_values() -> str:
    """Return values.yaml with an entry for each provider that has none yet. Existing entries and comments are kept."""
    text = VALUES.read_text(encoding="utf-8")
    listed = yaml.safe_load(text)["providers"]
    entries = "".join(_new_entry(each) for each in REGISTRATIONS if each.name not in listed)
    return text.replace(_PROVIDERS_KEY, _PROVIDERS_KEY + entries)


def _new_entry(registration: ProviderRegistration) -> str:
    # Everything starts switched off, so that files such as values-hosted.yaml need not mention the new provider.
    values: dict[str, Any] = {"enabled": False}
    if registration.endpoint is not None:
        values["endpoint"] = {"conversionAPI": {"enabled": False}}
    body = f"# Enable the {registration.title} provider.\n{yaml.safe_dump(values)}"
    return f"  {registration.name}:\n{indent(body, '    ')}"
