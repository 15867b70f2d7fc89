"""What commands learn about providers from their registrations."""

from __future__ import annotations

from controllers.providers.registration import ProviderRegistration
from controllers.providers.shared.record_style import RecordStyle
from controllers.registry import REGISTRATIONS


def find_registration(provider_name: str) -> ProviderRegistration | None:
    """Return the registration for the name of a Provider object, or None if it is not built in."""
    return next((each for each in REGISTRATIONS if each.binding.provider_name == provider_name), None)


def record_style(provider_name: str) -> RecordStyle:
    registration = find_registration(provider_name)
    return registration.records if registration else RecordStyle()
