"""Dynamic updates from certbot, lego and octodns, and a differential test against BIND."""

import asyncio
import json
import os
import random
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from bench.dns_zone import ORIGIN
from bench.name_server import BIND
from bench.rfc2136 import run_primary
from lib.kube.config import connect
from tests.dns_api.cli.command import Cli
from tests.interop.pebble import certificate_names, run_pebble
from tests.product.conftest import new_harness
from tests.product.product import Product
from tests.product.run import run_product
from tests.product.update.client import create_key
from tools.polling import poll_until

DOMAINS = ("-d", "example.com", "-d", "*.example.com")
SEQUENCES, PARALLEL, MESSAGES = 1000, 50, 4
VALUES = {
    "A": ("192.0.2.1", "192.0.2.2"),
    "AAAA": ("2001:db8::1",),
    "TXT": ("ab", "a b", r'"\255"'),
    "CNAME": ("a.invalid.", "B.invalid.", "b.invalid."),
    "MX": ("10 a.invalid.", "20 a.invalid."),
    "SRV": ("0 0 1 a.invalid.", "0 0 1 A.invalid."),
    "NS": ("a.invalid.", "b.invalid."),
    "TYPE65280": (r"\# 1 00", r"\# 0"),
}


@pytest.fixture(scope="module")
def product(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Product]:
    files = ("-f", "examples/hosted/1-zone-class.yaml", "-f", "examples/hosted/2-zone.yaml")
    with run_product(tmp_path_factory.mktemp("product"), *files) as product:
        Cli({"KUBECONFIG": str(product.kubeconfig)}).ok("wait", "zone/example.com")
        assert isinstance(product, Product)
        yield product
    assert product.logged_errors() == ""


@pytest.fixture
def acme_url(product: Product, tmp_path: Path) -> Iterator[str]:
    with run_pebble(tmp_path, product.dns.port) as url:
        yield url


def new_key(product: Product, *args: str) -> str:
    return Cli({"KUBECONFIG": str(product.kubeconfig)}).ok("key", "create", "--zone=example.com", *args)


def run(folder: Path, *command: str) -> str:
    environment = os.environ | {"PATH": f"{sys.prefix}/bin:{os.environ['PATH']}"}
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=180, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def assert_issued(product: Product, path: Path) -> None:
    assert certificate_names(path) == {"example.com", "*.example.com"}
    assert not product.dns.query("_acme-challenge.example.com", "TXT").answer


def test_certbot_gets_a_wildcard_certificate(product: Product, acme_url: str, tmp_path: Path) -> None:
    (tmp_path / "key.ini").write_text(new_key(product, "certbot", "--acme", "--format=certbot"))
    options = (
        "--dns-rfc2136 --dns-rfc2136-credentials=key.ini --dns-rfc2136-propagation-seconds=0 -n --agree-tos "
        f"--register-unsafely-without-email --config-dir=config --work-dir=work --logs-dir=logs --server={acme_url}"
    )
    run(tmp_path, "certbot", "certonly", *options.split(), *DOMAINS)
    assert_issued(product, tmp_path / "config/live/example.com/cert.pem")
    assert re.search("update applied.*key=certbot.default", product.log.read_text())


@pytest.fixture
def wildcard(product: Product) -> Iterator[None]:
    cli = Cli({"KUBECONFIG": str(product.kubeconfig)})
    cli.ok("record", "add", "*.apps.example.com", "A", "203.0.113.10")
    yield
    # octoDNS would try to delete it, and no key may delete a hand-written record.
    cli.ok("record", "delete", "*.apps.example.com", "A", "--yes")


@pytest.mark.usefixtures("wildcard")
def test_certbot_takes_no_name_from_a_wildcard(product: Product, acme_url: str, tmp_path: Path) -> None:
    (tmp_path / "key.ini").write_text(new_key(product, "shop", "--acme", "--format=certbot"))
    options = (
        "--dns-rfc2136 --dns-rfc2136-credentials=key.ini --dns-rfc2136-propagation-seconds=1 -n --agree-tos "
        f"--register-unsafely-without-email --config-dir=config --work-dir=work --logs-dir=logs --server={acme_url}"
    )
    answers: Counter[str] = Counter()

    def has_stand_ins() -> bool:
        return "shop.apps" in Cli({"KUBECONFIG": str(product.kubeconfig)}).ok("record", "list", "example.com")

    def get_certificate() -> None:
        run(tmp_path, "certbot", "certonly", *options.split(), "-d", "shop.apps.example.com")
        poll_until(lambda: not has_stand_ins(), "the stand-ins to go")

    with ThreadPoolExecutor(1) as pool:
        renewal = pool.submit(get_certificate)
        while not renewal.done():
            for name in ("shop.apps.example.com", "img.shop.apps.example.com"):
                answers[" ".join(str(each[0]) for each in product.dns.query(name, "A").answer)] += 1
        renewal.result()

    assert certificate_names(tmp_path / "config/live/shop.apps.example.com/cert.pem") == {"shop.apps.example.com"}
    assert list(answers) == ["203.0.113.10"], answers


