"""`dns-api up` serves every RecordSet in examples/hosted."""

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import dns.flags
import pytest
import yaml

from controllers.api.group import RECORD_SETS, ZONES
from lib.kube.config import connect
from tests.product.claim import Claim, claim
from tests.product.harness import Harness, Object
from tests.product.product import ROOT, Up
from tests.product.run import Products
from tests.server.client import records
from tools.control_plane import binary_dir

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

DOMAIN = "example.com"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A copy of the example zone that may be changed."""
    return Path(shutil.copytree(ROOT / "examples" / "hosted", tmp_path / "manifests"))


@pytest.fixture
def example_product(folder: Path, products: Products) -> Iterator[Up]:
    """Start the product with the copy as its manifest directory."""
    if binary_dir() is not None:
        pytest.skip("only `dns-api up` loads a manifest directory")
    with products.run("-f", str(folder)) as product:
        yield product


async def test_every_example_is_served(example_product: Up, folder: Path) -> None:
    claims = [each for each in documents(folder) if each["kind"] == "RecordSet"]
    async with connect(example_product.kubeconfig) as client:
        harness = Harness(client, example_product.dns, "default", DOMAIN)
        await harness.until_programmed(ZONES, DOMAIN)
        await harness.until_all_programmed(RECORD_SETS, {each["metadata"]["name"] for each in claims})
        cuts = [each["spec"]["name"] for each in claims if each["spec"]["type"] == "NS"]
        for each in map(claim_of, claims):
            reply = harness.query(each.owner, each.type)
            below = any(each.owner == cut or each.owner.endswith(f".{cut}") for cut in cuts)
            if not below:
                assert records(reply.answer) == each.records(DOMAIN)
            elif each.type == "NS":
                assert records(reply.authority) == each.records(DOMAIN)
                assert not reply.flags & dns.flags.AA
            else:
                assert each.records(DOMAIN) <= records(reply.additional)

        edited = claim("api", "A", "192.0.2.99", ttl=60)
        replace_in(folder, "192.0.2.20", "192.0.2.99")
        await harness.until_exists(RECORD_SETS, "api-a.example.com", lambda obj: obj["metadata"]["generation"] == 2)
        await harness.until_programmed(RECORD_SETS, "api-a.example.com")
        harness.assert_answered([edited])


def replace_in(folder: Path, old: str, new: str) -> None:
    (path,) = [path for path in folder.glob("*.yaml") if old in path.read_text()]
    path.write_text(path.read_text().replace(old, new))


def documents(folder: Path) -> Iterator[Object]:
    for path in sorted(folder.glob("*.yaml")):
        yield from yaml.safe_load_all(path.read_text())


def claim_of(obj: Object) -> Claim:
    """Convert a RecordSet manifest to a Claim."""
    spec = obj["spec"]
    return claim(spec["name"], spec["type"], *_values(spec), ttl=spec["ttl"])


def _values(spec: dict[str, Any]) -> list[str]:
    match spec:
        case {"a": {"addresses": found}} | {"aaaa": {"addresses": found}} | {"ns": {"nameServers": found}}:
            return list(found)
        case {"txt": {"values": found}}:
            return list(found)
        case {"cname": {"target": target}}:
            return [target]
        case {"mx": {"records": found}}:
            return [f"{each['preference']} {each['exchange']}" for each in found]
        case {"caa": {"records": found}}:
            return [f"{each['flags']} {each['tag']} {each['value']}" for each in found]
    raise AssertionError(spec)
