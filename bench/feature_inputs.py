"""Inputs for `bench.features`, drawn from a seed so that no code is tuned to them."""

import random
import string
from collections.abc import Iterator
from ipaddress import IPv4Network
from typing import Any, Final

NETWORK: Final = IPv4Network("10.0.0.0/16")
SHARED_ADDRESS: Final = "10.0.255.1"
"""The address of a load balancer, which a tenth of the records have."""


def zone_file(rng: random.Random, domain: str, record_sets: int) -> str:
    """Return a zone like a company's: mostly hosts, with aliases, mail, services and names of one to three labels."""
    lines = [f"$ORIGIN {domain}.", "$TTL 300", "@ SOA ns1 hostmaster 1 7200 900 1209600 60", "@ NS ns1"]
    lines += ["ns1 A 127.0.0.1", "www A 10.0.255.2", "web CNAME www"]
    parents = ["", "", *(f".{_label(rng)}" for _ in range(4)), f".{_label(rng)}.{_label(rng)}"]
    hosts = ["www"]
    for number in range(record_sets):
        name, target = f"{_label(rng)}-{number}{rng.choice(parents)}", rng.choice(hosts)
        choices = {
            f"{name} A {NETWORK[rng.randrange(1, 60_000)]}": 40,
            f"{name} A {SHARED_ADDRESS}": 10,
            f"{name} AAAA 2001:db8::{number:x}": 10,
            f"{name} CNAME {target}": 20,
            f'{name} TXT "{_label(rng)}={rng.randbytes(rng.choice((8, 100))).hex()}"': 10,
            f"{name} MX 10 {target}": 4,
            f"_{_label(rng)}._tcp.{name} SRV 0 5 443 {target}": 4,
            f"*.{name} A {SHARED_ADDRESS}": 2,
        }
        (line,) = rng.choices(list(choices), list(choices.values()))
        lines.append(line)
        if line.startswith(f"{name} A "):
            hosts.append(name)
    return "\n".join(lines) + "\n"


def ingresses(rng: random.Random, domain: str, count: int) -> Iterator[dict[str, Any]]:
    """Yield Ingresses with one hostname each, behind one load balancer."""
    for number in range(count):
        yield {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "Ingress",
            "metadata": {
                "namespace": "default",
                "name": f"app-{number}",
                "annotations": {"external-dns.kubernetes.io/target": SHARED_ADDRESS},
            },
            "spec": {"rules": [{"host": f"{_label(rng)}-{number}.{domain}"}]},
        }


def _label(rng: random.Random) -> str:
    return "".join(rng.choices(string.ascii_lowercase, k=rng.randint(3, 9)))
