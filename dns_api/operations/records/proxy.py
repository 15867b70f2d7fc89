"""Apply a user's choice of TTL and of Cloudflare's proxy to a record. The proxy requires the automatic TTL."""

from collections.abc import Mapping
from typing import Any, Final

from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.traits import traits_of
from dns_api.operations.input.values import AUTO_TTL, InputError, Ttl
from lib.zonemodel.records import RecordType

_AUTOMATIC_TTL_OPTIONS: Final = {"ttl": "Auto"}


def require_supported(provider: str, kind: RecordType, ttl: Ttl | None, *, proxied: bool | None) -> None:
    """Raise InputError if the user asks for a proxy or an automatic TTL that the provider or the type lacks."""
    traits, short_name = traits_of(provider), provider.partition(".")[0]
    if proxied and not traits.has_proxy:
        problem = f"only Cloudflare's proxy can be turned on, and the zone's provider is {short_name}"
        raise InputError("proxied", problem, cli_fix="omit --proxied")
    if proxied and kind not in PROXIABLE_TYPES:
        problem = f"only A, AAAA and CNAME records can be proxied, not {kind}"
        raise InputError("proxied", problem, "turn the proxy off", cli_fix="omit --proxied")
    if ttl == AUTO_TTL and not traits.has_automatic_ttl:
        raise InputError("ttl", f"the {short_name} provider has no automatic TTL", "give a TTL such as 300, 5m or 1h")


def with_ttl_and_proxy(
    subject: str, spec: Mapping[str, Any], ttl: Ttl | None, *, proxied: bool | None
) -> dict[str, Any]:
    """Return the fields of a RecordSet's spec with another TTL and proxy setting. None keeps a setting.

    Turning the proxy on also selects the automatic TTL. Turning the proxy off keeps that TTL.

    Raises:
        InputError: `ttl` is a number, and the record `subject` would be proxied.
    """
    fields = dict(spec)
    options = dict(fields.pop("options", None) or {})
    if proxied is not None:
        options["proxied"] = proxied

    if isinstance(ttl, int):
        if options.get("proxied"):
            raise InputError(
                "ttl",
                f"{subject} cannot have a fixed TTL while it is proxied, because Cloudflare then chooses the TTL",
                "use the TTL auto, or turn the proxy off",
                cli_fix="omit --ttl, or turn the proxy off with --no-proxied",
            )
        options.pop("ttl", None)
        fields["ttl"] = ttl
    elif proxied or ttl == AUTO_TTL:
        options |= _AUTOMATIC_TTL_OPTIONS
        fields.pop("ttl", None)
    return fields | {"options": options} if options else fields
