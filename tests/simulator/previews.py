"""The commands whose previews are compared with DNS. `tests/rules` requires a row for each that writes a Zone or class.

The rows run in order, in a world with the public Zone `public` and the view `lan` for shop.test, the LAN child
home.shop.test, a reverse zone in each view, and Ingresses.
"""

from dataclasses import dataclass
from typing import Final

from tests.simulator.cluster import PRIMARY_PORT


@dataclass(frozen=True, slots=True)
class Row:
    """One command. `{folder}` in the line is the directory of the zone files.

    Attributes:
        zone: The Zone of the lines that the preview shows without a heading.
        exposes: Whether the command must ask first, because a public zone gets something private.
        changes_records: False for a command that must show nothing and change nothing.
        preparation: The commands to run first.
        own_header: Whether the command creates, deletes or moves `zone`. The NS records at the apex and the addresses
            of the name servers then come or go with the zone, and the preview does not list them.
    """

    line: str
    zone: str = ""
    exposes: bool = False
    changes_records: bool = True
    preparation: tuple[str, ...] = ()
    own_header: bool = False
    has_leftovers: bool = False


LAB: Final = "lab.shop.test"
QA: Final = "qa.shop.test"
ZONE_FILES: Final = {
    "dev.zone": "$ORIGIN dev.shop.test.\n@ 300 SOA ns1 admin 1 3600 600 86400 60\n@ 300 NS ns1\n"
    "ns1 300 A 192.0.2.60\ngit 300 A 192.0.2.61\n",
    "cloud.zone": "$ORIGIN cloud.test.\n@ 300 SOA ns1 admin 1 3600 600 86400 60\n@ 300 NS ns.example.net.\n"
    "printer 300 A 10.0.0.9\n",
    "git/records": "; dns-api-zone: public\n$ORIGIN shop.test.\nsynced 300 A 192.0.2.62\n",
}
SECONDARY_TEXT: Final = (
    "@ 300 SOA ns.example.net. admin 1 3600 600 86400 60\n@ 300 NS ns.example.net.\nmail 300 A 192.0.2.70\n"
)
HOSTED: Final = "--provider hosted --name-server ns.example.net"
ROWS: Final = (
    Row("zone include public lan", exposes=True, has_leftovers=True),
    Row("record add nvr.shop.test A 10.0.0.8 --zone lan", "lan"),
    Row("zone sources public --exclude-network none", exposes=True),
    Row("record add tv.shop.test A 10.0.0.7 --zone lan", "lan", exposes=True),
    Row("zone sources public --exclude-network private"),
    Row("zone include public none"),
    Row("zone sources public --exclude-network none", changes_records=False),
    Row("zone include lan public"),
    Row("zone sources public --select all", exposes=True),
    Row("zone sources public --select ingress-class=public"),
    Row(f"zone create {LAB} --provider hosted --name-server ns1.{LAB}=192.0.2.53", LAB, own_header=True),
    Row(f"record add db.{LAB} A 192.0.2.5", LAB),
    Row(f"zone set {LAB} --name-server ns2.{LAB}=192.168.1.53", LAB, exposes=True),
    Row("record replace 192.168.1.53 192.0.2.55", LAB),
    Row("zone set 192.0.2.0/24 --reverse-from none"),
    Row("zone set 192.0.2.0/24 --reverse-from all"),
    Row(f"zone set {LAB} --no-delegate"),
    Row(f"zone set {LAB} --delegate --delegation-ttl 60"),
    Row(f"dnssec enable {LAB}", changes_records=False),
    Row(f"dnssec disable {LAB}", changes_records=False),
    Row("zone grant public shop cart"),
    Row("zone set public --allow-all-namespaces"),
    Row("zone evict public shop", "public"),
    Row("zone evict public shop --lift"),
    # The child lacks the parent's name `old.qa`, so it is delegated only after the confirmation.
    Row(
        f"zone confirm {QA}",
        preparation=(
            f"zone create {QA} {HOSTED} --no-delegate",
            f"record add old.{QA} A 192.0.2.40 --zone public",
            f"zone set {QA} --delegate --no-wait",
        ),
    ),
    Row(f"zone undelete {QA}", preparation=(f"record delete old.{QA} A --zone public", f"zone delete {QA} --no-wait")),
    Row("zone convert copy.test", preparation=(f"zone create copy.test {HOSTED} --primary 127.0.0.1:{PRIMARY_PORT}",)),
    Row("zone import {folder}/dev.zone --apply --with-zone-class", "dev.shop.test", own_header=True),
    Row("zone set dev.shop.test --delegate"),
    Row("sync {folder}/git --name git"),
    Row("zone import {folder}/dev.zone --apply --name-server ns.example.net", "dev.shop.test"),
    Row("zone move dev.shop.test --zone-class public", "dev.shop.test", changes_records=False, own_header=True),
    Row("zone move dev.shop.test --finish --delete-records", "dev.shop.test", own_header=True),
    Row("zone import {folder}/cloud.zone --apply --zone-class public", "cloud.test", exposes=True, own_header=True),
    Row(
        f"zone create 198.51.100.0/24 {HOSTED} --server-group internal",
        "100.51.198.in-addr.arpa-internal",
        own_header=True,
    ),
    Row(f"zone delete {LAB} --with-records --force", LAB, own_header=True),
    Row("zone delete home.shop.test --with-records --force", "home.shop.test", own_header=True),
    Row("zone delete lan --with-records --force", "lan", own_header=True),
)
