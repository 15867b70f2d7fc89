"""The embedded API's certificate authority (CA) and serving certificate.

The CA persists in the data directory, so copies of the kubeconfig stay valid. The serving certificate is issued at
each start for the server's current names.
"""

from __future__ import annotations

import ipaddress
import socket
import ssl
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

from kube.origin import is_loopback
from standalone.store.failure import DataDirUnusableError
from standalone.store.permissions import restrict_to_owner, write_private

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
class Authority:
    """A CA certificate and its private key."""

    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey

    @property
    def pem(self) -> bytes:
        return self.certificate.public_bytes(serialization.Encoding.PEM)


def open_authority(directory: Path) -> Authority:
    """Load the CA from a directory, or create it.

    Raises:
        DataDirUnusableError: The files are invalid or cannot be written.
        OSError: The files cannot be read.
    """
    certificate_path, key_path = directory / "ca.crt", directory / "ca.key"
    restrict_to_owner(certificate_path, key_path)
    if certificate_path.exists() and key_path.exists():
        authority = _load_authority(certificate_path, key_path)
        if any(isinstance(each.value, x509.SubjectKeyIdentifier) for each in authority.certificate.extensions):
            return authority
        # Earlier versions omitted extensions that Python 3.13 requires. Keeping the key keeps old kubeconfigs valid.
        key = authority.key
    else:
        key = ec.generate_private_key(ec.SECP256R1())
        write_private(key_path, _key_pem(key))
    builder = _builder(_CA_NAME, key, _CA_NAME).add_extension(_CA_USAGE, critical=True)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    authority = Authority(builder.sign(key, hashes.SHA256()), key)
    write_private(certificate_path, authority.pem)
    return authority


def server_names(host: str) -> frozenset[str]:
    """Return the lowercase DNS names and IP addresses at which clients reach a server that listens on `host`."""
    names = {host, "localhost", "127.0.0.1", "::1"}
    if not is_loopback(host):
        machine = socket.gethostname()
        names |= {machine, socket.getfqdn()}
        with suppress(OSError):  # The hostname need not resolve.
            names |= {str(found[4][0]).partition("%")[0] for found in socket.getaddrinfo(machine, None)}
    return frozenset(name.lower() for name in names if name and name.isascii())


def server_context(authority: Authority, directory: Path, names: Iterable[str]) -> ssl.SSLContext:
    """Return a TLS context with a new certificate for `names`."""
    key = ec.generate_private_key(ec.SECP256R1())
    issuer_id = authority.certificate.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    certificate = (
        _builder(_SERVER_NAME, key, authority.certificate.subject)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(issuer_id), critical=False)
        .add_extension(x509.SubjectAlternativeName(map(_general_name, sorted(names))), critical=False)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .sign(authority.key, hashes.SHA256())
    )
    path = directory / "server.pem"
    write_private(path, _key_pem(key) + certificate.public_bytes(serialization.Encoding.PEM) + authority.pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(path)
    return context


def _load_authority(certificate_path: Path, key_path: Path) -> Authority:
    with suppress(ValueError, TypeError):  # TypeError means that the key is encrypted.
        key = serialization.load_pem_private_key(key_path.read_bytes(), password=None)
        certificate = x509.load_pem_x509_certificate(certificate_path.read_bytes())
        if isinstance(key, ec.EllipticCurvePrivateKey) and key.public_key() == certificate.public_key():
            return Authority(certificate, key)
    raise DataDirUnusableError(
        f"{certificate_path} and {key_path} are not a PEM certificate and its unencrypted elliptic curve key; "
        "delete both to generate a new CA"
    )


def _builder(subject: x509.Name, key: ec.EllipticCurvePrivateKey, issuer: x509.Name) -> x509.CertificateBuilder:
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


def _key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
