"""The built-in providers, in the order used by flags and manifests. Register new providers here."""

from typing import Final

from controllers.providers.cloudflare.registration import CLOUDFLARE
from controllers.providers.external.registration import EXTERNAL
from controllers.providers.hosted.registration import HOSTED
from controllers.providers.registration import ProviderRegistration
from controllers.providers.rfc2136.registration import RFC2136
from controllers.providers.route53.registration import ROUTE53
from controllers.providers.webhook.registration import WEBHOOK

REGISTRATIONS: Final[tuple[ProviderRegistration, ...]] = (HOSTED, ROUTE53, CLOUDFLARE, EXTERNAL, RFC2136, WEBHOOK)
