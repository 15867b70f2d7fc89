"""A validating Unbound follows generated delegations from a private root through Knot, the hosted provider and BIND.

No user writes an NS, glue or DS record. The servers need port 53, so the module runs itself in a network namespace.
"""

import os
import subprocess
import sys
import threading
import time
from collections import Counter
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import dns.flags
import dns.query
import dns.update

from controllers.api.group import RECONCILE_REQUEST
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY, KEY_NAME, SECRET
from tests.dns_api.cli.command import Cli
from tests.interop.daemons import (
    BIND,
    HOSTED,
    KNOT,
    NEW_BIND,
    ON_BIND,
    ON_KNOT,
    OURS,
    PRIVATE_ROOT,
    RESOLVER,
    TOP,
    TTL_S,
    start_knot,
    start_unbound,
    write_zone,
)
from tests.interop.signed_network import answers, resolve, run
from tests.product.product import ROOT, Product
from tests.server.client import DnsClient
from tests.support.name_servers import ThirdPartyServer
from tests.support.objects import to_yaml
from tools.polling import poll_until

LEVELS = (ON_KNOT, HOSTED, ON_BIND)


def start_bind(stack: ExitStack, folder: Path) -> None:
    write_zone(folder, BIND)
    bind = ThirdPartyServer("bind", folder, BIND.port, BIND.host)
    preamble = bind.preamble(f"listen-on {{ {NEW_BIND.host}; }};", KEY)
    config = f"""{preamble}
    dnssec-policy "fast" {{ keys {{ csk lifetime unlimited algorithm 13; }}; dnskey-ttl {TTL_S}; max-zone-ttl {TTL_S};
        zone-propagation-delay 1; publish-safety 1; retire-safety 1; }};
    zone "{ON_BIND}" {{ type primary; file "zone"; dnssec-policy "fast";
        allow-update {{ key "{KEY_NAME}"; }}; allow-transfer {{ key "{KEY_NAME}"; }}; }};
    """
    stack.enter_context(bind.running(config))


def hosted_class(name_server: str) -> str:
    provider = "hosted.dns.appthrust.io"
    dnssec = {"enabled": True, "propagationDelay": 1, "parentCheckInterval": 1, "parentServers": [KNOT.host]}
    parameters = {
        "nameServers": [{"name": f"{name_server}.{HOSTED}", "addresses": [OURS.host]}],
        "soa": {"ttl": TTL_S},
        "negativeTTL": TTL_S,
        "dnssec": dnssec,
    }
    spec = {
        "provider": {"name": provider, "version": "v1alpha1"},
        "controllerName": f"{provider}/controller",
        "parameters": parameters,
    }
    return to_yaml(
        {"apiVersion": "dns.appthrust.io/v1alpha1", "kind": "ZoneClass", "metadata": {"name": "signed"}, "spec": spec}
    )


def read_again(cli: Cli, domain: str) -> None:
    """Have the provider transfer a zone now, rather than at its next check for drift."""
    metadata = {"name": domain, "annotations": {RECONCILE_REQUEST: str(time.time())}}
    zone = {"apiVersion": "dns.appthrust.io/v1alpha1", "kind": "Zone", "metadata": metadata}
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone))


def referral(server: DnsClient, domain: str) -> set[str]:
    return {str(each) for rrset in server.query(domain, "NS", tcp=True).authority for each in rrset}


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    def test_all(self) -> None:
        subprocess.run([ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "-s", __file__], check=True)


