"""The audit, named-checkzone, checkdmarc and Zonemaster on the same zones, behind Unbound and a private root.

docs/reference/diagnostics.md has the differences. The servers need port 53, so the module runs itself in a network namespace.
"""

import json
import os
import shlex
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from controllers.audit.findings import AuditFinding
from dns_api.operations.diagnose.audit import list_findings
from dns_api.operations.read.reader import Reader
from lib.base import system
from lib.kube.config import connect
from tests.dns_api.cli.command import Cli
from tests.interop.signed_network import answers, run
from tests.product.product import ROOT, Product
from tests.server.client import DnsClient
from tests.support.name_servers import ThirdPartyServer
from tools.polling import poll_until

OUTSIDE, OURS, RESOLVER, CHILDREN = (DnsClient(f"198.51.100.{host}", 53) for host in range(1, 5))
BIND, DMARC, ZONEMASTER = "named-checkzone", "checkdmarc", "zonemaster"
ROOT_ZONE = f"""$TTL 60
. SOA root. root. 1 60 60 600 1
. NS root.
root. A {OUTSIDE.host}
ns.ours. A {OURS.host}
ns.outside. A {CHILDREN.host}
host.outside. A 192.0.2.1
alias.outside. CNAME host.outside.
spf.outside. TXT "v=spf1 ip4:192.0.2.0/24 -all"
large.outside. TXT "v=spf1{" a:host.outside" * 10} -all"
"""
CHILD_ZONE = "$TTL 60\n@ SOA root. root. 1 60 60 600 1\n@ NS ns.outside.\n"
WRONG_DS = f"1 13 2 {'ab' * 32}"


@dataclass(frozen=True)
class Case:
    """The records of a zone, the audit's cause, and the other programs that report a problem.

    `child` is the state of the zone `c` on the outside server: signed, unsigned or absent.
    """

    records: str
    cause: str = ""
    others: tuple[str, ...] = ()
    child: str = ""


