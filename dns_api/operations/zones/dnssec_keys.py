"""Operations on the keys of a signed zone. `status` is always the Zone's DNSSEC status."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from controllers.api.group import DNSSEC_LABEL, SECRETS
from controllers.providers.hosted.dnssec.bind import format_key_files
from controllers.providers.hosted.dnssec.keys import Role, load_private_key
from controllers.providers.hosted.dnssec.secret import NO_DS_ANNOTATION, RETIRE_ANNOTATION, KeySecret
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.output.errors import CommandError
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey


async def start_rollover(client: Client, zone: str, status: Mapping[str, Any], role: Role) -> Result:
    """Request a rollover. Raises CommandError during another one."""
    keys = [key for key in status["keys"] if key["role"] == role]
    is_rolling_over = any(key["state"] in ("Published", "Retired") for key in keys)
    if status["phase"] in ("Disabling", "Error") or is_rolling_over or not keys:
        raise CommandError(
            f"Zone {zone} cannot start a {role} rollover in phase {status['phase']}: {status['nextAction']}"
        )
    is_new = await mark_keys(client, status["secret"], RETIRE_ANNOTATION, keys)
    return done([Deed(Verb.REQUEST, f"a rollover of {role} {keys[-1]['tag']}")] if is_new else [], follows_later=True)


def awaits_ds_removal(status: Mapping[str, Any]) -> bool:
    return bool(status["phase"] == "Disabling" or "confirm-no-ds" in status["nextAction"])


async def confirm_no_ds(client: Client, key: ObjectKey, status: Mapping[str, Any]) -> Result:
    """Record that nothing refers to the zone's keys. Raises CommandError unless the manager waits for that."""
    if not awaits_ds_removal(status):
        raise CommandError(
            f"Zone {key} is in phase {status['phase']}",
            "stop signing first",
            cli_fix=f"run `dns-api dnssec disable {key}` first",
        )
    is_new = await mark_keys(client, status["secret"], NO_DS_ANNOTATION, status["keys"])
    deeds = [Deed(Verb.CONFIRM, f"that no DS record refers to the keys of Zone {key}")] if is_new else []
    note = "the zone becomes unsigned after cached keys expire, unless the parent returns a DS record"
    return done(deeds, follows_later=True, notes=[note])


async def mark_keys(client: Client, secret: str, annotation: str, keys: list[dict[str, Any]]) -> bool:
    """List keys in an annotation of their Secret. Return False if they were listed already."""
    namespace, _, name = secret.partition("/")
    ids = {f"{key['role']}-{key['tag']}" for key in keys}
    try:
        metadata = (await client.get(SECRETS, namespace=namespace, name=name))["metadata"]
    except NotFound:
        metadata = {"namespace": namespace, "name": name, "labels": {DNSSEC_LABEL: "keys"}}
        await client.create(SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
    roles = tuple(key["role"] for key in keys)
    ids.update(
        each for each in metadata.get("annotations", {}).get(annotation, "").split() if not each.startswith(roles)
    )
    text = " ".join(sorted(ids))
    await client.patch_merge(SECRETS, {"metadata": {"annotations": {annotation: text}}}, namespace=namespace, name=name)
    return bool(text != metadata.get("annotations", {}).get(annotation))


@dataclass(frozen=True, slots=True)
class ExportedKeys:
    """The content of K*.key and K*.private files by name."""

    files: Mapping[str, str]
    warning: str = ""


async def export_keys(client: Client, domain: str, key: ObjectKey) -> ExportedKeys:
    """Read the Secret `key`. Raises CommandError unless every key in it is usable."""
    try:
        return _format_keys(domain, KeySecret.parse(await client.get(SECRETS, **key._asdict())))
    except NotFound:
        raise CommandError(
            f"{domain} has no keys: Secret {key} does not exist; check --namespace and --key-namespace"
        ) from None


def _format_keys(domain: str, secret: KeySecret) -> ExportedKeys:
    ring = secret.ring
    if ring is None or not ring.keys:
        raise CommandError(f"Secret {secret.meta.key} has no valid keys; restore it from a backup")
    files: dict[str, str] = {}
    # A combined signing key has both roles but one pair of files, which must describe it as the KSK.
    for key in (*ring.select(Role.ZSK), *ring.select(Role.KSK)):
        private = load_private_key(key, secret.data.get(key.entry, b""))
        if private is None:
            raise CommandError(
                f"Secret {secret.meta.key} has no usable private key for {key.id}; restore it from a backup"
            )
        files |= format_key_files(domain, key, private, int(system.time()))
    if any(key.is_in_transition for key in ring.keys):
        return ExportedKeys(files, "keys are being introduced or removed; export them again in the phase Secure")
    return ExportedKeys(files)
