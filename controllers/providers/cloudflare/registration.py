"""Registration of the Cloudflare provider."""

from dataclasses import replace
from functools import partial
from typing import Final

from controllers.api.group import SECRETS
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.cloudflare.config import BINDING, REQUESTS_PER_S, ApiEndpoint, CloudflareConfig, rate_limit
from controllers.providers.cloudflare.contract import ENDPOINT, RECORD_STYLE, provider_manifest
from controllers.providers.cloudflare.identity.resource import (
    CLOUDFLARE_IDENTITIES,
    IDENTITY_CONDITIONS,
    parse_identity,
)
from controllers.providers.cloudflare.webhook import KINDS
from controllers.providers.registration import (
    AttachedProvider,
    EnabledProvider,
    FlagError,
    IdentityKind,
    ProviderContext,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
)
from controllers.runtime.rbac import allow
from lib.kube.informer import Informer
from lib.zonemodel.name import Fqdn


def enable_cloudflare(config: CloudflareConfig) -> EnabledProvider:
    return EnabledProvider(partial(_attach, config), KINDS)


def _attach(config: CloudflareConfig, context: ProviderContext) -> AttachedProvider:
    from controllers.providers.cloudflare.provider import lead  # the SDK is an optional dependency

    identities = Informer(context.client, CLOUDFLARE_IDENTITIES, parse_identity)
    return AttachedProvider(lambda: lead(context, identities, config), (identities,))


def _configure(options: ProviderOptions) -> EnabledProvider:
    url = str(options.flags.get("api_url", "")) or None
    requests_per_s = float(options.flags.get("requests_per_second", REQUESTS_PER_S))
    if not 0 < requests_per_s < float("inf"):
        raise FlagError("requests_per_second", f"must be a number greater than 0, got {requests_per_s:g}")
    config = CloudflareConfig(binding=options.binding, address=ApiEndpoint(url), rate_limit=rate_limit(requests_per_s))
    return enable_cloudflare(config)


def _find_error(item: UnitRecordSet, domain: Fqdn) -> str:
    from controllers.providers.cloudflare.records import (
        CloudflareRecords,  # Slow to import, and only an import needs it.
    )

    return CloudflareRecords().convert(item, domain).error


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
    zone_id_path=("zone", "id"),
    records=replace(RECORD_STYLE, find_error=_find_error),
    flags=(
        ProviderFlag("api_url", "", "Override the base URL of the Cloudflare API."),
        ProviderFlag(
            "requests_per_second",
            REQUESTS_PER_S,
            "Average Cloudflare requests per second for each account. Drift checks use up to a third.",
        ),
    ),
    enabled=True,
    libraries=("cloudflare",),
)
