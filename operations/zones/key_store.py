"""Reading and storing DNSSEC keys."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import dns.exception
import dns.zonefile

from controllers.api.group import SECRETS
from controllers.providers.hosted.dnssec.bind import SUPPORTED_ALGORITHMS, bind_to_pem
from controllers.providers.hosted.dnssec.keys import Key, KeyRing, KeyState, Role, load_private_key
from controllers.providers.hosted.dnssec.secret import KeySecret, build_secret
from kube import system
from kube.client import Client
from kube.errors import NotFound
from kube.objects import ObjectKey
from operations.output.errors import CommandError


async def store_first_keys(client: Client, secret: ObjectKey, ring: KeyRing, pems: Mapping[str, bytes]) -> None:
    """Create a zone's Secret, or fill one whose keys have all been removed. Raises CommandError if it may have any."""
    try:
        live = KeySecret.parse(await client.get(SECRETS, **secret._asdict()))
    except NotFound:
        await client.create(SECRETS, build_secret(secret, ring, pems))
        return
    if live.ring is None or live.ring.keys:
        raise CommandError(f"Secret {secret} already has keys; see `dns-api dnssec status`")
    await client.update(SECRETS, build_secret(secret, ring, pems, live.meta))


def read_bind_key(stem: str) -> tuple[str, Key, bytes]:
    """Return the domain, public key and PEM private key of `<stem>.key` and `<stem>.private`. Raises CommandError."""
    try:
        (rrset,) = dns.zonefile.read_rrsets(
            Path(f"{stem}.key").read_text(encoding="utf-8"), rdclass=None, default_ttl=0
        )
        (record,) = rrset
        role, state = {257: (Role.KSK, KeyState.PUBLISHED), 256: (Role.ZSK, KeyState.ACTIVE)}[record.flags]
        key = Key(role, record.to_text(chunksize=0), state, int(system.time()))
        if key.algorithm not in SUPPORTED_ALGORITHMS:
            raise CommandError(f"{stem} uses algorithm {key.algorithm}; roll the zone over to 8, 10 or 13 to 16 first")
        pem = bind_to_pem(key.algorithm, Path(f"{stem}.private").read_text(encoding="utf-8"))
    except (ValueError, KeyError, AttributeError, dns.exception.DNSException):  # The error may quote the private key.
        raise CommandError(f"{stem} is not a BIND-format key pair with flags 256 or 257; check both files") from None
    if load_private_key(key, pem) is None:
        raise CommandError(f"{stem}.private does not belong to {stem}.key; copy both files again")
    return rrset.name.to_text(omit_final_dot=True).lower(), key, pem