class TestInNamespace:
    __test__ = not TestOutsideNamespace.__test__

    def test_three_levels(self, tmp_path: Path) -> None:
        for server in (TOP, KNOT, BIND, NEW_BIND):  # BIND listens only on addresses that an interface has.
            run("ip", "address", "replace", server.host, "dev", "lo")
        results, done = Counter[str](), threading.Event()

        def query() -> None:
            while not done.wait(0.1):
                for domain in LEVELS:
                    reply = RESOLVER.query(f"www.{domain}", "A", flags=dns.flags.RD, want_dnssec=True)
                    is_good = reply.answer and reply.flags & dns.flags.AD
                    results["secure" if is_good else f"{reply.rcode().name} for {domain}"] += 1

        with ExitStack() as stack:
            start_bind(stack, tmp_path / "bind")
            start_knot(stack, tmp_path / "top", TOP, PRIVATE_ROOT)
            start_knot(stack, tmp_path / "knot", KNOT, ON_KNOT)
            product = Product(tmp_path, options=["--console", "off"])
            product.dns = OURS
            stack.callback(product.stop)
            product.start()
            cli = Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path)})
            self._create_zones(cli, tmp_path)
            start_unbound(stack, tmp_path)
            time.sleep(1)
            poll_until(self._is_secure, "a chain of trust to every level", 30)
            (thread := threading.Thread(target=query)).start()
            stack.callback(thread.join)
            stack.callback(done.set)

            self._roll_over(cli)
            self._change_name_servers(cli)
            time.sleep(2 * TTL_S + 1)
            assert thread.is_alive(), "a query timed out"
        print(dict(results))
        assert results.keys() == {"secure"}
        assert product.logged_errors() == ""

    def _is_secure(self) -> bool:
        return all(resolve(RESOLVER, f"www.{each}", "A") == "secure" for each in LEVELS)

    def _create_zones(self, cli: Cli, folder: Path) -> None:
        (key := folder / "key").write_text(f'key "{KEY_NAME}" {{ algorithm {ALGORITHM}; secret "{SECRET}"; }};\n')
        poll_until(lambda: bool(answers(BIND, ON_BIND, "CDS")), "BIND to ask for a DS record", 40)
        cli.ok("apply", "-f", "-", stdin=hosted_class("ns1"))
        for domain, server in ((PRIVATE_ROOT, TOP), (ON_KNOT, KNOT), (HOSTED, None), (ON_BIND, BIND)):
            options = ["--zone-class", "signed"]
            if server is not None:
                options = ["--provider", "rfc2136", "--primary", server.host, "--tsig-keys", str(key)]
            # The default TTL would make the test wait for minutes.
            print(cli.ok("zone", "create", domain, *options, "--no-delegate"))
            if domain != PRIVATE_ROOT:
                print(cli.ok("zone", "set", domain, "--delegate", "--delegation-ttl", str(TTL_S), "--yes"))
        cli.ok("record", "set", f"www.{HOSTED}", "A", "192.0.2.1", "--ttl", str(TTL_S))
        for server, domain in zip((TOP, KNOT, OURS), LEVELS, strict=True):
            poll_until(partial(answers, server, domain, "DS"), f"the DS record of {domain}", 30)

    def _roll_over(self, cli: Cli) -> None:
        def key_signing_keys() -> set[str]:
            return {str(each) for each in answers(OURS, HOSTED, "DNSKEY")[0] if each.flags == 257}

        old_keys, old_ds = key_signing_keys(), answers(KNOT, HOSTED, "DS")
        cli.ok("dnssec", "rollover", HOSTED, "--key", "ksk")
        poll_until(lambda: old_keys.isdisjoint(key_signing_keys()), "the old KSK to be removed", 60)
        assert answers(KNOT, HOSTED, "DS") != old_ds

    def _change_name_servers(self, cli: Cli) -> None:
        cli.ok("apply", "-f", "-", stdin=hosted_class("ns2"))
        update = dns.update.UpdateMessage(ON_BIND, keyring=KEY)
        update.add("ns2", TTL_S, "A", NEW_BIND.host)
        update.add("@", TTL_S, "NS", "ns2")
        update.delete("@", "NS", "ns1")
        assert not dns.query.tcp(update, BIND.host, 10).rcode()
        read_again(cli, ON_BIND)
        poll_until(lambda: referral(KNOT, HOSTED) == {f"ns2.{HOSTED}."}, "the new name server in Knot", 30)

        def has_only_new_glue() -> bool:
            listed = cli.ok("record", "list", "--zone", HOSTED)
            return f"ns2.{ON_BIND}" in listed and NEW_BIND.host in listed and "ns1.three" not in listed

        poll_until(has_only_new_glue, "the new name server in the hosted zone", 30)
        assert referral(OURS, ON_BIND) == {f"ns2.{ON_BIND}."}
