"""Which checks `doctor` runs."""

from dns_api.operations.diagnose.doctor.checks import build_checks, run_check
from dns_api.operations.diagnose.doctor.report import is_healthy
from dns_api.operations.read.reader import Reader
from lib.kube.client import Client
from tests.lib.kube.fake_api import FakeApi, error_response
from tests.lib.kube.fake_api_fixtures import api, client

__all__ = ["api", "client"]


async def test_cluster_without_dns_api_gets_one_failure(api: FakeApi, client: Client) -> None:
    api.intercept(lambda _: error_response(404, "NotFound", "404 page not found"))
    ((name, check),) = (await build_checks(Reader(client, "default"), "dns-api-system")).items()
    (finding,) = await run_check(name, check)
    assert not is_healthy([finding])
