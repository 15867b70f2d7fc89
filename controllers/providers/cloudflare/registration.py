"""Registration of the Cloudflare provider."""

from __future__ import annotations

from functools import partial
from typing import Final

from controllers.api.group import SECRETS
from controllers.providers.cloudflare.config import BINDING, ApiEndpoint, CloudflareConfig
from controllers.providers.cloudflare.contract import ENDPOINT, RECORD_STYLE, provider_manifest
from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES, IDENTITY_CONDITIONS
from controllers.providers.cloudflare.webhook import KINDS
from controllers.providers.registration import (
    AttachedProvider,
    EnabledProvider,
    IdentityKind,
    ProviderContext,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
)
from controllers.runtime.rbac import allow


def enable_cloudflare(config: CloudflareConfig) -> EnabledProvider:
    return EnabledProvider(partial(_attach, config), KINDS)


def _attach(config: CloudflareConfig, context: ProviderContext) -> AttachedProvider:
    from controllers.providers.cloudflare.provider import attach  # the SDK is an optional dependency

    return attach(config, context)


def _configure(options: ProviderOptions) -> EnabledProvider:
    url = str(options.flags.get("api_url", "")) or None
    return enable_cloudflare(CloudflareConfig(binding=options.binding, address=ApiEndpoint(url)))


CLOUDFLARE: Final = ProviderRegistration(
    name="cloudflare",
    title="Cloudflare",
    binding=BINDING,
    provider_manifest=provider_manifest,
    configure=_configure,
    endpoint=ENDPOINT,
    kinds=KINDS,
    identity=IdentityKind(CLOUDFLARE_IDENTITIES, IDENTITY_CONDITIONS, ("accessToken", "secretRef")),
    permissions=allow(SECRETS, ("get",)),
    egress_ports=(443,),
    zone_adoption_key="zoneID",
    records=RECORD_STYLE,
    flags=(ProviderFlag("api_url", "", "Override the base URL of the Cloudflare API."),),
    enabled=True,
    libraries=("cloudflare",),
)
