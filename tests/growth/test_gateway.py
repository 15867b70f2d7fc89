"""The cost of parsing the update gateway's HTTP requests."""

from base64 import b64encode
from contextlib import suppress
from functools import partial

import dns.name
import orjson
import pytest

from controllers.apps.update.dyndns import BadRequestError, parse_request
from controllers.apps.update.message import RejectedError
from controllers.apps.update.powerdns_patch import order_update, parse_patch
from tests.growth.documents import Grow, list_growths
from tests.growth.steps import ON_ONE_WORKER, StepCounter

pytestmark = [pytest.mark.slow, ON_ONE_WORKER]


@pytest.mark.parametrize(("kind", "content"), [("A", "10.0.0.1"), ("PTR", "a.example.com."), ("TXT", '"a"')])
async def test_powerdns_patch_has_linear_cost(kind: str, content: str) -> None:
    rrset = {"name": "a.example.com.", "type": kind, "changetype": "REPLACE", "ttl": 60}
    base = rrset | {"records": [{"content": content}]}
    sample = base | {"comments": [{"content": "a", "account": "a"}]}

    async def send(grow: Grow, size: int) -> int:
        with suppress(RejectedError):
            order_update(list(parse_patch(orjson.dumps(grow(size)), dns.name.from_text("example.com"))))
        return 0

    with StepCounter().instrument() as steps:
        for name, grow in list_growths({"rrsets": [sample]}, {"rrsets": [base]}):
            assert not await steps.is_superlinear(partial(send, grow)), name


async def test_dyndns_query_has_linear_cost() -> None:
    authorization = f"Basic {b64encode(b'key.default:password').decode()}"

    async def send(grow: Grow, size: int) -> int:
        with suppress(BadRequestError):
            parse_request(authorization, [(name, ",".join(values)) for name, values in grow(size).items()], "::1")
        return 0

    with StepCounter().instrument() as steps:
        for name, grow in list_growths({"hostname": ["a.example.com"], "myip": ["10.0.0.1"]}):
            assert not await steps.is_superlinear(partial(send, grow)), name
