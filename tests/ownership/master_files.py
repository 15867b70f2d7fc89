"""A sample master file and ownership entries for it, and a reader for the output of `dns-api ownership`."""

import json
from pathlib import Path
from typing import Any

from lib.zonemodel.name import Fqdn
from ownership.entry import Entry, build_entry, sorted_entries
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from tests.dns_api.cli.command import Cli

TEXT = """$ORIGIN example.com.
$TTL 300
@ IN SOA ns hostmaster 4294967295 3600 600 86400 60
@ IN NS ns
ns IN A 192.0.2.53
www IN A 192.0.2.1
_dnsweaver.www IN TXT "heritage=dnsweaver,instance=prod,record-target=MTkyLjAuMi4x," "record-type=A,record-version=2"
_dnsweaver.old IN TXT "heritage=dnsweaver,instance=prod"
"""
CLI = Cli({})


def some(owner: OwnerID, count: int) -> tuple[Entry, ...]:
    member = Member(MemberType.A, "192.0.2.1")
    return sorted_entries(build_entry(owner, Fqdn(f"host-{number}.example.com"), member) for number in range(count))


def at(path: Path, *args: str) -> tuple[str, ...]:
    return ("ownership", args[0], "--zone-file", str(path), *args[1:])


def document(path: Path, *args: str, code: int = 0) -> Any:
    result = CLI.run(*at(path, *args), "-o", "json")
    assert result.code == code, result
    return json.loads(result.stdout)