CASES = {
    "clean": Case(
        '@ MX 10 host\nwww CNAME alias.outside.\n@ TXT "v=spf1 mx include:spf.outside -all"\n@ CAA 0 issue "ca.test"\n'
        '_dmarc TXT "v=DMARC1; p=reject"\n_sip._tcp SRV 0 0 1 host.outside.\nc NS ns.outside.',
        child="signed",
    ),
    "cname-missing": Case("www CNAME gone", "TargetMissing"),
    "cname-outside": Case("www CNAME gone.outside.", "TargetMissing"),
    "cname-loop": Case("a CNAME b\nb CNAME a", "Loop"),
    "mx-missing": Case("@ MX 10 gone", "TargetMissing", (BIND,)),
    "mx-cname": Case("@ MX 10 www\nwww CNAME host", "TargetIsCNAME", (BIND,)),
    "mx-outside": Case("@ MX 10 gone.outside.", "TargetMissing"),
    "mx-outside-cname": Case("@ MX 10 alias.outside.", "TargetIsCNAME"),
    "srv-missing": Case("_sip._tcp SRV 0 0 1 gone", "TargetMissing", (BIND,)),
    "srv-cname": Case("_sip._tcp SRV 0 0 1 www\nwww CNAME host", "TargetIsCNAME", (BIND,)),
    "ns-missing": Case("c NS gone", "TargetMissing", (BIND, ZONEMASTER)),
    "ns-cname": Case("c NS www\nwww CNAME ns.outside.", "TargetIsCNAME", (BIND, ZONEMASTER), "unsigned"),
    "ns-glue": Case("c NS ns.c", "LameDelegation", (BIND, ZONEMASTER)),
    "ns-lame": Case("c NS ns.ours.", "LameDelegation", (ZONEMASTER,)),
    "ns-lame-outside": Case("c NS ns.outside.", "", (ZONEMASTER,)),
    "ds-wrong": Case(f"c NS ns.outside.\nc DS {WRONG_DS}", "DSMismatch", (ZONEMASTER,), "signed"),
    "ds-unsigned": Case(f"c NS ns.outside.\nc DS {WRONG_DS}", "DSMismatch", (ZONEMASTER,), "unsigned"),
    "spf-syntax": Case('@ TXT "v=spf1 ip4:192.0.2.300 -all"', "InvalidSPF", (DMARC,)),
    "spf-twice": Case('@ TXT "v=spf1 a:host.outside -all"\n@ TXT "v=spf1 -all"', "InvalidSPF", (DMARC,)),
    "spf-include": Case('@ TXT "v=spf1 include:gone.outside -all"', "InvalidSPF", (DMARC,)),
    "spf-loop": Case('@ TXT "v=spf1 include:spf-loop.test -all"', "InvalidSPF", (DMARC,)),
    "spf-ten": Case(f'@ TXT "v=spf1{" a:host.outside" * 9} include:spf.outside -all"'),
    "spf-eleven": Case('@ TXT "v=spf1 include:large.outside -all"', "InvalidSPF", (DMARC,)),
    "spf-void": Case('@ TXT "v=spf1 a:a.outside a:b.outside a:c.outside -all"', "", (DMARC,)),
    "dmarc-policy": Case('_dmarc TXT "v=DMARC1; p=rejct"', "InvalidDMARC", (DMARC,)),
    "dmarc-uri": Case('_dmarc TXT "v=DMARC1; p=none; rua=a@dmarc-uri.test"', "InvalidDMARC", (DMARC,)),
    "dmarc-twice": Case('_dmarc TXT "v=DMARC1; p=none"\n_dmarc TXT "v=DMARC1; p=reject"', "InvalidDMARC", (DMARC,)),
    "dmarc-tag": Case('_dmarc TXT "v=DMARC1; p=none; extra=1"'),
    "dkim-cut": Case('s._domainkey TXT "v=DKIM1; p=MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8A"', "InvalidDKIM"),
    "caa-url": Case('@ CAA 0 issue "https://ca.test"', "InvalidCAA"),
}


def start_outside(folder: Path, stack: ExitStack) -> None:
    """Start one Knot for the root, one for the child zones, and Unbound."""
    (folder / "root").write_text(ROOT_ZONE + "".join(f"{name}.test. NS ns.ours.\n" for name in CASES))
    (folder / "child").write_text(CHILD_ZONE)
    (folder / "hints").write_text(f". 3600 NS root.\nroot. 3600 A {OUTSIDE.host}\n")
    children = "".join(
        f"- domain: c.{name}.test\n  file: {folder}/child\n  dnssec-signing: {'on' if case.child == 'signed' else 'off'}\n"
        for name, case in CASES.items()
        if case.child
    )

    def start(server: DnsClient, command: list[str], config: str) -> None:
        (path := folder / f"{server.host}.conf").write_text(config)
        stack.callback(stack.enter_context(subprocess.Popen([*command, "-c", path])).kill)

    for server, zones in ((OUTSIDE, f"- domain: .\n  file: {folder}/root\n"), (CHILDREN, children)):
        knot = ThirdPartyServer("knot", folder / server.host, server.port, server.host)
        stack.enter_context(
            knot.running(f"{knot.preamble()}template:\n- id: default\n  zonefile-sync: -1\nzone:\n{zones}")
        )
    start(
        RESOLVER,
        ["unbound", "-d"],
        f'server:\n interface: {RESOLVER.host}\n username: ""\n chroot: ""\n pidfile: ""\n use-syslog: no\n'
        f" access-control: 0.0.0.0/0 allow\n root-hints: {folder}/hints\n do-ip6: no\n"
        ' local-zone: "test." nodefault\n module-config: "iterator"\n',
    )
    poll_until(lambda: answers(OUTSIDE, ".", "SOA") and answers(CHILDREN, "c.clean.test", "DNSKEY"), "Knot")


