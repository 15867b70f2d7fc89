"""What commands learn about providers from their registrations."""

from controllers.providers.hosted.registration import HOSTED
from controllers.providers.registration import ProviderRegistration
from controllers.providers.shared.record_style import RecordStyle


def find_registration(provider_name: str) -> ProviderRegistration | None:
    """Return the registration for the name of a Provider object, or None if it is not built in."""
    if provider_name == HOSTED.binding.provider_name:
        return HOSTED
    from controllers.registry import REGISTRATIONS  # The other providers would add a sixth to the start of an import.

    return next((each for each in REGISTRATIONS if each.binding.provider_name == provider_name), None)


def record_style(provider_name: str) -> RecordStyle:
    registration = find_registration(provider_name)
    return registration.records if registration else RecordStyle()
