"""Every flag, field and schema that takes an address with a port has the same syntax."""

import json
import re
from ipaddress import ip_address

import pytest
import typer
from hypothesis import given
from hypothesis import strategies as st

from controllers.core.webhook.secondary import validate_zone_kind
from controllers.probe.address import parse_server
from controllers.providers.hosted.parameters import Parameters, parse_parameters
from dns_api.cli.flags import parse_address, parse_listen_address
from dns_api.operations.imports.zone_transfer import TransferError, resolve_server
from dns_api.operations.output.errors import CommandError
from dns_api.operations.zones.primaries import parse_primaries
from lib.base.address import IP_PORT_PATTERN, join_host_port, parse_ip_port, split_host_port
from lib.base.field import Field
from server.transfer.config import parse_peer
from tests.rules.source import ROOT

WITH_PORT = ["192.0.2.1:5300", "192.0.2.1:65535", "[192.0.2.1]:53", "[2001:db8::1]:1", "[::ffff:192.0.2.1]:0053"]
WITHOUT_PORT = ["192.0.2.1", "[192.0.2.1]", "2001:db8::1", "2001:db8::1:53", "[2001:db8::1]", "::1", "1:2:3:4:5:6:7::"]
MALFORMED = [
    *("[::1:1053", "::1]:1053", "[2001:db8::1]53", "[2001:db8::1]:", "[[::1]]:53", "[]:53", "[::1]:53:53"),
    *("[ns.example.com]:53", "192.0.2.1:", "192.0.2.1:65536", "192.0.2.1:-1", "192.0.2.1:+53", "192.0.2.1:dns"),
    *("192.0.2.1:\u0665\u0663", "192.0.2.1: 53", "192.0.2.1 :53", "192.0.2.1:53:53"),
]
ONLY_FOR_LISTENING = [":53", "192.0.2.1:0", "[::1]:0"]


def parser(parse, *arguments):
    def accepts(text):
        try:
            parse(text, *arguments)
        except ValueError, typer.BadParameter, TransferError, CommandError:
            return False
        return True

    return accepts


def zone_class(build):
    servers = {"nameServers": [{"name": "ns1.example.com"}]}
    return lambda text: isinstance(parse_parameters(servers | build([text])), Parameters)


def zone_admission(text):
    return not list(validate_zone_kind(Field("spec", {"secondary": {"primaries": [text]}}), None, None))


def patterns_of(schema, name=""):
    """Yield the name and the pattern of each address field in a JSON schema."""
    if isinstance(schema, list):
        for each in schema:
            yield from patterns_of(each, name)
    elif isinstance(schema, dict):
        if name in ("notify", "resolver", "resolvers", "parentServers") and "pattern" in schema:
            yield name, schema["pattern"]
        for key, each in schema.items():
            yield from patterns_of(each, name if key == "items" else key)


SCHEMAS = {
    "chart": json.loads((ROOT / "helm/values.schema.json").read_text()),
    "Provider": Parameters.model_json_schema(),
}
PATTERNS = {
    f"{source} schema, {name} {index}": re.compile(pattern).search
    for source, schema in SCHEMAS.items()
    for index, (name, pattern) in enumerate(patterns_of(schema))
}
PORT_OPTIONAL = {
    "--notify": parser(parse_peer),
    "name servers to query": parser(parse_server),
    "zone transfer": parser(resolve_server),
    "--primary": parser(lambda text: parse_primaries([text])),
    "ZoneClass notify": zone_class(lambda texts: {"transfer": {"notify": texts}}),
    "ZoneClass resolvers": zone_class(lambda texts: {"resolvers": texts}),
    "Zone primaries": zone_admission,
    **PATTERNS,
}
PORT_REQUIRED = {"--peer": parser(parse_address, "--peer"), "--listen": parser(parse_listen_address, "--listen")}
PLACES = PORT_OPTIONAL | PORT_REQUIRED


@pytest.mark.parametrize("place", PLACES)
def test_every_place_accepts_the_same_addresses(place):
    expected = [
        *WITH_PORT,
        *(WITHOUT_PORT if place in PORT_OPTIONAL else ()),
        *(ONLY_FOR_LISTENING if place == "--listen" else ()),
    ]
    texts = [*WITH_PORT, *WITHOUT_PORT, *ONLY_FOR_LISTENING, *MALFORMED]
    assert [text for text in texts if PLACES[place](text)] == expected


def test_the_schemas_are_among_the_places():
    assert len(PATTERNS) >= 8


@given(st.ip_addresses(), st.none() | st.integers(1, 65535), st.booleans())
def test_a_joined_address_is_read_back_and_matches_the_schema_pattern(address, port, exploded):
    host = address.exploded if exploded else str(address)
    text = join_host_port(host, port)
    assert split_host_port(text) == (host, port)
    assert parse_ip_port(text, 53) == (ip_address(host), port or 53)
    assert re.fullmatch(IP_PORT_PATTERN, text)
