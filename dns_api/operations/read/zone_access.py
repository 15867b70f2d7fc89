"""The DNS services whose zones can be read with the credentials of the user."""

import pkgutil
from collections.abc import Iterator
from importlib import import_module
from importlib.util import find_spec
from typing import Final

from controllers import providers
from controllers.api.group import GROUP
from controllers.providers.shared import zone_access
from controllers.providers.shared.zone_access import CloudAccess, ZoneAccess
from dns_api.operations.input.values import InputError, parse_domain
from dns_api.operations.output.escaping import escape_line
from lib.base.text import format_list
from ownership.errors import RejectedError


def _find_zone_access() -> Iterator[tuple[str, ZoneAccess]]:
    for package in pkgutil.iter_modules(providers.__path__):
        module = f"{providers.__name__}.{package.name}.zone_access"
        if package.ispkg and module != zone_access.__name__ and find_spec(module):
            yield package.name, import_module(module).ZONE_ACCESS


ZONE_ACCESS: Final = dict(_find_zone_access())
"""By the `name` of the provider's registration, which is also that of its package."""
REMOTE_FLAGS: Final = tuple(f"--{name}" for name in ZONE_ACCESS)
_MAX_LISTED: Final = 5


def find_cloud_access(provider_name: str) -> CloudAccess | None:
    """Return the access to a cloud provider, named like `route53` or `route53.dns.appthrust.io`."""
    access = ZONE_ACCESS.get(provider_name.removesuffix(f".{GROUP}"))
    return access.cloud if access else None


def is_domain(text: str) -> bool:
    """Return whether the user has named a cloud zone by its domain. A zone ID has no dot."""
    return "." in text


async def resolve_zone_id(provider_name: str, text: str) -> str:
    """Return the ID of the cloud zone whose domain is `text`. Any other text is returned unchanged.

    Raises:
        BackendError: The zones cannot be listed, or the domain does not match exactly one zone.
        MissingCredentialsError: The user has no credentials.
    """
    cloud = find_cloud_access(provider_name)
    if cloud is None or not is_domain(text):
        return text
    try:
        domain = parse_domain(text)
    except InputError as error:
        raise RejectedError(str(error)) from error
    zones = await cloud.list_zones()
    matches = [each for each in zones if each.domain == domain]
    if not matches:
        visible = format_list(sorted({each.domain for each in zones}), _MAX_LISTED) if zones else "no zones"
        problem = f"{cloud.title} has no zone {domain} for your credentials, which can read {visible}"
        raise RejectedError(escape_line(f"{problem}; check the domain and the account"))
    if len(matches) > 1:
        choices = ", ".join(f"{each.id} ({each.detail})" for each in matches)
        raise RejectedError(escape_line(f"{cloud.title} has several zones for {domain}; give the ID of one: {choices}"))
    return matches[0].id
