"""TLS client contexts that verify certificates as kubectl does, and the loading of PEM files."""

import errno
import fcntl
import os
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from lib.base.files import MAX_SETTINGS_BYTES, read_key_text

MAX_KEY_PAIR_BYTES: Final = 2**20
"""For a certificate chain, and for its key. It is the most that a pipe can hold."""


def client_context(*, cadata: str | None = None) -> ssl.SSLContext:
    """Return a context that trusts the given PEM certificates, or the system trust store if there are none."""
    return set_verify_flags(ssl.create_default_context(cadata=cadata))


def set_verify_flags(context: ssl.SSLContext) -> ssl.SSLContext:
    """Apply the chain validation rules of Go clients to `context` and return it.

    Python enables VERIFY_X509_STRICT, which rejects the certificates of many working clusters, for example
    those without an Authority Key Identifier. An intermediate CA is accepted as a trust anchor.
    Signatures, validity periods and host names are still verified.
    """
    context.verify_flags = (context.verify_flags & ~ssl.VERIFY_X509_STRICT) | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def read_pem(path: Path, limit_bytes: int = MAX_SETTINGS_BYTES) -> bytes:
    """Return a PEM file as ASCII. Other characters can only be in comments, and are dropped. Raises OSError."""
    return read_key_text(path, limit_bytes).encode("ascii", "ignore")


def load_key_pair_files(context: ssl.SSLContext, chain: Path, key: Path) -> None:
    """Load a certificate chain and its unencrypted key from PEM files. Raises OSError, which includes ssl.SSLError."""
    try:
        chain_pem, key_pem = read_pem(chain, MAX_KEY_PAIR_BYTES), read_pem(key, MAX_KEY_PAIR_BYTES)
    except OSError as error:  # Callers name both files, so the reason has to say which one it is about.
        raise OSError(error.errno, f"{error.filename}: {error.strerror}") from error
    load_key_pair(context, chain_pem, key_pem)


def load_key_pair(context: ssl.SSLContext, chain: bytes, key: bytes) -> None:
    """Load a PEM certificate chain and its unencrypted key. Raises OSError, which includes ssl.SSLError."""
    with _as_path(chain) as chain_path, _as_path(key) as key_path:
        try:
            context.load_cert_chain(chain_path, key_path, password=_reject_passphrase)
        except OSError as error:
            # OpenSSL tries to seek in the key. That does no harm, but `ssl` then reports it in place of a real error.
            if error.errno != errno.ESPIPE:
                raise
            raise OSError(errno.EINVAL, "the key is not in PEM format, or belongs to another certificate") from None


@contextmanager
def _as_path(content: bytes) -> Iterator[str]:
    """Yield the path of a pipe with the content. `ssl` takes only paths, and a key must not be copied to a disk."""
    reader, writer = os.pipe()
    try:
        with os.fdopen(writer, "wb") as pipe:
            fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, max(len(content), 1))  # Nothing reads until all is written.
            pipe.write(content)
        yield f"/proc/self/fd/{reader}"
    finally:
        os.close(reader)


def _reject_passphrase() -> str:
    """Without this callback, OpenSSL would prompt on the terminal."""
    raise OSError(errno.EINVAL, "the key is encrypted; provide a key without a passphrase")


def file_stamp(path: Path) -> tuple[int, int, int] | None:
    """Return a file's inode, mtime and size for change detection, or None if it is inaccessible."""
    try:
        stat = path.stat()
    except OSError:
        return None
    return stat.st_ino, stat.st_mtime_ns, stat.st_size


class WatchedAuthority:
    """A CA bundle that can be replaced while a client runs. Create this before the file is first read."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._stamp = file_stamp(path)

    def read_if_changed(self) -> bytes | None:
        """Return the PEM certificates if the file has changed. A missing or half-written file counts as unchanged."""
        stamp = file_stamp(self._path)
        if stamp == self._stamp:
            return None
        try:
            pem = read_pem(self._path)
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=pem.decode())
        except OSError, ValueError:  # OSError includes ssl.SSLError.
            return None
        self._stamp = stamp
        return pem
