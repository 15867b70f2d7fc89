"""API tokens from Secrets, and the clients of verified accounts."""

from dataclasses import dataclass
from itertools import count
from typing import override

from controllers.api.group import SECRETS
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.identity.resource import IdentityReason, SecretKeyRef
from controllers.providers.shared.secret_identity import describe_forbidden, read_secret_text
from controllers.runtime.controller import Channel
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.informer import ObjectVersion
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class ApiToken:
    """A token and the version of its Secret. The repr hides the token."""

    text: str
    version: str

    @override
    def __repr__(self) -> str:
        return "Token(…)"


@dataclass(frozen=True, slots=True)
class MissingToken:
    """The reason that a token could not be read."""

    reason: IdentityReason
    message: str


async def read_token(client: Client, namespace: str, ref: SecretKeyRef) -> ApiToken | MissingToken:
    """Read a token from its Secret. Raises KubeError for failures other than NotFound and Forbidden."""
    key = ObjectKey(namespace, ref.name)
    try:
        secret = await client.get(SECRETS, name=ref.name, namespace=namespace)
    except NotFound:
        return MissingToken(IdentityReason.SECRET_NOT_FOUND, f"Secret {key} does not exist.")
    except Forbidden:
        return MissingToken(IdentityReason.ACCESS_TOKEN_UNAVAILABLE, describe_forbidden(key))
    text = read_secret_text(secret, ref.key)
    if text is None:
        return MissingToken(IdentityReason.ACCESS_TOKEN_UNAVAILABLE, f"Secret {key} has no key {ref.key}.")
    if not text or not text.isprintable() or " " in text:
        message = f"Key {ref.key} in Secret {key} must contain a token: printable ASCII without spaces."
        return MissingToken(IdentityReason.ACCESS_TOKEN_UNAVAILABLE, message)
    return ApiToken(text, "/".join(ObjectVersion.parse(secret)))


@dataclass(frozen=True, slots=True)
class Account:
    """An account and its client. `token_generation` changes whenever the token does."""

    id: str
    client: CloudflareClient
    token_generation: int


class AccountRegistry:
    """The Cloudflare accounts that have a verified token, by identity key."""

    def __init__(self) -> None:
        self._accounts: dict[ObjectKey, Account] = {}
        self._retired: list[CloudflareClient] = []
        self._generations = count(1)
        self.changed: Channel[ObjectKey] = Channel()
        """Publishes an identity's key when its account is added, replaced or removed."""
        self.token_rejected: Channel[ObjectKey] = Channel()
        """Publishes an identity's key when Cloudflare rejects a token that was verified earlier."""

    def get(self, identity: ObjectKey) -> Account | None:
        """Return the identity's account, or None if its token is not verified."""
        return self._accounts.get(identity)

    def put(self, identity: ObjectKey, account_id: str, client: CloudflareClient) -> None:
        self._retire(identity)
        self._accounts[identity] = Account(account_id, client, next(self._generations))
        self.changed.publish(identity)

    def remove(self, identity: ObjectKey) -> None:
        if self._retire(identity):
            self.changed.publish(identity)

    def retire(self, client: CloudflareClient) -> None:
        """Keep a client until `close`, because it may still have requests in flight."""
        self._retired.append(client)

    async def close(self) -> None:
        clients = [*self._retired, *(each.client for each in self._accounts.values())]
        self._accounts.clear()
        self._retired.clear()
        for client in clients:
            await client.close()

    def _retire(self, identity: ObjectKey) -> bool:
        account = self._accounts.pop(identity, None)
        if account is not None:
            self._retired.append(account.client)
        return account is not None
