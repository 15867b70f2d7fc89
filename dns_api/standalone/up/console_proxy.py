"""The secret by which the console recognizes its single sign-on proxy."""

from pathlib import Path
from typing import Final

from lib.base.files import MAX_SETTINGS_BYTES, decode_text, read_bytes

MIN_SECRET_BYTES: Final = 16


def read_proxy_secret(path: Path) -> bytes:
    """Return the secret without surrounding whitespace. Raises ValueError with a message for the user."""
    try:
        text = decode_text(read_bytes(path, MAX_SETTINGS_BYTES), str(path), "surrogateescape")
    except OSError as error:
        raise ValueError(f"cannot read {path}: {error.strerror}") from error
    secret = text.encode(errors="surrogateescape").strip()  # A password does not have to be UTF-8.
    if len(secret) < MIN_SECRET_BYTES:
        raise ValueError(f"{path} must contain at least {MIN_SECRET_BYTES} random characters")
    return secret
