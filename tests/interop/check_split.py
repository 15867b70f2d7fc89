"""A validating Unbound resolves a name while a new child zone takes it over from a signed parent on the same server."""

import os
import subprocess
import sys
import threading
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import dns.flags
import pytest

from tests.dns_api.cli.command import Cli
from tests.interop.daemons import PRIVATE_ROOT, RESOLVER, TOP, start_unbound
from tests.interop.signed_network import resolve
from tests.product.product import ROOT, Product
from tests.support.objects import to_yaml
from tools.polling import poll_until

CHILD = f"lab.{PRIVATE_ROOT}"
NAMES = (f"app.{CHILD}", f"db.{CHILD}")
ENDPOINT = {
    "apiVersion": "endpoint.dns.appthrust.io/v1alpha1",
    "kind": "EndpointRecordSet",
    "metadata": {"name": "app"},
    "spec": {
        "hostnames": [NAMES[0]],
        "overrides": [
            {"hostname": NAMES[0], "targets": [{"type": "IPAddress", "value": "192.0.2.1"}], "options": {"ttl": 2}}
        ],
    },
}


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    def test_all(self) -> None:
        subprocess.run([ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "-s", __file__], check=True)


class TestInNamespace:
    __test__ = not TestOutsideNamespace.__test__

    @pytest.mark.parametrize("options", [(), ("--dnssec",)])
    def test_no_query_fails(self, tmp_path: Path, options: tuple[str, ...]) -> None:
        results, done = Counter[str](), threading.Event()

        def query() -> None:
            while not done.wait(0.05):
                for server, name in ((server, name) for server in (TOP, RESOLVER) for name in NAMES):
                    reply = server.query(name, "A", flags=dns.flags.RD, want_dnssec=True)
                    results["answered" if reply.answer else f"{reply.rcode().name} for {name} at {server.host}"] += 1

        with ExitStack() as stack:
            product = Product(tmp_path, options=["--console", "off"])
            product.dns = TOP
            stack.callback(product.stop)
            product.start()
            cli = Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path)})
            cli.ok("zone", "create", PRIVATE_ROOT, "--dnssec", "--name-server", f"ns1.{PRIVATE_ROOT}={TOP.host}")
            cli.ok("apply", "-f", "-", stdin=to_yaml(ENDPOINT))
            cli.ok("record", "set", NAMES[1], "A", "192.0.2.2", "--ttl", "2")
            poll_until(lambda: bool(TOP.query(NAMES[0], "A").answer), "the endpoint's record", 30)
            start_unbound(stack, tmp_path)
            time.sleep(1)
            poll_until(lambda: all(resolve(RESOLVER, each, "A") == "secure" for each in NAMES), "secure answers", 30)
            (thread := threading.Thread(target=query)).start()
            stack.callback(thread.join)
            stack.callback(done.set)

            print(cli.ok("zone", "create", CHILD, "--name-server", f"ns1.{PRIVATE_ROOT}", "--yes", *options))
            time.sleep(12)
            assert thread.is_alive(), "a query timed out"
        print(dict(results))
        assert results.keys() == {"answered"}
