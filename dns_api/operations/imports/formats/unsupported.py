"""Recognition of text in a format that an import does not read.

A master file has no header, so any text that is neither JSON nor YAML reaches its parser. For a hosts file, that parser
would ask for an origin and then report an unknown record type, or even take `192.0.2.1 ns ns.lan` for an NS record.
"""

import re
from collections import Counter
from difflib import get_close_matches
from itertools import dropwhile, islice
from typing import Final

import dns.rdatatype

from lib.zonemodel.zonefile.reader import TIME_STAMP, Location

SUPPORTED_FORMATS: Final = (
    "zone files (lines such as `www 300 A 192.0.2.1`), Cloudflare exports, octoDNS zones and configurations, and the "
    "output of `dig AXFR`, `aws route53 list-resource-record-sets`, `gcloud dns record-sets export` and "
    "`dnscontrol print-ir`"
)
UNBOUND_DATA: Final = re.compile(r'^[ \t]*+local-(?:data|data-ptr|zone):[ \t]*+["\']', re.MULTILINE)
_SAMPLE_LINES: Final = 200
_LINE: Final = re.compile(r"^(?![ \t]*+(?:[;#!]|//|$)).{1,300}", re.MULTILINE)
"""The start of a line that is neither blank nor a comment in any of the formats."""
_FORMATS: Final = {
    "binary data, such as a spreadsheet, an archive or BIND's raw format": re.compile(r".*[\x00-\x08]"),
    "a hosts file": re.compile(r"\s*(?:\d+(?:\.\d+){3}|[0-9a-fA-F]*:[0-9a-fA-F]*:\S*)\s+[\w.-]+(?:\s|$)"),
    "a configuration of dnsmasq or Pi-hole": re.compile(r"(?:address|server|cname|mx-host|srv-host|\w+-record)="),
    "a configuration of Unbound": UNBOUND_DATA,
    "a configuration of BIND": re.compile(r'\s*(?:zone\s+"|options\s*\{)'),
    "Terraform code": re.compile(r'resource\s+"'),
    "a tinydns data file": re.compile(r"[-+=.&@'^CZ][\w.*-]+:"),
    "a list of domains": re.compile(r"(?:\|\|)?[\w*-]+(?:\.[\w-]+)+\^?\s*$"),
    "a CSV file": re.compile(r'(?:"[^"]*"|[^\s,;"]*)([,;]).*\1|[\w ]+([,;])[\w ]+\2'),
}
_TYPES: Final = (*(dns.rdatatype.to_text(each) for each in dns.rdatatype.RdataType), "ALIAS", "ANAME")
_COMMON_TYPES: Final = ("A", "AAAA", "CAA", "CNAME", "MX", "NS", "PTR", "SRV", "TXT")


def require_master_format(text: str, name: str) -> None:
    """Raise ZoneFileError if text without an SOA record is in another format than that of a master file."""
    lines = [each[0] for each in islice(_LINE.finditer(text), _SAMPLE_LINES)]
    others = [each for each in lines if not _is_entry(each)]
    entries = len(lines) - len(others)
    formats = Counter(filter(None, map(_name_format, others)))
    if formats and formats.total() >= max(entries, 1) and (not entries or formats.total() > 1):
        problem = f"this looks like {formats.most_common(1)[0][0]}, and that format is not supported"
    elif others and not entries and not any(map(_is_mistyped_record, others)):
        problem = "the format is not supported, because no line has the form NAME [TTL] TYPE DATA"
    else:
        return
    raise Location(name, 1).error(f"{problem}; `dns-api zone import` reads {SUPPORTED_FORMATS}")


def has_mostly_entries(text: str) -> bool:
    """Return whether most lines at the start of a text have the form of a record or a directive."""
    lines = [each[0] for each in islice(_LINE.finditer(text), _SAMPLE_LINES)]
    return 2 * sum(map(_is_entry, lines)) > len(lines)


def _name_format(line: str) -> str | None:
    return next((title for title, pattern in _FORMATS.items() if pattern.match(line)), None)


def _fields(line: str) -> list[str]:
    """Return the words after a record's owner and TTL."""
    words = line.upper().split()[0 if line[0].isspace() else 1 :]
    return list(dropwhile(lambda word: word[0].isdigit() or word == "(" or TIME_STAMP.fullmatch(word), words))


def _is_entry(line: str) -> bool:
    fields = _fields(line)
    # cli53 writes AWS as the class of an alias.
    is_record = len(fields) > 1 and (fields[0] in (*_TYPES, "IN", "AWS") or fields[0].startswith(("TYPE", "CLASS")))
    return (is_record and fields[0] != "TYPE") or line.startswith("$")


def _is_mistyped_record(line: str) -> bool:
    """Return whether the parser's own message says more about a line than the list of formats would."""
    fields = _fields(line)
    return bool(fields and get_close_matches(fields[0], _COMMON_TYPES))
