"""TLS client contexts that verify certificates as kubectl does, and change detection for key files."""

from __future__ import annotations

import ssl
from pathlib import Path


def client_context(*, cadata: str | None = None) -> ssl.SSLContext:
    """Return a context that trusts the given PEM certificates, or the system trust store if there are none."""
    return set_verify_flags(ssl.create_default_context(cadata=cadata))


def set_verify_flags(context: ssl.SSLContext) -> ssl.SSLContext:
    """Apply the chain validation rules of Go clients to `context` and return it.

    Python 3.13 enables VERIFY_X509_STRICT, which rejects the certificates of many working clusters, for example
    those without an Authority Key Identifier. Earlier versions reject an intermediate CA as a trust anchor.
    Signatures, validity periods and host names are still verified.
    """
    context.verify_flags = (context.verify_flags & ~ssl.VERIFY_X509_STRICT) | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def file_stamp(path: Path) -> tuple[int, int, int] | None:
    """Return a file's inode, mtime and size for change detection, or None if it is inaccessible."""
    try:
        stat = path.stat()
    except OSError:
        return None
    return stat.st_ino, stat.st_mtime_ns, stat.st_size
