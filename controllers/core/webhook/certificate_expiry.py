"""Expiry times of PEM certificates."""

from datetime import datetime

from cryptography import x509


def read_expiry_times(pem: bytes) -> tuple[datetime, ...]:
    """Return each certificate's expiry time in UTC, in file order. Raise ValueError if there are no certificates."""
    return tuple(item.not_valid_after_utc for item in x509.load_pem_x509_certificates(pem))
