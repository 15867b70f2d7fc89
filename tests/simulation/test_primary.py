"""The simulator's primary gives the same results as real servers."""

from pathlib import Path
from random import Random

import dns.message
import dns.query
import dns.update
import pytest

from tests.controllers.providers.rfc2136.servers import KEY, SERVERS, TIMEOUT_S, Record
from tests.effort import SEED, effort
from tests.simulator.primary import FakePrimary
from tests.support.name_servers import HOST

DOMAIN = "example.test"
VALUES = {"A": ["192.0.2.1", "192.0.2.2"], "TXT": ['"one"', '"two"'], "CNAME": ["target.example.net."]}


def random_update(choices: Random) -> dns.update.UpdateMessage:
    update = dns.update.UpdateMessage(DOMAIN, keyring=KEY)
    for verb in choices.choices(("present", "absent", "delete", "add", "add"), k=2):
        name, rdtype = choices.choice("ab"), choices.choice(list(VALUES))
        details = [rdtype, choices.choice(VALUES[rdtype])]
        if verb == "add":
            update.add(name, 60, *details)
        else:
            getattr(update, verb)(name, *details[: choices.randint(0, 1 if verb == "absent" else 2)])
    return update


def without_soa(records: set[Record]) -> set[Record]:
    return {each for each in records if each[1] != "SOA"}


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["bind", "knot"])
def test_updates_have_the_same_effect(kind: str, tmp_path: Path) -> None:
    real, fake, choices = SERVERS[kind](tmp_path), FakePrimary(0), Random(SEED or 0)
    fake.add_zone(DOMAIN)
    try:
        real.add_zone(DOMAIN)
        for _ in range(effort(100, full=1000)):
            update = random_update(choices)
            rcode = dns.query.tcp(update, HOST, TIMEOUT_S, real.port).rcode()
            (reply,) = fake.respond(update.to_wire())
            assert dns.message.from_wire(reply, keyring=False).rcode() == rcode, update
            assert without_soa(fake.records(DOMAIN)) == without_soa(real.records(DOMAIN)), update
    finally:
        real.stop()
