"""Serve and import the example zones and the real root zone."""

import subprocess
import sys
from pathlib import Path

import dns.name
import dns.rcode
import dns.rdatatype
import pytest
import yaml

from controllers.api.group import RECORD_SETS, ZONES
from lib.kube.config import connect
from tests.product.conftest import new_harness
from tests.product.harness import Object
from tests.product.product import ROOT, Up
from tests.product.real_zone import PROBE, AnswerChecker, RealZone
from tests.product.server_process import run_server
from tests.support.data import ZONE_NAMES, find_zone_file

IMPORTED = "corp.example"
LIMIT_S = 300.0
PARTIAL_IMPORT = 3
"""Exit code of an import that skipped records."""

pytestmark = [pytest.mark.real_process, pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.mark.parametrize("zone_name", ZONE_NAMES)
def test_served_zone_matches_zone_file(zone_name: str, tmp_path: Path) -> None:
    path = find_zone_file(zone_name)
    zone = RealZone(path)
    with run_server(tmp_path, "--zonefile", str(path)) as server:
        checker = AnswerChecker(zone, server.dns)
        for rrset in zone.rrsets():
            checker.check(rrset)
            checker.check_cname(rrset)
            checker.check_wildcard(rrset)
        for name in zone.non_terminals:
            checker.check_non_terminal(name)
        assert server.stop() == 0


async def test_imported_zone_matches_zone_file(own_product: Up, tmp_path: Path) -> None:
    path = find_zone_file(IMPORTED)
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        claims = imported(path, harness.namespace, tmp_path / "manifests.yaml")
        run("apply", "-f", str(tmp_path / "manifests.yaml"), "--kubeconfig", str(own_product.kubeconfig))
        await harness.until_programmed(ZONES, IMPORTED)
        await harness.until_all_programmed(RECORD_SETS, {each["metadata"]["name"] for each in claims}, LIMIT_S)

    zone = RealZone(path)
    checker = AnswerChecker(zone, harness.server, joined=True)
    for each in claims:
        rrset = zone.find(owner_of(each, zone.origin), dns.rdatatype.from_text(each["spec"]["type"]))
        assert rrset is not None
        checker.check(rrset)
        checker.check_cname(rrset)
        checker.check_wildcard(rrset)
    assert checker.query(dns.name.from_text(PROBE, zone.origin), dns.rdatatype.A).rcode() == dns.rcode.NXDOMAIN


def imported(path: Path, namespace: str, target: Path) -> list[Object]:
    """Import a master file and return the RecordSets among the manifests."""
    run(
        *("zone", "import", str(path), "--with-zone-class", "-n", namespace, "--output-file", str(target)),
        code=PARTIAL_IMPORT,
    )
    manifests = yaml.load_all(target.read_text(), Loader=yaml.CSafeLoader)
    return [each for each in manifests if each["kind"] == "RecordSet"]


def owner_of(claim: Object, origin: dns.name.Name) -> dns.name.Name:
    owner: str = claim["spec"]["name"]
    return origin if owner == "@" else dns.name.from_text(owner, origin)


def run(*args: str, code: int = 0) -> None:
    """Run `dns-api` in a subprocess and check its exit code."""
    done = subprocess.run(
        [sys.executable, "-m", "dns_api.cli.main", *args], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == code, done.stderr
