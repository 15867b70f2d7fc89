"""The console's TLS certificate."""

import ssl
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from lib.base.tls import load_key_pair_files, read_pem


@dataclass(frozen=True, slots=True)
class ConsoleCertificate:
    """The PEM files of a certificate chain and its unencrypted private key."""

    chain: Path
    key: Path

    def load(self) -> ssl.SSLContext:
        """Return a server context. Raises OSError, which includes ssl.SSLError."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        load_key_pair_files(context, self.chain, self.key)
        return context

    def load_renewable(self) -> ssl.SSLContext:
        """Return a server context that uses the files as they are at each handshake. Raises OSError."""
        context = self.load()
        latest, loaded_version = context, self._version()

        def select(connection: ssl.SSLObject | ssl.SSLSocket, _name: str | None, _context: object) -> None:
            nonlocal latest, loaded_version
            with suppress(OSError):  # During a renewal, one file is newer than the other for a moment.
                if (version := self._version()) != loaded_version:
                    latest, loaded_version = self.load(), version
            connection.context = latest

        context.sni_callback = select
        return context

    def _version(self) -> list[tuple[int, int]]:
        return [(status.st_ino, status.st_mtime_ns) for status in (self.chain.stat(), self.key.stat())]

    def find_host(self, address: str) -> str:
        """Return `address` if the certificate is valid for it, or else the certificate's first host name."""
        from cryptography import x509  # Slow to import.

        with suppress(OSError, ValueError, x509.ExtensionNotFound):
            leaf = x509.load_pem_x509_certificates(read_pem(self.chain))[0]
            names = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            if address not in map(str, names.get_values_for_type(x509.IPAddress)):
                return next((each for each in names.get_values_for_type(x509.DNSName) if "*" not in each), address)
        return address
