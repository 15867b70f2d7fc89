"""The built-in providers, in the order used by flags and manifests. Register new providers here."""

from __future__ import annotations

from typing import Final

from controllers.providers.cloudflare.registration import CLOUDFLARE
from controllers.providers.external.registration import EXTERNAL
from controllers.providers.hosted.registration import HOSTED
from controllers.providers.registration import ProviderRegistration
from controllers.providers.route53.registration import ROUTE53

REGISTRATIONS: Final[tuple[ProviderRegistration, ...]] = (HOSTED, ROUTE53, CLOUDFLARE, EXTERNAL)
