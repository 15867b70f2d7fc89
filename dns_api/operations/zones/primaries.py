"""The addresses of primaries, and the ZoneClass's list of the allowed ones."""

from collections.abc import Sequence

from controllers.api.zone_class import ZoneClass
from controllers.providers.hosted.config import PROVIDER_NAME as HOSTED
from controllers.providers.hosted.parameters import SERVER_DESCRIPTION, is_allowed_primary, parse_address_port
from dns_api.operations.output.errors import CommandError


def parse_primaries(texts: Sequence[str]) -> list[str]:
    """Return ADDRESS[:PORT] entries in canonical form, without duplicates. Raises CommandError."""
    primaries = []
    for text in texts:
        try:
            primaries.append(str(parse_address_port(text.strip())))
        except ValueError:
            raise CommandError(f"the primary {text!r} must be {SERVER_DESCRIPTION}") from None
    return list(dict.fromkeys(primaries))


def allow_list(primaries: Sequence[str]) -> list[str]:
    """Return the `allowedPrimaries` that allow just these primaries."""
    return sorted({parse_address_port(each).host for each in primaries})


def find_disallowed(zone_class: ZoneClass, primaries: Sequence[str]) -> str | None:
    """Return the reason why a ZoneClass cannot have a secondary zone with these primaries, or None if it can."""
    if zone_class.spec.provider.name != HOSTED:
        return f"ZoneClass {zone_class.key} uses {zone_class.spec.provider.name}; secondary zones need a hosted class"
    allowed = (zone_class.spec.parameters or {}).get("allowedPrimaries", ())
    for host in allow_list(primaries):
        if not is_allowed_primary(host, allowed):
            fix = "ask its owner to add the address to spec.parameters.allowedPrimaries"
            return f"ZoneClass {zone_class.key} does not allow transfers from {host}; {fix}"
    return None
