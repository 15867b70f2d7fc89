"""The routing fields of the record form."""

import pytest

from dns_api.cli.console.routing import routing_form
from lib.base.untrusted.yaml import decode_yaml


@pytest.mark.parametrize("identifier", ["eu", "n", "08", "1e3"])
def test_yaml_field_keeps_an_identifier_as_text(identifier: str) -> None:
    routing = {"latency": [{"id": identifier, "region": "eu-west-1"}]}
    assert decode_yaml(routing_form({"options": {"routing": routing}})["routing"].encode()) == routing
