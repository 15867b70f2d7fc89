"""Revoking update keys and tokens, one at a time or together with their zone."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import override

from controllers.api.group import SECRETS
from controllers.api.update_key import UPDATE_KEYS, UpdateKey, parse_update_key
from dns_api.operations.change.checks.records import describe_override
from dns_api.operations.change.proposal import Effect, Step, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.output.notices import warn
from dns_api.operations.read.credentials import Credential, list_parts
from dns_api.operations.read.objects import parse_each, parse_required
from dns_api.operations.read.store import find_owner
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import ObjectKey, ObjectMeta


async def delete_key(client: Client, name: ObjectKey) -> list[ObjectKey]:
    """Delete a key, its parts and its Secret if it owns it. Return the deleted keys. Raises CommandError or KubeError."""
    stored = await client.get(UPDATE_KEYS, **name._asdict())
    key = parse_required(parse_update_key, stored)
    keys = [*await list_parts(client, key), key]
    for each in keys:
        await client.delete(UPDATE_KEYS, namespace=name.namespace, name=each.meta.name, uid=each.meta.uid)
    if owner := find_owner(stored):
        warn(describe_override(f"the update key {name}", owner))
    if not await _delete_own_secret(client, key):
        await _warn_about_shared_secret(client, key)
    return [each.key for each in keys]


async def may_delete_key(client: Client, name: ObjectKey) -> bool:
    """Try the deletion in a dry run. An access review does not tell that a key covers zones beyond the user's role."""
    try:
        await client.delete(UPDATE_KEYS, **name._asdict(), dry_run=True)
    except Forbidden, NotFound:
        return False
    return True


async def _delete_own_secret(client: Client, key: UpdateKey) -> bool:
    """Return whether the Secret is gone. Garbage collection would be too late for an immediate `key create`."""
    namespace = key.meta.namespace
    try:
        secret = ObjectMeta.parse(await client.get(SECRETS, namespace=namespace, name=key.spec.secret_ref.name))
        if key.meta.uid not in secret.owner_uids:
            return False
        await client.delete(SECRETS, namespace=namespace, name=secret.name, uid=secret.uid)
    except NotFound:
        pass
    except Forbidden:
        return False
    return True


async def _warn_about_shared_secret(client: Client, key: UpdateKey) -> None:
    """A client that knows the secret can still sign under the name of any other key that has it."""
    listed = parse_each(parse_update_key, (await client.list(UPDATE_KEYS, namespace=key.meta.namespace)).items)
    if others := [each.meta.name for each in listed if each.spec.secret_ref == key.spec.secret_ref]:
        warn(f"the secret of {key.meta.name} is still valid for {', '.join(others)}")


@dataclass(frozen=True, slots=True)
class Revocation(Step):
    """Revoke the credentials of a zone."""

    credentials: Sequence[Credential]

    @property
    @override
    def is_empty(self) -> bool:
        return not self.credentials

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.REVOKE, str(each)) for each in self.credentials]

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        for key in filter(None, (each.key for each in self.credentials)):
            await client.delete(UPDATE_KEYS, **key._asdict(), dry_run=True)
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        from dns_api.standalone.tokens import secret_key  # Slow to import.

        for each in self.credentials:
            with suppress(NotFound):
                if each.key:
                    await delete_key(context.client, each.key)
                else:
                    await context.client.delete(SECRETS, **secret_key(each.name)._asdict())
