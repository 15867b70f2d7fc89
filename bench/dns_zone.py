"""Zone files for the name server benchmarks."""

import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Final

ORIGIN: Final = "bench.test"
ADDRESSES: Final = 8500
ALIASES: Final = 1000
WILDCARDS: Final = 500
_ZONE_HEADER: Final = (
    f"$ORIGIN {ORIGIN}.\n$TTL 300\n@ SOA ns1 hostmaster 1 7200 900 1209600 60\n@ NS ns1\nns1 A 192.0.2.1\n"
)


def write_zone(path: Path) -> None:
    """Write the zone of about 10,000 names that the query benchmarks use."""
    lines = [_ZONE_HEADER]
    lines += (f"h{number} A {address(number)}" for number in range(ADDRESSES))
    lines += (f"c{number} CNAME h{number}" for number in range(ALIASES))
    lines += (f"*.w{number} A 10.200.0.1" for number in range(WILDCARDS))
    lines += (f"old{number} DNAME w{number}" for number in range(WILDCARDS))
    path.write_text("\n".join(lines) + "\n", encoding="ascii")


def write_two_zones(directory: Path) -> None:
    """Write a directory with the zone of `write_zone`, and the zone `other` below it, whose CNAMEs lead to the first."""
    directory.mkdir()
    write_zone(directory / f"{ORIGIN}.zone")
    aliases = "".join(f"c{number} CNAME h{number}.{ORIGIN}.\n" for number in range(ALIASES))
    (directory / f"other.{ORIGIN}.zone").write_text(_ZONE_HEADER.replace(ORIGIN, f"other.{ORIGIN}") + aliases)


def write_large_zone(path: Path, records: int) -> None:
    """Write a zone file with A records named h0, h1 and so on."""
    with path.open("w", encoding="ascii") as file:
        file.write(_ZONE_HEADER)
        file.writelines(f"h{number} A {address(number)}\n" for number in range(records))


def write_delegations(path: Path, cuts: int) -> None:
    """Write a TLD-like zone file with delegations named d0, d1 and so on.

    Each has two name servers, which rotate between in-domain, out-of-zone and sibling names.
    """
    with path.open("w", encoding="ascii") as file:
        file.write(_ZONE_HEADER)
        for number in range(cuts):
            owner, provider = f"d{number}", number // 300 * 300
            match number % 3:
                case 0:
                    first, second = f"ns1.{owner}", f"ns2.{owner}"
                    file.writelines(f"{server} A {address(number)}\n" for server in (first, second))
                case 1:
                    first, second = "a.dns.example.net.", "b.dns.example.net."
                case _:
                    first, second = f"ns1.d{provider}", f"ns2.d{provider}"
            file.write(f"{owner} NS {first}\n{owner} NS {second}\n")


def write_mixed(path: Path, records: int) -> None:
    """Write a zone file with a mix of common record types, ten records for each of h0, h1 and so on."""
    with path.open("w", encoding="ascii") as file:
        file.write(_ZONE_HEADER)
        for number in range(records // 10):
            host, text = f"h{number}", address(number)
            file.write(
                f"{host} A {text}\n{host} AAAA 2001:db8::{number >> 16:x}:{number & 65535:x}\n{host} MX 10 mx{number % 100}\n"
                f'{host} TXT "v=spf1 -all"\nwww.{host} CNAME {host}\nalias{number} CNAME {host}.cdn.example.net.\n'
                f"*.w{number} A {text}\np{number} PTR {host}\nc{number} NS ns.c{number}\nns.c{number} A {text}\n"
            )


def address(number: int) -> str:
    """Return the IPv4 address of the numbered host."""
    return f"10.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}"


def write_services(path: Path, records: int) -> None:
    """Write a zone file with equal numbers of SRV, HTTPS, CAA and TLSA records."""
    with path.open("w", encoding="ascii") as file:
        file.write(_ZONE_HEADER)
        file.writelines(
            f"_sip._tcp.h{number} SRV 10 5 5060 h{number}\nh{number} HTTPS 1 . alpn=h2,h3 ipv4hint={address(number)}\n"
            f'h{number} CAA 0 issue "ca.example.net"\n_443._tcp.h{number} TLSA 3 1 1 {number:064x}\n'
            for number in range(records // 4)
        )


def write_small_zones(directory: Path, zones: int) -> None:
    """Write a directory of zones named z0, z1 and so on, with 13 records each."""
    directory.mkdir()
    for number in range(zones):
        origin, host = f"z{number}.{ORIGIN}", address(number)
        (directory / f"{origin}.zone").write_text(
            f"{_ZONE_HEADER.replace(ORIGIN, origin)}@ NS ns2\nns2 A 192.0.2.2\n@ A {host}\n@ AAAA 2001:db8::1\n"
            f'@ MX 10 mail\n@ TXT "v=spf1 mx -all"\nmail A {host}\nwww CNAME @\napi A {host}\n_dmarc TXT "v=DMARC1"\n'
        )


def write_signed(path: Path, write: Callable[[Path], None], *, nsec3: bool = False) -> None:
    """Write a zone file and sign it with ECDSA P-256. Requires the ldns tools."""
    write(path.with_name("unsigned"))
    key = subprocess.check_output(("ldns-keygen", "-k", "-a", "ECDSAP256SHA256", ORIGIN), cwd=path.parent, text=True)
    denial = ("-n", "-t", "0") if nsec3 else ()
    subprocess.run(("ldns-signzone", *denial, "-f", path.name, "unsigned", key.strip()), cwd=path.parent, check=True)
