"""Run the conformance suite against real servers: over RFC 2136, and through `external-dns --webhook-server`."""

import os
import subprocess
import sys

import pytest

from bench.external_dns import find_binary
from tools.process import ROOT


def run_suite(selection: str, **environment: str) -> None:
    # The namespace frees the fixed port of external-dns, and keeps the servers from reaching the network.
    command = ["tools/with-netns", sys.executable, "-m", "pytest", "-q", "--tb=short", "--show-capture=no"]
    command += ["tests/conformance", "-m", "", "-k", selection]
    subprocess.check_call(command, cwd=ROOT, env=os.environ | environment)


@pytest.mark.parametrize("server", ["bind", "knot", "powerdns"])
def test_rfc2136(server: str) -> None:
    run_suite("rfc2136", DNS_API_RFC2136_SERVER=server)


@pytest.mark.timeout(5400)
@pytest.mark.parametrize("service", ["powerdns", "route53", "route53-private"])
def test_webhook(service: str) -> None:
    # moto 5.2 claims that a deleted record set "already exists" if it is created again unchanged, as a rollback does.
    selection = "webhook" if service == "powerdns" else "webhook and not rolled_back"
    run_suite(selection, DNS_API_WEBHOOK_SERVICE=service, DNS_API_EXTERNAL_DNS=str(find_binary()))
