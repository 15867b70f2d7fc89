"""The names of generated objects."""

import hashlib
from typing import Final

from controllers.api.endpoint import MAX_LABEL_CHARS

DIGEST_CHARS: Final = 10


def hashed_name(stem: str, identity: tuple[str, ...]) -> str:
    """Return `stem` with a hash of `identity` appended, truncated to fit in a label value."""
    digest = hashlib.sha256("\0".join(identity).encode()).hexdigest()[:DIGEST_CHARS]
    return f"{stem[: MAX_LABEL_CHARS - DIGEST_CHARS - 1].rstrip('.-')}-{digest}"
