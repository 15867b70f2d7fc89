"""The credential of a name server on another machine.

`dns-api name-server add` issues it as a *join code*. The embedded API server keeps only a digest of its token.
"""

import hashlib
import ssl
from base64 import b64encode, urlsafe_b64decode, urlsafe_b64encode
from dataclasses import replace
from typing import Final

from pydantic import Field

from lib.base import system
from lib.base.model import Model, encode_canonical
from lib.base.tls import client_context
from lib.kube.transport import ClientConfig, config_with_token
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP

SECRET_TYPE: Final = "dns.appthrust.io/name-server"
DIGEST_ENTRY: Final = "tokenDigest"
JOIN_VARIABLE: Final = "DNS_API_JOIN"
_TOKEN_PREFIX: Final = "name-server:"
_TOKEN_BYTES: Final = 32


class JoinCode(Model):
    """Everything that a name server needs to reach the API server. `ca` is PEM, or empty for the system's roots."""

    name: str
    url: str
    ca: str
    token: str = Field(repr=False)
    tls_server_name: str | None = None
    group: str = DEFAULT_SERVER_GROUP
    namespace: str | None = None
    address: str | None = None
    """The address to register with `dns-api up`."""

    def encode(self) -> str:
        """Return the code as one word that needs no quoting in a shell or a systemd unit."""
        return urlsafe_b64encode(encode_canonical(self.dump())).decode().rstrip("=")

    @classmethod
    def decode(cls, text: str) -> JoinCode:
        """Parse a code. Raises ValueError, which does not quote it."""
        try:
            code = cls.model_validate_json(urlsafe_b64decode(f"{text.strip()}=="))
            code.client_config()
        except ValueError, ssl.SSLError:
            raise ValueError("is incomplete; copy all of it, or get a new one with `dns-api name-server add`") from None
        return code

    def client_config(self) -> ClientConfig:
        config = config_with_token(self.url, self.token, client_context(cadata=self.ca or None))
        return replace(config, tls_server_name=self.tls_server_name)


def generate_token(server: str) -> str:
    return f"{_TOKEN_PREFIX}{server}:{system.token_urlsafe(_TOKEN_BYTES)}"


def server_of_token(token: str) -> str | None:
    """Return the server that a token claims to belong to, or None if it is another kind of token."""
    return token.removeprefix(_TOKEN_PREFIX).partition(":")[0] if token.startswith(_TOKEN_PREFIX) else None


def digest_entry(token: str) -> str:
    """Return the value of DIGEST_ENTRY in the Secret's `data`. The token is random, so a fast hash is enough."""
    return b64encode(hashlib.sha256(token.encode(errors="surrogateescape")).digest()).decode()
