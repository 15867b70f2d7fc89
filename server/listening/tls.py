"""Certificate reloading and in-memory TLS sessions for DNS over TLS (RFC 7858)."""

import ssl
from contextlib import suppress
from hashlib import sha256
from typing import Final

import structlog

from lib.base.tls import file_stamp, load_key_pair_files
from server.config import TlsConfig

_READ_BYTES: Final = 65536
_SLICE_BYTES: Final = 4096
"""The most data that is put into a MemoryBIO at once, because a MemoryBIO keeps its largest size until it is freed."""

_HANDSHAKE_BYTES: Final = 48 * 1024
"""The buffers that OpenSSL allocates for the duration of a handshake."""
_PARTIAL_HELLO_BYTES: Final = 176 * 1024
"""What OpenSSL allocates when the first nine bytes of a connection announce a ClientHello of the maximum size."""
_ORDINARY_HELLO_BYTES: Final = 3072
_HELLO_EXPANSION: Final = 6
"""OpenSSL keeps the lists of a ClientHello until the connection ends, and needs up to 12 bytes for an item of two."""
_HELLO_RETRY_RANDOM: Final = sha256(b"HelloRetryRequest").digest()
"""Marks a ServerHello that asks for another ClientHello (RFC 8446 section 4.1.3)."""

log = structlog.get_logger(__name__)


class CertificateError(Exception):
    """An unreadable or invalid certificate or private key."""


class CertificateStore:
    """The TLS context for new connections, built from the last valid certificate and key."""

    def __init__(self, config: TlsConfig) -> None:
        """Load the certificate. Raises CertificateError."""
        self._config = config
        self._last_stamps = self._stamps()
        self.context = self._load()

    def reload(self) -> None:
        """Reload the certificate, or log an error and keep the previous one."""
        self._last_stamps = self._stamps()
        try:
            self.context = self._load()
        except CertificateError as error:
            log.error("Cannot reload the TLS certificate; keeping the previous one.", reason=str(error))
        else:
            log.info("Reloaded the TLS certificate.", certificate=str(self._config.certificate))

    def reload_if_changed(self) -> None:
        if self._stamps() != self._last_stamps:
            self.reload()

    def _load(self) -> ssl.SSLContext:
        config = self._config
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        context.options |= ssl.OP_NO_RENEGOTIATION | ssl.OP_NO_COMPRESSION
        context.set_alpn_protocols(["dot"])
        try:
            load_key_pair_files(context, config.certificate, config.key)
        except OSError as error:  # ssl.SSLError is an OSError
            reason = getattr(error, "reason", None) or error.strerror
            raise CertificateError(
                f"cannot use the certificate {config.certificate} with the key {config.key}: {reason}"
            ) from error
        return context

    def _stamps(self) -> tuple[tuple[int, int, int] | None, ...]:
        return tuple(file_stamp(path) for path in (self._config.certificate, self._config.key))


class TlsChannel:
    """The server side of a TLS session. Methods raise ssl.SSLError on protocol violations."""

    def __init__(self, context: ssl.SSLContext) -> None:
        self.at_eof = False
        """Whether the client has sent close_notify."""
        self.buffered_bytes = 0
        """The memory used by an incomplete handshake or TLS record, and by an unusually large ClientHello."""
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._is_established = False
        self._awaits_hello = True
        self._hello_bytes = 0
        self._retained_bytes = 0
        self._output = b""

    def receive(self, octets: bytes) -> bytes:
        """Decrypt received bytes. Call `data_to_send` afterwards to get any handshake output."""
        if len(octets) > _SLICE_BYTES:
            return self._receive_slices(octets)
        self._incoming.write(octets)
        self.buffered_bytes += len(octets)
        plaintext = bytearray()
        try:
            if not self._is_established:
                self._continue_handshake(len(octets))
            while chunk := self._tls.read(_READ_BYTES):
                plaintext += chunk
                self.buffered_bytes = self._retained_bytes
            self.at_eof = True
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLZeroReturnError:
            self.at_eof = True
        return bytes(plaintext)

    def _receive_slices(self, octets: bytes) -> bytes:
        plaintext = []
        for each in _slices(octets):
            plaintext.append(self.receive(each))
            self._output += self._outgoing.read()
        return b"".join(plaintext)

    def _continue_handshake(self, received_bytes: int) -> None:
        """Advance the handshake and estimate its memory. Raises ssl.SSLWantReadError until it is complete."""
        if self._awaits_hello:
            self._hello_bytes += received_bytes
            self._retained_bytes = _HELLO_EXPANSION * max(0, self._hello_bytes - _ORDINARY_HELLO_BYTES)
        self.buffered_bytes = self._retained_bytes
        try:
            self._tls.do_handshake()
        except ssl.SSLWantReadError:
            response = self._outgoing.read()
            self._output += response
            if response and _HELLO_RETRY_RANDOM not in response:
                self._awaits_hello = False
            self.buffered_bytes += _HANDSHAKE_BYTES
            if self._awaits_hello:
                self.buffered_bytes += _PARTIAL_HELLO_BYTES
            raise
        self._is_established = True

    def encrypt(self, octets: bytes) -> bytes:
        if len(octets) > _SLICE_BYTES:
            return b"".join(map(self.encrypt, _slices(octets)))
        self._tls.write(octets)
        return self.data_to_send()

    def close_notify(self) -> bytes:
        """Return the close_notify alert to send."""
        if self._is_established:
            with suppress(ssl.SSLError):  # Do not wait for the peer's close_notify.
                self._tls.unwrap()
        return self.data_to_send()

    def data_to_send(self) -> bytes:
        """Return and clear the pending TLS output."""
        output = self._output + self._outgoing.read()
        self._output = b""
        return output


def _slices(octets: bytes) -> list[bytes]:
    return [octets[start : start + _SLICE_BYTES] for start in range(0, len(octets), _SLICE_BYTES)]