def test_lego_gets_a_wildcard_certificate(product: Product, acme_url: str, tmp_path: Path) -> None:
    script = new_key(product, "lego", "--acme", "--format=lego") + (
        f"RFC2136_SEQUENCE_INTERVAL=1 lego --server={acme_url} -a -m admin@example.com --dns=rfc2136 "
        '--dns.resolvers=$RFC2136_NAMESERVER --dns.disable-cp "$@" run'
    )
    run(tmp_path, "sh", "-c", script, "sh", *DOMAINS)
    assert_issued(product, tmp_path / ".lego/certificates/example.com.crt")


def test_second_octodns_sync_plans_no_change(product: Product, tmp_path: Path) -> None:
    name, secret = re.findall('"(.*)"', new_key(product, "octodns"))
    target = {"host": "127.0.0.1", "port": product.dns.port, "key_name": name, "key_secret": secret}
    providers = {
        "files": {"class": "octodns.provider.yaml.YamlProvider", "directory": ".", "enforce_order": False},
        "target": {"class": "octodns_bind.Rfc2136Provider", **target},
    }
    zones = {"example.com.": {"sources": ["files"], "targets": ["target"]}}
    (tmp_path / "config.yaml").write_text(yaml.safe_dump({"providers": providers, "zones": zones}))
    address = {"type": "A", "values": ["192.0.2.1", "192.0.2.2"]}
    fixed = {
        "": [address, {"type": "MX", "value": {"preference": 1, "exchange": "mx.example.net."}}],
        "long": {"type": "TXT", "value": "x" * 600},
        "ns1": [{"type": "A", "value": "192.0.2.53"}, {"type": "AAAA", "value": "2001:db8::53"}],
    }
    hosts = {f"host{number}": dict(address) for number in range(100)}
    for records in (hosts, {"host0": {"type": "CNAME", "value": "example.com."}, "host1": {**address, "ttl": 5}}):
        (tmp_path / "example.com.yaml").write_text(json.dumps({**fixed, **records}))
        sync = ("octodns-sync", "--config-file=config.yaml", "--doit", "--force")
        assert ["No changes were planned" in run(tmp_path, *sync) for _ in range(2)] == [False, True]


def random_line(rng: random.Random, verb: str, sequence: int) -> str:
    rdtype = rng.choice([*VALUES, "A", "A", "TXT", "CNAME"])
    prefix = rng.choice(["", "", "a.", "A.", "b.a." if rdtype == "NS" else "*."])
    name = "outside.invalid." if rng.random() < 0.01 else f"{prefix}s{sequence}"
    data = [rdtype, rng.choice(VALUES[rdtype])]
    if verb == "add":
        return " ".join([verb, name, rng.choice(["60", "300"]), *data])
    return " ".join([verb, name, *data[: rng.randint(0, 1 if verb == "absent" else 2)]])


async def test_random_sequences_match_bind(product: Product) -> None:
    """Each sequence has its own subtree, so several can run at once."""
    async with connect(product.kubeconfig) as client:
        harness = replace(await new_harness(product, client), domain=ORIGIN.rstrip("."))
        await harness.set_up()
        ours = await create_key(harness, requestsPerSecond=1000)
    assert ours.key is not None
    rng, seen = random.Random(2136), Counter[str]()
    with run_primary(BIND, ours.key) as port:
        bind = replace(ours, port=port)

        async def compare(messages: list[list[str]]) -> set[str]:
            rcodes = await asyncio.gather(*(ours.send(*lines) for lines in messages))
            for lines, rcode in zip(messages, rcodes, strict=True):
                assert rcode == await bind.send(*lines), lines
            seen.update(rcodes)
            content, expected = ({line.lower() for line in each.transfer()} for each in (ours, bind))
            assert content == expected
            return {line.split()[0] for line in content}

        for start in range(0, SEQUENCES, PARALLEL):
            for _ in range(MESSAGES):
                messages = []
                for sequence in range(start, start + PARALLEL):
                    verbs = rng.choices(["present", "absent"], k=rng.choice([0, 0, 1, 2]))
                    verbs += rng.choices(["add", "delete"], k=rng.randint(1, 3))
                    messages.append([random_line(rng, verb, sequence) for verb in verbs])
                names = await compare(messages)
            assert not await compare([[f"delete {name}" for name in names]])
    assert seen.keys() == {"NOERROR", "NXDOMAIN", "YXDOMAIN", "NXRRSET", "YXRRSET", "NOTZONE"}
