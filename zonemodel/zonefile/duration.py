"""Durations such as `300` or `1h30m`, parsed in bounded time."""

from __future__ import annotations

from typing import Final

import dns.tokenizer
import dns.ttl

_MAX_CHARS: Final = 255


def parse_duration(text: str) -> int:
    """Return seconds. Raises dns.ttl.BadTTL, also for a long text, for which dnspython would need quadratic time."""
    if len(text) > _MAX_CHARS:
        raise dns.ttl.BadTTL
    return dns.ttl.from_text(text)


class BoundedTokenizer(dns.tokenizer.Tokenizer):
    """A tokenizer with the same bound for the durations in record data, such as the timers of an SOA record."""

    def get_ttl(self) -> int:
        token = self.get()
        if len(token.value) > _MAX_CHARS:
            raise dns.ttl.BadTTL
        self.unget(token)
        return super().get_ttl()
