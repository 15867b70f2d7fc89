"""Tests for `make test-cloud`, with the fakes in place of the services."""

import asyncio
import os
import re
import sys
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.conformance.accounts import SERVER_ENV
from tests.conformance.drivers import Record, route53_answers
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.cloudflare.fake.answers import served_records
from tests.controllers.providers.cloudflare.fake.record import TextForm
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.support.record_server import serve_records
from tools.process import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

DOMAIN = "throwaway.example"
# The whole suite takes minutes at the services' request rates. These tests use every operation of the drivers.
SAMPLE = "advertised_type or adopted_only or outage or untidy"


@dataclass(frozen=True)
class Account:
    provider: str
    environment: dict[str, str]
    add_record: Callable[[], object]
    is_empty: Callable[[], bool]

    async def run(self, selection: str) -> tuple[int | None, str]:
        """Run the command, but without its set-up, and return the exit status and the output."""
        inherited = {
            name: text for name, text in os.environ.items() if not name.startswith(("AWS_", "PYTEST_", "MAKE"))
        }
        process = await asyncio.create_subprocess_exec(
            *("make", "--old-file=setup", "test-cloud", f"BIN={Path(sys.executable).parent}"),
            *(f"PROVIDER={self.provider}", f"ZONE={DOMAIN}", f"ONLY={selection}"),
            cwd=ROOT,
            env=inherited | self.environment,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        output, _ = await process.communicate()
        return process.returncode, output.decode()


@pytest.fixture(params=["route53", "cloudflare"])
async def account(request: pytest.FixtureRequest) -> AsyncIterator[Account]:
    if request.param == "route53":
        with serving(FakeAws()) as aws:
            account = _route53_account(aws)
            (zone_id,) = aws.route53.zones
            async with _with_name_server(account, lambda: route53_answers(aws.route53.zones[zone_id])):
                yield account
    else:
        async with FakeCloudflare() as fake:
            account = _cloudflare_account(fake)
            async with _with_name_server(account, lambda: served_records(fake.state, *fake.state.zones)):
                yield account


@asynccontextmanager
async def _with_name_server(account: Account, read: Callable[[], Iterable[Record]]) -> AsyncIterator[None]:
    async with serve_records(DOMAIN, read) as address:
        account.environment[SERVER_ENV] = address
        yield


def _route53_account(aws: FakeAws) -> Account:
    aws.identities.add_user(route53.KEY_ID, route53.SECRET, route53.ACCOUNT)
    aws.route53.create_hosted_zone(route53.ACCOUNT, {"Name": DOMAIN, "CallerReference": DOMAIN})
    aws.route53.pending_s = lambda: 3.0  # Long enough for changes to overlap at the default request rate.
    (zone,) = aws.route53.zones.values()
    # An alias has no values, and must count as a record nonetheless.
    target = {"HostedZoneId": "Z1", "DNSName": "lb.example.net.", "EvaluateTargetHealth": "false"}
    return Account(
        "route53",
        {**route53.runtime_credentials(), "AWS_ENDPOINT_URL": aws.url},
        lambda: zone.apply([("CREATE", {"Name": DOMAIN, "Type": "A", "AliasTarget": target})]),
        lambda: aws.route53.zones[zone.id].is_empty,
    )


def _cloudflare_account(fake: FakeCloudflare) -> Account:
    state = fake.state
    state.plan, state.text_form = "free", TextForm.AS_SENT
    account_id = state.add_account()
    state.add_token(cloudflare.TOKEN, account_id)
    zone_id = state.add_zone(account_id, DOMAIN, status="active")
    return Account(
        "cloudflare",
        {"CLOUDFLARE_API_TOKEN": cloudflare.TOKEN, "CLOUDFLARE_BASE_URL": fake.url},
        lambda: state.add_record(zone_id, type="A", name=DOMAIN, content="192.0.2.1"),
        lambda: not state.records[zone_id],
    )


@pytest.mark.parametrize("selection", [SAMPLE, pytest.param("", marks=pytest.mark.endurance)], ids=["sample", "all"])
async def test_suite_passes_and_leaves_the_zone_empty(account: Account, selection: str) -> None:
    status, output = await account.run(selection)
    assert status == 0, output
    assert re.search(r"\d+ passed, \d+ skipped", output), output
    assert account.is_empty()


async def test_zone_with_records_is_refused(account: Account) -> None:
    account.add_record()
    status, output = await account.run(SAMPLE)
    assert status != 0
    assert "is not empty" in output
    assert not account.is_empty()
