"""TLS and bearer token authentication for the embedded API.

The certificate authority (CA) persists in the data directory, so copies of the kubeconfig stay valid. The serving
certificate is issued at each start for the server's current names.
"""

import hmac
import ipaddress
import re
import socket
import ssl
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from aiohttp import web
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

from dns_api.standalone.status import ApiError, unauthorized
from dns_api.standalone.store.data_dir import restrict_to_owner, write_private
from dns_api.standalone.store.errors import DataDirUnusableError
from lib.base import system
from lib.base.address import is_loopback
from lib.base.files import read_key_text
from lib.base.http_server import origin_error
from lib.base.paths import exists, is_file
from lib.base.tls import load_key_pair_files, read_pem

# The process is its own client, so neither a long uptime nor a clock that is unset at boot may invalidate a
# certificate. Expiry would protect nothing: the token is stored beside the keys (RFC 5280 section 4.1.2.5).
_NOT_BEFORE = datetime(1970, 1, 1, tzinfo=UTC)
_NOT_AFTER = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
_CA_NAME = x509.Name.from_rfc4514_string("CN=dns-api")
_SERVER_NAME = x509.Name.from_rfc4514_string("CN=dns-api-apiserver")
_CA_USAGE = x509.KeyUsage(
    digital_signature=False,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    key_cert_sign=True,
    crl_sign=False,
    encipher_only=False,
    decipher_only=False,
)


@dataclass(frozen=True, slots=True)
class CertificateAuthority:
    """A CA certificate and its private key."""

    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey

    @property
    def pem(self) -> bytes:
        return self.certificate.public_bytes(serialization.Encoding.PEM)


def load_or_create_ca(directory: Path) -> CertificateAuthority:
    """Load the CA from a directory, or create it.

    Raises:
        DataDirUnusableError: The files are invalid or cannot be written.
        OSError: The files cannot be read.
    """
    certificate_path, key_path = directory / "ca.crt", directory / "ca.key"
    restrict_to_owner(certificate_path, key_path)
    if exists(certificate_path) and exists(key_path):
        return _load_authority(certificate_path, key_path)
    key = ec.generate_private_key(ec.SECP256R1())
    write_private(key_path, _encode_private_key(key))
    builder = _create_certificate_builder(_CA_NAME, key, _CA_NAME).add_extension(_CA_USAGE, critical=True)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    authority = CertificateAuthority(builder.sign(key, hashes.SHA256()), key)
    write_private(certificate_path, authority.pem)
    return authority


def server_names(host: str) -> frozenset[str]:
    """Return the lowercase DNS names and IP addresses at which clients reach a server that listens on `host`."""
    names = {host, "localhost", "127.0.0.1", "::1"}
    if not is_loopback(host):
        hostname = socket.gethostname()
        names |= {hostname, socket.getfqdn()}
        with suppress(OSError):  # The hostname need not resolve.
            names |= {str(found[4][0]).partition("%")[0] for found in socket.getaddrinfo(hostname, None)}
    return frozenset(name.lower() for name in names if name and name.isascii())


def create_server_context(authority: CertificateAuthority, directory: Path, names: Iterable[str]) -> ssl.SSLContext:
    """Return a TLS context with a new certificate for `names`, or with the previous one if it cannot be replaced."""
    key = ec.generate_private_key(ec.SECP256R1())
    issuer_id = authority.certificate.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    certificate = (
        _create_certificate_builder(_SERVER_NAME, key, authority.certificate.subject)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(issuer_id), critical=False)
        .add_extension(x509.SubjectAlternativeName(map(_general_name, sorted(names))), critical=False)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .sign(authority.key, hashes.SHA256())
    )
    path = directory / "server.pem"
    chain = certificate.public_bytes(serialization.Encoding.PEM) + authority.pem
    try:
        write_private(path, _encode_private_key(key) + chain)
    except DataDirUnusableError:
        # On a full or read-only disk, the API can still report the fault with the previous certificate.
        if not is_file(path) or not read_pem(path).endswith(authority.pem):
            raise
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    load_key_pair_files(context, path, path)
    return context


def _load_authority(certificate_path: Path, key_path: Path) -> CertificateAuthority:
    with suppress(ValueError, TypeError):  # TypeError means that the key is encrypted.
        key = serialization.load_pem_private_key(read_pem(key_path), password=None)
        certificate = x509.load_pem_x509_certificate(read_pem(certificate_path))
        # The serving certificate refers to this identifier, which Python's strict validation requires.
        has_key_id = any(isinstance(each.value, x509.SubjectKeyIdentifier) for each in certificate.extensions)
        if has_key_id and isinstance(key, ec.EllipticCurvePrivateKey) and key.public_key() == certificate.public_key():
            return CertificateAuthority(certificate, key)
    raise DataDirUnusableError(
        f"{certificate_path} and {key_path} are not a PEM certificate with a subject key identifier and its "
        "unencrypted elliptic curve key; delete both to generate a new CA"
    )


def _create_certificate_builder(
    subject: x509.Name, key: ec.EllipticCurvePrivateKey, issuer: x509.Name
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(_NOT_BEFORE)
        .not_valid_after(_NOT_AFTER)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )


def _general_name(name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name)


def _encode_private_key(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


TOKEN_BYTES = 32


@dataclass(frozen=True, slots=True)
class SecurityConfig:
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


def load_security_config(host: str, data_dir: Path) -> SecurityConfig:
    """Load the token and CA from `data_dir`, creating them if needed, and issue a certificate for `host`.

    Raises:
        DataDirUnusableError: A credential file is invalid or inaccessible.
    """
    names = server_names(host)
    try:
        authority = load_or_create_ca(data_dir)
        token = _load_token(data_dir / "token")
        context = create_server_context(authority, data_dir, names)
    except OSError as error:
        fix = "; chown it to the user that runs dns-api" if isinstance(error, PermissionError) else ""
        raise DataDirUnusableError(f"cannot read {error.filename or data_dir}: {error.strerror}{fix}") from error
    return SecurityConfig(token, authority.pem, context, names)


def _load_token(path: Path) -> str:
    restrict_to_owner(path)
    if not exists(path):
        write_private(path, system.token_urlsafe(TOKEN_BYTES).encode())
    token = read_key_text(path).strip()
    if not re.fullmatch(r"[ -~]+", token):
        raise DataDirUnusableError(f"{path} is empty or not printable ASCII; delete it to generate a new token")
    return token
