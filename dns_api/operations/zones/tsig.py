"""The TSIG key that a user enters for a zone's primary server, and the Secret that is generated for it."""

from base64 import b64encode
from contextlib import suppress
from dataclasses import dataclass, field

from controllers.api.group import SECRETS
from dns_api.operations.change.builder import DEDICATED_ANNOTATION
from dns_api.operations.output.errors import CommandError
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.name import wire_labels


@dataclass(frozen=True, slots=True)
class PrimaryKey:
    """A TSIG key. `name` has no trailing dot, and `algorithm` is a name such as hmac-sha256."""

    name: str
    algorithm: str
    secret: bytes = field(repr=False)


def parse_primary_key(text: str, name: str | None = None) -> PrimaryKey:
    """Parse a key in the syntax of `--tsig-keys`. `name` selects one of several. Raises CommandError."""
    from server.protocol.keyring import KeyFileError, parse_keys  # Slow to import.

    try:
        parsed = list(parse_keys(text, "TSIG key"))
    except KeyFileError as error:
        raise CommandError(str(error)) from error
    keys = [
        PrimaryKey(b".".join(wire_labels(each.name)).decode(), f"hmac-{each.algorithm.hash_name}", each.secret)
        for each in parsed
    ]
    if name is not None:
        keys = [each for each in keys if each.name == name.lower().removesuffix(".")]
    if len(keys) != 1:
        raise CommandError(f"found {len(keys)} TSIG keys; give only the one that the primary expects")
    return keys[0]


def secret_key_of(user: ObjectKey) -> ObjectKey:
    """Return the key of the Secret that is generated for a secondary Zone or an identity."""
    return ObjectKey(user.namespace, f"{user.name}-tsig")


def build_generated(ref: ResourceRef, key: ObjectKey, domain: str, **content: object) -> Manifest:
    """Return an object that is marked as generated for the zone `domain`."""
    metadata = {**key._asdict(), "annotations": {DEDICATED_ANNOTATION: domain}}
    return {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, **content}


def build_secret(user: ObjectKey, domain: str, key: PrimaryKey) -> Manifest:
    entries = {"name": key.name.encode(), "algorithm": key.algorithm.encode(), "secret": b64encode(key.secret)}
    data = {name: b64encode(value).decode() for name, value in entries.items()}
    return build_generated(SECRETS, secret_key_of(user), domain, data=data)


async def store_generated(client: Client, ref: ResourceRef, manifest: Manifest, *, dry_run: bool) -> Manifest:
    """Create or replace the result of `build_generated`. Raises CommandError if someone else has made that object."""
    key = ObjectKey.parse(manifest)
    with suppress(AlreadyExists):
        return await client.create(ref, manifest, dry_run=dry_run)
    existing = await client.get(ref, **key._asdict())
    if _generated_for(existing) != _generated_for(manifest):
        raise CommandError(f"{ref.kind} {key} exists and was not created for this zone; rename or delete it")
    patch = manifest | {"metadata": {"uid": existing["metadata"]["uid"]}}
    return await client.patch_merge(ref, patch, **key._asdict(), dry_run=dry_run)


async def delete_generated(client: Client, ref: ResourceRef, key: ObjectKey, domain: str) -> None:
    """Delete an object if it was generated for the zone `domain`."""
    with suppress(NotFound, Forbidden):
        found = await client.get(ref, **key._asdict())
        if _generated_for(found) == domain:
            await client.delete(ref, **key._asdict(), uid=found["metadata"]["uid"])


def _generated_for(obj: Manifest) -> str:
    return str(obj["metadata"].get("annotations", {}).get(DEDICATED_ANNOTATION, ""))
