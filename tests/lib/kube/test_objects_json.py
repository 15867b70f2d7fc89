import gc

import pytest
from hypothesis import given

from lib.kube.objects import dump_json, parse_json
from tests.lib.kube.strategies import JSON


@given(JSON)
def test_json_round_trip(value: object) -> None:
    assert parse_json(dump_json(value)) == value


@pytest.mark.parametrize("enabled", [True, False])
@pytest.mark.parametrize("body", [b'"%s"' % (b"x" * 100_000), b'["%s"' % (b"x" * 100_000)])
def test_parsing_a_large_body_restores_the_gc_state(body: bytes, enabled: bool) -> None:
    (gc.enable if enabled else gc.disable)()
    try:
        if body.startswith(b"["):
            with pytest.raises(ValueError, match="unexpected end"):
                parse_json(body)
        else:
            assert parse_json(body) == "x" * 100_000
        assert gc.isenabled() is enabled
    finally:
        gc.enable()
