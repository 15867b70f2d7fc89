"""The hosted zones of the user's AWS account, for a migration from external-dns."""

import asyncio
import re
from collections.abc import AsyncIterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Any, Final

from controllers.providers.route53.backend import describe_provider, to_remote
from controllers.providers.route53.client import HostedZone, Route53Api
from controllers.providers.route53.config import REQUESTS_PER_S, Intervals
from controllers.providers.route53.errors import PermissionDeniedError
from controllers.providers.route53.identity.resource import IdentitySpec
from controllers.providers.route53.ownership_backend import Route53Backend, explain_sign_in, user_credentials
from controllers.providers.route53.session import SessionCache
from controllers.providers.shared.account import Account, AccountZone, ExternalDnsFlags, ListedZone, SettingError
from controllers.providers.shared.lifecycle.model import Listing
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.base.timestamp import utc_now
from lib.zonemodel.name import Fqdn

_PREPARATION: Final = (
    "give the manager's ServiceAccount the IAM role of external-dns, and add it to the role's trust policy"
)


@asynccontextmanager
async def open_account(flags: ExternalDnsFlags, namespace: str) -> AsyncIterator[Account]:
    """List the hosted zones with the default AWS credentials. Raises Route53Error or SettingError."""
    chain, sessions = user_credentials(), SessionCache(None, utc_now)
    limiters = KeyedRateLimiter(RateLimitPolicy(REQUESTS_PER_S))
    with explain_sign_in():
        account_id = await asyncio.to_thread(sessions.get_caller_account, chain)
    identity = _build_identity(flags, account_id, chain.spec.region)
    if identity["accountID"] != account_id:
        # The role can write, so the trial assumes it only to reach another account.
        chain = replace(chain, spec=IdentitySpec.model_validate(identity))
    zone_type, tags = flags.get("aws-zone-type"), flags.get_all("aws-zone-tags")
    with ThreadPoolExecutor(1, thread_name_prefix="route53") as executor:
        client = Route53Api(chain, sessions, limiters.for_key(account_id), executor)
        zones = []
        with explain_sign_in():
            listed = await client.list_zones()
        for zone in listed:
            has_type = zone_type in ("", "private" if zone.private else "public")
            if has_type and await _has_tags(client, zone, tags):
                read = partial(_read, client, zone)
                zones.append(AccountZone(Fqdn(zone.name), zone.id, read, is_private=zone.private))
        provider = describe_provider(lambda _: None, sessions, limiters, executor, Intervals())
        yield Account(provider, zones, _PREPARATION, identity)


def _build_identity(flags: ExternalDnsFlags, account_id: str, region: str) -> dict[str, Any]:
    identity: dict[str, Any] = {"accountID": account_id, "region": region, "credentials": {"runtime": {}}}
    role_arn = flags.get("aws-assume-role")
    if not role_arn:
        return identity
    if (found := re.fullmatch(r"arn:[\w-]+:iam::(\d{12}):role/\S+", role_arn)) is None:
        raise SettingError("--aws-assume-role must be the ARN of an IAM role")
    role = {"roleARN": role_arn}
    if external_id := flags.get("aws-assume-role-external-id"):
        role["externalID"] = external_id
    return identity | {"accountID": found[1], "assumeRoleChain": [role]}


async def _has_tags(client: Route53Api, zone: HostedZone, filters: Sequence[str]) -> bool:
    """Return whether a zone matches each filter, which is `KEY=VALUE`, or `KEY` or `KEY=` for any value."""
    tags = await _read_tags(client, zone) if filters else {}
    wanted = {key.strip(): value.strip() for key, _, value in (each.partition("=") for each in filters)}
    return all(key in tags and value in ("", tags[key]) for key, value in wanted.items())


async def _read_tags(client: Route53Api, zone: HostedZone) -> dict[str, str]:
    try:
        return await client.list_tags_in_bulk(zone.id)  # as external-dns does
    except PermissionDeniedError:
        return await client.list_tags(zone.id)


async def _read(client: Route53Api, zone: HostedZone) -> ListedZone:
    observed = await client.list_records(zone.id)
    listing = Listing([record for records in observed.values() for record in records])
    return ListedZone(to_remote(zone), listing, Route53Backend(client, zone.id, Fqdn(zone.name)))
