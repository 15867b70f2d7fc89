"""The saved output of `dig AXFR` or `kdig AXFR`, which is a master file that may have broken off."""

import re
from typing import Final

from lib.zonemodel.zonefile.reader import Location

_BANNER: Final = re.compile(r"^(; <<>> DiG |;; global options:|;; [AI]XFR for ).*", re.MULTILINE)
_FAILURE: Final = re.compile(
    r"^;+ (?:communications error|Transfer failed|connection timed out|no servers could be reached|ERROR: ).*",
    re.MULTILINE,
)
_FOOTER: Final = re.compile(r"^;; XFR size: ", re.MULTILINE)
_SOA: Final = re.compile(r"^[^;\s]\S*[ \t]+(?:\d\w*[ \t]+)?(?:IN[ \t]+)?SOA[ \t]", re.MULTILINE)
_SIGNATURE: Final = re.compile(r"^\S+[ \t]+0[ \t]+ANY[ \t]+TSIG[ \t].*", re.MULTILINE)


def find_transfer_gap(text: str, name: str) -> str:
    """Return why text that dig has printed may lack records, or empty text. Raises ZoneFileError if dig has failed.

    A transfer ends with a second copy of the SOA record (RFC 5936 section 2.2). dig can start again after a failure.
    """
    if any(len(_SOA.findall(attempt)) > 1 for attempt in _FAILURE.split(text)):
        return ""
    if failure := _FAILURE.search(text):
        location = Location(name, text.count("\n", 0, failure.start()) + 1)
        raise location.error(f"the transfer is incomplete ({failure[0].lstrip(';').strip()}); repeat it")
    banner = _BANNER.search(text)
    if banner is None or ("+onesoa" in banner[0] and _FOOTER.search(text)):
        return ""
    return f"{name} has dig's header, but not the closing SOA record of a complete transfer"


def without_signatures(text: str) -> str:
    """Remove the TSIG records that dig prints after each message of a signed transfer, and keep the line numbers."""
    return _SIGNATURE.sub("", text)
