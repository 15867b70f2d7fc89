"""The zones that external-dns updates on a primary server, for a migration."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import dns.exception
import dns.tsig

from controllers.probe.address import parse_server
from controllers.probe.client import QUERIES_PER_S, NetworkDnsClient
from controllers.providers.rfc2136.backend import PrimaryBackend, describe_provider
from controllers.providers.rfc2136.client import Primary
from controllers.providers.rfc2136.config import NAME
from controllers.providers.rfc2136.contract import Parameters
from controllers.providers.rfc2136.identity.resource import ALGORITHMS
from controllers.providers.shared.account import Account, ExternalDnsFlags, SettingError, named_zone
from controllers.providers.shared.lifecycle.protocol import Intervals
from lib.base.address import join_host_port
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.kube.objects import ObjectKey


@asynccontextmanager
async def open_account(flags: ExternalDnsFlags, namespace: str) -> AsyncIterator[Account]:
    """Describe the zones of `--rfc2136-zone`, which are read by zone transfer. Raises SettingError."""
    host, port = flags.require("rfc2136-host")[0], flags.get("rfc2136-port", "53")
    server = join_host_port(host, port)
    # Instances with different servers or keys share the Secret.
    secret_key = re.sub(r"[^\w-]+", "-", f"{flags.get('rfc2136-tsig-keyname')}.{host}")
    try:
        key, credentials = _read_key(flags, secret_key)
        primary = Primary(ObjectKey(namespace, NAME), parse_server(server), key)
    except (ValueError, dns.exception.DNSException) as error:
        raise SettingError(f"--rfc2136-host or the TSIG key is invalid: {error}") from error
    network = NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(QUERIES_PER_S)), NAME)
    connect = partial(PrimaryBackend, primary, Parameters(), network=network)
    zones = [named_zone(each, connect) for each in flags.require("rfc2136-zone")]
    preparation = f"create the Secret {namespace}/{NAME} with the TSIG secret in the key `{secret_key}`"
    if key is None:
        preparation = f"let the manager's address transfer and update the zones at {server}"
    yield Account(describe_provider(None, network, Intervals()), zones, preparation, {"server": server, **credentials})


def _read_key(flags: ExternalDnsFlags, secret_key: str) -> tuple[dns.tsig.Key | None, dict[str, Any]]:
    """Return the TSIG key, and the fields that describe it in an identity."""
    if flags.is_on("rfc2136-insecure"):
        return None, {"unsigned": True}
    name, secret, algorithm = (
        flags.require(f"rfc2136-tsig-{each}")[-1] for each in ("keyname", "secret", "secret-alg")
    )
    if algorithm not in ALGORITHMS:
        raise ValueError(f"the algorithm must be one of {', '.join(ALGORITHMS)}")
    tsig = {"keyName": name, "algorithm": algorithm, "secretRef": {"name": NAME, "key": secret_key}}
    return dns.tsig.Key(name, secret, algorithm), {"tsig": tsig}
