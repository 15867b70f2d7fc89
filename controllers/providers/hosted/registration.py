"""Registration of the hosted provider."""

from functools import partial
from typing import Final

from controllers.api.group import DNSSEC_NAMESPACE, ENDPOINT_SLICES, HOSTED_ZONES
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.providers.hosted.config import BINDING, SERVER_SERVICE, HostedConfig
from controllers.providers.hosted.contract import ENDPOINT, HOSTED_ZONE, RECORD_STYLE, provider_manifest
from controllers.providers.registration import (
    EnabledProvider,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
)
from controllers.runtime.rbac import OWN_NAMESPACE, READ_VERBS, WATCH_VERBS, WRITE_VERBS, allow

KINDS: Final = (ExtensionKind(HOSTED_ZONE, publishes_zone=True),)


def enable_hosted(config: HostedConfig) -> EnabledProvider:
    from controllers.providers.hosted.wiring import attach  # Slow to import, and commands need only the registration.

    return EnabledProvider(partial(attach, config), KINDS)


def _configure(options: ProviderOptions) -> EnabledProvider:
    service = str(options.flags.get("server_service", SERVER_SERVICE))
    keys = str(options.flags.get("dnssec_namespace", ""))
    return enable_hosted(HostedConfig(options.namespace, service, options.binding, dnssec_namespace=keys))


HOSTED: Final = ProviderRegistration(
    name="hosted",
    title="hosted",
    binding=BINDING,
    provider_manifest=provider_manifest,
    configure=_configure,
    endpoint=ENDPOINT,
    records=RECORD_STYLE,
    kinds=KINDS,
    permissions=(
        allow(HOSTED_ZONES, READ_VERBS + WRITE_VERBS) | allow(ENDPOINT_SLICES, WATCH_VERBS, namespace=OWN_NAMESPACE)
    ),
    flags=(
        ProviderFlag(
            "server_service",
            SERVER_SERVICE,
            "Service whose ready endpoints are the name servers.",
            manager_only=True,
        ),
        ProviderFlag(
            "dnssec_namespace",
            "",
            "Dedicated namespace for the Secrets that hold DNSSEC keys. Required to sign zones.",
            manager_only=True,
            up_value=DNSSEC_NAMESPACE,
        ),
    ),
    enabled=False,
)