def ask_bind(domain: str, file: Path) -> list[str]:
    # The mode "full" would use the host's resolver, which the namespace does not have.
    result = subprocess.run([BIND, "-i", "local", domain, file], capture_output=True, text=True, check=False)
    return [line for line in result.stdout.splitlines() if line != "OK" and "loaded serial" not in line]


def ask_checkdmarc(domains: list[str]) -> dict[str, list[str]]:
    """Return the errors in the SPF and DMARC records that exist."""
    program = Path(sys.executable).with_name(DMARC)
    errors = {}
    for report in json.loads(
        run(program, "--nameserver", RESOLVER.host, "--timeout", "1", "--retries", "0", "--", *domains)
    ):
        found = (report[kind].get("error", "") for kind in ("spf", "dmarc"))
        errors[report["domain"]] = [each for each in found if each and "record does not exist" not in each]
    return errors


def ask_zonemaster(domain: str, hints: Path) -> list[str]:
    """Return the errors of a delegated zone, except that it has only one server."""
    tests = (
        f"--test={each}"
        for each in (
            "basic",
            "dnssec/dnssec02",
            "dnssec/dnssec11",
            "delegation/delegation05",
            "delegation/delegation06",
        )
    )
    command = ["zonemaster-cli", "--hints", str(hints), "--no-ipv6", "--level", "ERROR", "--raw", *tests, domain]
    return run(*command).splitlines()


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    def test_all(self) -> None:
        subprocess.run(
            [ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "-s", "--timeout=900", __file__], check=True
        )


class TestInNamespace:
    __test__ = not TestOutsideNamespace.__test__

    def test_programs_differ_only_as_documented(self, tmp_path: Path) -> None:
        for server in (OUTSIDE, OURS, RESOLVER, CHILDREN):
            run("ip", "address", "replace", server.host, "dev", "lo")
        with ExitStack() as stack:
            start_outside(tmp_path, stack)
            product = Product(tmp_path, options=("--audit-resolver", RESOLVER.host))
            product.dns = OURS
            stack.callback(product.stop)
            product.start()
            cli = Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path)})
            for name, case in CASES.items():
                head = (
                    f"$ORIGIN {name}.test.\n$TTL 60\n@ SOA ns.ours. admin.ours. 1 7200 900 1209600 60\n@ NS ns.ours.\n"
                )
                (tmp_path / name).write_text(f"{head}host A 192.0.2.1\n{case.records}\n")
                cli.ok("zone", "import", str(tmp_path / name), "--apply")

            findings, mail = find_all(product), ask_checkdmarc([f"{name}.test" for name in CASES])
            actual = {}
            for name, case in CASES.items():
                domain = f"{name}.test"
                reports = {BIND: ask_bind(domain, tmp_path / name), DMARC: mail[domain]}
                if "c NS " in case.records:
                    reports[ZONEMASTER] = ask_zonemaster(f"c.{domain}", tmp_path / "hints")
                print(name, reports)
                causes = {each.problem.cause.value for each in findings if each.record.name.endswith(domain)}
                actual[name] = (",".join(causes), tuple(each for each, lines in reports.items() if lines))
            assert actual == {name: (case.cause, case.others) for name, case in CASES.items()}

            # The DS record that the audit has computed from the resolver's answer satisfies both.
            (wrong,) = (each for each in findings if each.record.name == "c.ds-wrong.test")
            cli.ok(*shlex.split(wrong.command)[1:])
            assert ask_zonemaster(wrong.record.name, tmp_path / "hints") == []
            assert len(find_all(product)) == len(findings) - 1
            assert product.logged_errors() == ""


def find_all(product: Product) -> list[AuditFinding]:
    async def read() -> list[AuditFinding]:
        async with connect(product.kubeconfig) as client:
            return [each for each in await list_findings(Reader(client, "default")) if not each.is_dismissed]

    return system.run(read())
