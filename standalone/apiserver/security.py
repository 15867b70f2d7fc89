"""Access control for the embedded API: TLS and a bearer token on every address, and no requests from web pages."""

from __future__ import annotations

import hmac
import re
import secrets
import ssl
from dataclasses import dataclass, field
from pathlib import Path

from aiohttp import web

from kube.origin import origin_error
from standalone.apiserver.certificate import open_authority, server_context, server_names
from standalone.apiserver.status import ApiError, unauthorized
from standalone.store.failure import DataDirUnusableError
from standalone.store.permissions import restrict_to_owner, write_private

TOKEN_BYTES = 32


@dataclass(frozen=True, slots=True)
class Security:
    """The credentials of one API server. `names` are the DNS names and IP addresses in its certificate."""

    token: str = field(repr=False)
    ca_pem: bytes
    tls: ssl.SSLContext
    names: frozenset[str]

    def authenticate(self, request: web.BaseRequest) -> None:
        """Check the headers of a request.

        Raises:
            ApiError: 403 for a request from a web page, even with the token; 401 for a missing or wrong token.
        """
        if message := origin_error(request, self.names):
            raise ApiError(403, "Forbidden", message)
        given = request.headers.get("Authorization", "").encode(errors="surrogateescape")
        if not hmac.compare_digest(given, f"Bearer {self.token}".encode()):
            raise unauthorized()


def security_for(host: str, data_dir: Path) -> Security:
    """Load the token and CA from `data_dir`, creating them if needed, and issue a certificate for `host`.

    Raises:
        DataDirUnusableError: A credential file is invalid or inaccessible.
    """
    try:
        authority = open_authority(data_dir)
        token = _load_token(data_dir / "token")
    except OSError as error:
        raise DataDirUnusableError(
            f"cannot read {error.filename}: {error.strerror}; chown it to the user that runs dns-api"
        ) from error
    names = server_names(host)
    return Security(token, authority.pem, server_context(authority, data_dir, names), names)


def _load_token(path: Path) -> str:
    restrict_to_owner(path)
    if not path.exists():
        write_private(path, secrets.token_urlsafe(TOKEN_BYTES).encode())
    token = path.read_bytes().strip()
    if not re.fullmatch(rb"[ -~]+", token):
        raise DataDirUnusableError(f"{path} is empty or not printable ASCII; delete it to generate a new token")
    return token.decode()
