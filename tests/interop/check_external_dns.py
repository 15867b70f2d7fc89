"""Compare dns-api with external-dns, and follow the migration guide.

Builds external-dns in .tools unless DNS_API_EXTERNAL_DNS names a binary. The scenario then runs in a network namespace.
DNS_API_EXTERNAL_DNS_VERSION selects another release, or with `newest` the latest one.
"""

import os
import re
import subprocess
import sys

import pytest

from bench.external_dns import DEFAULT_VERSION, MODULE, find_binary
from dns_api.operations.imports.external_dns.flags import CURRENT_FLAGS
from tests.interop.go_modules import GATEWAY_API, crd_directory, download_module
from tools.process import ROOT

VERSION = os.environ.get("DNS_API_EXTERNAL_DNS_VERSION") or DEFAULT_VERSION
if VERSION == "newest":
    VERSION = download_module(f"{MODULE}@latest")["Version"]
EXTERNAL_DNS = f"{MODULE}@{VERSION}"
ISTIO = "istio.io/api@v1.32.2"
TRAEFIK = "github.com/traefik/traefik/v3@v3.8.3"


@pytest.mark.timeout(5400)
def test_every_flag_is_classified() -> None:
    usage = subprocess.check_output([find_binary(VERSION), "--help"], stderr=subprocess.STDOUT, text=True)
    assert set(re.findall(r"^ {2,6}--(?:\[no-\])?([\w-]+)", usage, re.MULTILINE)) == set(CURRENT_FLAGS)


@pytest.mark.timeout(5400)
@pytest.mark.parametrize("module", ["scenario", "switch", "installations", "twin", "beside"])
def test_dns_api_replaces_external_dns(module: str) -> None:
    print(f"Comparing with {EXTERNAL_DNS}")
    # Only the experimental channel also serves the versions that older releases read.
    channel = crd_directory(GATEWAY_API) / "experimental"
    crds = [
        channel / f"gateway.networking.k8s.io_{each}.yaml"
        for each in ("gateways", "httproutes", "grpcroutes", "tlsroutes", "tcproutes", "udproutes", "listenersets")
    ]
    crds.append(crd_directory(EXTERNAL_DNS) / "standard")
    crds.append(crd_directory(ISTIO, "kubernetes") / "customresourcedefinitions.gen.yaml")
    crds += crd_directory(TRAEFIK, "docs/content/reference/dynamic-configuration").glob("traefik.io_ingressroute*.yaml")
    inputs = {"DNS_API_EXTERNAL_DNS": str(find_binary(VERSION)), "DNS_API_SOURCE_CRDS": ",".join(map(str, crds))}
    command = [
        sys.executable,
        "-m",
        "tests.cluster",
        "-vv",
        "--tb=short",
        "--show-capture=stdout",
        "-rP",
        f"tests/interop/external_dns/{module}.py",
    ]
    subprocess.check_call(command, cwd=ROOT, env=os.environ | inputs)
