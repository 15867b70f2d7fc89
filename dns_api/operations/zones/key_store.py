"""Reading and storing DNSSEC keys."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import dns.exception
import dns.zonefile

from controllers.api.delegation import read_dnskeys
from controllers.api.group import SECRETS, ZONES
from controllers.api.zone import parse_zone
from controllers.providers.hosted.dnssec.bind import SUPPORTED_ALGORITHMS, bind_to_pem
from controllers.providers.hosted.dnssec.keys import Key, KeyRing, KeyState, Role, load_private_key
from controllers.providers.hosted.dnssec.rollover import add_keys
from controllers.providers.hosted.dnssec.secret import (
    STANDBY_ENTRY,
    STATE_ENTRY,
    KeySecret,
    build_secret,
    merge_keys,
    secret_name,
)
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import dnssec_status
from lib.base import system
from lib.base.files import read_key_text
from lib.base.paths import is_dir
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, NotFound
from lib.kube.objects import ObjectKey

_ROLES: Final = {257: (Role.KSK, KeyState.PUBLISHED), 256: (Role.ZSK, KeyState.ACTIVE)}
"""By the flags of a DNSKEY record."""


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
        (rrset,) = dns.zonefile.read_rrsets(read_key_text(Path(f"{stem}.key")), rdclass=None, default_ttl=0)
        (record,) = rrset
        if record.flags not in _ROLES:
            raise CommandError(f"{stem}.key has flags {record.flags}; import only the keys with flags 256 or 257")
        role, state = _ROLES[record.flags]
        key = Key(role, record.to_text(chunksize=0), state, int(system.time()))
    except ValueError, KeyError, AttributeError, dns.exception.DNSException:
        raise CommandError(f"{stem}.key does not have exactly one DNSKEY record; name a K*.key file of BIND") from None
    if key.algorithm not in SUPPORTED_ALGORITHMS:
        raise CommandError(f"{stem} uses algorithm {key.algorithm}; roll the zone over to 8, 10 or 13 to 16 first")
    try:
        pem = bind_to_pem(key.algorithm, read_key_text(Path(f"{stem}.private")))
    except ValueError, KeyError, AttributeError, dns.exception.DNSException:  # The error may quote the private key.
        raise CommandError(f"{stem}.private is not a private key in BIND's format; copy the file again") from None
    if load_private_key(key, pem) is None:
        raise CommandError(f"{stem}.private does not belong to {stem}.key; copy both files again")
    return rrset.name.to_text(omit_final_dot=True).lower(), key, pem


async def generate_first_keys(client: Client, zone: StoredZone) -> KeyRing:
    """Generate and store the keys that a Zone is waiting for. Raises CommandError if it is not waiting for any."""
    status = dnssec_status(zone.manifest)
    if status["keys"] or "/" not in status["secret"]:
        raise CommandError(f"Zone {zone.key} is not waiting for its first keys; see `dns-api dnssec status {zone.key}`")
    secret = ObjectKey(*status["secret"].split("/"))
    ring, pems = add_keys(KeyRing(()), (), int(system.time()))
    await store_first_keys(client, secret, ring, pems)
    return ring


def _find_stems(path: Path) -> list[str]:
    """Return the key pair that a file belongs to, or those in a directory, without their suffixes."""
    files = sorted(path.glob("K*.key")) if is_dir(path) else [path]
    if not files:
        raise CommandError(f"the directory {path} has no readable K*.key file; name BIND's key files")
    return [re.sub(r"\.(key|private|state|ds)$", "", str(file)) for file in files]


async def import_keys(
    client: Client, files: Sequence[Path], zone_namespace: str, key_namespace: str, server_group: str
) -> Result:
    """Store the keys of one zone from BIND's key files. Raises CommandError."""
    stems = dict.fromkeys(stem for path in files for stem in _find_stems(path))
    domains, keys, pems = zip(*map(read_bind_key, stems), strict=True)
    entries = {key.entry: pem for key, pem in zip(keys, pems, strict=True)}
    if len(set(domains)) > 1:
        raise CommandError(f"the keys are for {format_list(sorted(set(domains)), 3)}; name the files of one domain")
    if len({key.algorithm for key in keys}) > 1:
        raise CommandError("the keys must have one algorithm; finish the algorithm rollover first")
    if len(entries) < len(keys):
        raise CommandError("the keys must have distinct tags; name each key only once")
    ring = KeyRing(keys)
    if not (ksks := ring.select(Role.KSK)):
        raise CommandError("no key has flags 257; add the KSK that the parent's DS record refers to")
    if not ring.select(Role.ZSK):
        warn("no ZSK was given, so the KSK is imported as a combined signing key")
        ring = KeyRing((*keys, *(replace(key, role=Role.ZSK, state=KeyState.ACTIVE) for key in ksks)))
    secret = ObjectKey(key_namespace, secret_name(zone_namespace, domains[0], server_group))
    manifest = build_secret(secret, ring, entries)
    subject = f"{', '.join(key.id for key in ring.keys)} for {domains[0]} in namespace {zone_namespace}"
    try:
        await client.create(SECRETS, manifest)
    except AlreadyExists:
        is_for_move = await _has_moving_zone_with(client, zone_namespace, ring)
        if not await _add_to_secret(client, secret, domains[0], manifest["data"], is_for_move=is_for_move):
            return done([])
    return done([Deed(Verb.IMPORT, subject)])


async def _add_to_secret(
    client: Client, secret: ObjectKey, domain: str, imported: Mapping[str, str], *, is_for_move: bool
) -> bool:
    """Return False if the Secret has these keys already."""
    live = await client.get(SECRETS, namespace=secret.namespace, name=secret.name)
    data = merge_keys(live.get("data", {}), imported)
    is_standby = STANDBY_ENTRY in data
    if is_for_move:
        # The Secret may have the keys of an earlier stay. The manager replaces them when the zone arrives.
        data[STANDBY_ENTRY] = imported[STATE_ENTRY]
        is_standby = False
    elif not is_standby and data[STATE_ENTRY] != imported[STATE_ENTRY]:
        raise CommandError(
            f"{domain} already has keys in Secret {secret}; if no DS record refers to them, "
            "delete the Zone and the Secret, and import again"
        ) from None
    await client.update(SECRETS, live | {"data": data})
    if is_standby:
        warn("the zone keeps its current keys unless the parent refers only to these")
    return bool(data != live.get("data"))


async def _has_moving_zone_with(client: Client, namespace: str, ring: KeyRing) -> bool:
    """Return whether a Zone that moves, or has moved, is signed with exactly these keys."""
    for zone in map(parse_zone, (await client.list(ZONES, namespace=namespace)).items):
        provider = zone.status.provider
        if zone.spec.moves and provider is not None and read_dnskeys(provider.data) == ring.dnskeys:
            return True
    return False
