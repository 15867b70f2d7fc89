"""Durations such as `300` or `1h30m`, parsed in bounded time."""

from typing import Final, override

import dns.exception
import dns.name
import dns.tokenizer
import dns.ttl

from lib.zonemodel.protocol.parser import UncompressedName

_MAX_CHARS: Final = 255


def parse_duration(text: str) -> int:
    """Return seconds. Raises dns.ttl.BadTTL, also for a long text, for which dnspython would need quadratic time."""
    if len(text) > _MAX_CHARS:
        raise dns.ttl.BadTTL
    return dns.ttl.from_text(text)


class BoundedTokenizer(dns.tokenizer.Tokenizer):
    """A tokenizer with the same bound for the durations in record data, such as the timers of an SOA record."""

    @override
    def get_ttl(self) -> int:
        token = self.get()
        if len(token.value) > _MAX_CHARS:
            raise dns.ttl.BadTTL
        self.unget(token)
        return super().get_ttl()

    @override
    def get_eol_as_token(self) -> dns.tokenizer.Token:
        """Report surplus text without the token numbers that dnspython's message has."""
        token = self.get()
        if not token.is_eol_or_eof():
            raise dns.exception.SyntaxError(f'unexpected "{token.value}" after the value')  # type: ignore[no-untyped-call]
        return token

    @override
    def as_name(
        self,
        token: dns.tokenizer.Token,
        origin: dns.name.Name | None = None,
        relativize: bool = False,
        relativize_to: dns.name.Name | None = None,
    ) -> dns.name.Name:
        """Return a name that is encoded in linear time. A plain dnspython name of 120 labels takes milliseconds."""
        name = super().as_name(token, origin, relativize, relativize_to)
        return UncompressedName(name.labels) if name.is_absolute() else name
