"""Registration of the Route 53 provider."""

import re
from dataclasses import replace
from functools import partial
from typing import Final

from controllers.api.zone_unit import UnitRecordSet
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
from controllers.providers.route53.config import (
    MAX_PENDING_CHANGES,
    PROVIDER_NAME,
    REQUESTS_PER_S,
    Intervals,
    Route53Config,
)
from controllers.providers.route53.contract import ENDPOINT, RECORD_STYLE, provider_manifest
from controllers.providers.route53.identity.resource import IDENTITY_REASONS, ROUTE53_IDENTITIES, parse_identity
from controllers.providers.route53.webhook import IDENTITY
from controllers.providers.shared.api import ProviderBinding
from lib.kube.informer import Informer
from lib.zonemodel.name import Fqdn

KINDS: Final = (IDENTITY,)
DEFAULT_INTERVALS: Final = Intervals()

_ACCOUNTS: Final = re.compile(r"[0-9]{12}(,[0-9]{12})*")


def enable_route53(config: Route53Config) -> EnabledProvider:
    return EnabledProvider(partial(_attach, config), KINDS)


def _attach(config: Route53Config, context: ProviderContext) -> AttachedProvider:
    from controllers.providers.route53.provider import lead  # the AWS SDK is an optional dependency

    identities = Informer(context.client, ROUTE53_IDENTITIES, parse_identity)
    return AttachedProvider(lambda: lead(context, identities, config), (identities,))


def _configure(options: ProviderOptions) -> EnabledProvider:
    flags = options.flags
    accounts = str(flags.get("allowed_accounts", "")).replace(" ", "")
    if accounts and not _ACCOUNTS.fullmatch(accounts):
        raise FlagError("allowed_accounts", "must be a comma-separated list of 12-digit AWS account IDs")
    numbers = {
        name: float(flags.get(name, default))
        for name, default in (
            ("requests_per_second", REQUESTS_PER_S),
            ("max_pending_changes", MAX_PENDING_CHANGES),
            ("reobserve_seconds", DEFAULT_INTERVALS.resync_s),
            ("change_check_seconds", DEFAULT_INTERVALS.change_poll_s),
            ("retry_seconds", DEFAULT_INTERVALS.retry_s),
        )
    }
    for name, value in numbers.items():
        if not 0 < value < float("inf"):
            raise FlagError(name, f"must be a number greater than 0, got {value:g}")
    intervals = Intervals(
        resync_s=numbers["reobserve_seconds"],
        change_poll_s=numbers["change_check_seconds"],
        retry_s=numbers["retry_seconds"],
    )
    return enable_route53(
        Route53Config(
            binding=options.binding,
            allowed_accounts=frozenset(accounts.split(",")) if accounts else frozenset(),
            requests_per_s=numbers["requests_per_second"],
            max_pending_changes=int(numbers["max_pending_changes"]),
            intervals=intervals,
        )
    )


def _find_error(item: UnitRecordSet, domain: Fqdn) -> str:
    from controllers.providers.route53.records import Route53Records  # Slow to import, and only an import needs it.

    return Route53Records().convert(item, domain).error


ROUTE53: Final = ProviderRegistration(
    name="route53",
    title="Route 53",
    binding=ProviderBinding.for_provider(PROVIDER_NAME),
    provider_manifest=provider_manifest,
    configure=_configure,
    endpoint=ENDPOINT,
    kinds=KINDS,
    identity=IdentityKind(ROUTE53_IDENTITIES, IDENTITY_REASONS),
    egress_ports=(443,),
    zone_adoption_key="hostedZoneId",
    zone_id_path=("hostedZoneID",),
    record_adoption={"enabled": True},
    records=replace(RECORD_STYLE, find_error=_find_error),
    flags=(
        ProviderFlag(
            "allowed_accounts", "", "Comma-separated AWS account IDs that identities may use. Empty allows all."
        ),
        ProviderFlag(
            "requests_per_second",
            REQUESTS_PER_S,
            "Sustained Route 53 requests per second for each AWS account. Drift checks use up to a third.",
        ),
        ProviderFlag(
            "max_pending_changes",
            MAX_PENDING_CHANGES,
            "Number of PENDING changes at which a hosted zone defers further ones. 1 waits for each change.",
        ),
        ProviderFlag(
            "reobserve_seconds",
            DEFAULT_INTERVALS.resync_s,
            "Minimum seconds between drift checks of a hosted zone.",
        ),
        ProviderFlag(
            "change_check_seconds",
            DEFAULT_INTERVALS.change_poll_s,
            "Seconds between status polls of a pending Route 53 change.",
        ),
        ProviderFlag(
            "retry_seconds",
            DEFAULT_INTERVALS.retry_s,
            "Seconds before the first retry after a transient failure.",
        ),
    ),
    libraries=("botocore",),
)
