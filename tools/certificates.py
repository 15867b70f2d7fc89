"""An in-memory certificate authority for test servers."""

import datetime
import ipaddress
import ssl
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from lib.base.tls import client_context

HASH = hashes.SHA256()
VALIDITY = datetime.timedelta(days=1)
_SIGNS_CERTIFICATES = x509.KeyUsage(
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


def _general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


@dataclass
class KeyPairFiles:
    """Paths of a TLS certificate and its private key."""

    directory: Path

    @property
    def certificate(self) -> Path:
        return self.directory / "tls.crt"

    @property
    def key(self) -> Path:
        return self.directory / "tls.key"


class CertificateAuthority:
    """A CA whose certificates, like those of many clusters, lack the extensions that strict validation requires.

    `is_strict` adds those extensions, for clients such as certbot that use Python's default validation.
    """

    def __init__(self, *, is_strict: bool = False) -> None:
        self._is_strict = is_strict
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "test authority")])
        builder = self._builder(self._name, self._key.public_key())
        if is_strict:
            builder = builder.add_extension(_SIGNS_CERTIFICATES, critical=True)
        constraints = x509.BasicConstraints(ca=True, path_length=0)
        self._certificate = builder.serial_number(1).add_extension(constraints, critical=True).sign(self._key, HASH)

    @property
    def pem(self) -> bytes:
        """The certificate that clients trust."""
        return self._certificate.public_bytes(serialization.Encoding.PEM)

    def write(self, pair: KeyPairFiles, serial: int, host: str = "localhost", *others: str) -> None:
        """Issue a certificate for the given DNS names and IP addresses, and write it with its key."""
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, host)])
        builder = self._builder(subject, key.public_key()).serial_number(serial)
        names = x509.SubjectAlternativeName([_general_name(item) for item in (host, *others)])
        certificate = builder.add_extension(names, critical=False).sign(self._key, HASH)
        pair.certificate.write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
        pair.key.write_bytes(
            key.private_bytes(
                serialization.Encoding.PEM,
                serialization.PrivateFormat.PKCS8,
                serialization.NoEncryption(),
            )
        )

    def client_context(self) -> ssl.SSLContext:
        """Return a client context that trusts only this CA."""
        return client_context(cadata=self.pem.decode())

    def _builder(self, subject: x509.Name, key: ec.EllipticCurvePublicKey) -> x509.CertificateBuilder:
        now = datetime.datetime.now(datetime.UTC)
        builder = (
            x509.CertificateBuilder(issuer_name=self._name, subject_name=subject, public_key=key)
            .not_valid_before(now - VALIDITY)
            .not_valid_after(now + VALIDITY)
        )
        if not self._is_strict:
            return builder
        builder = builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
        issuer = x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key())
        return builder.add_extension(issuer, critical=False)


def write_certificate(directory: Path) -> ssl.SSLContext:
    """Write tls.crt and tls.key for `localhost`, and return a client context that trusts them."""
    authority = CertificateAuthority()
    authority.write(KeyPairFiles(directory), serial=2)
    return authority.client_context()
