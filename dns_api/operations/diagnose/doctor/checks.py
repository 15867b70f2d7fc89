"""The list of checks, and running one of them."""

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Final

from controllers.api.group import ZONES
from dns_api.operations.diagnose.doctor.audit import check_proxy, check_records
from dns_api.operations.diagnose.doctor.features import check_features
from dns_api.operations.diagnose.doctor.hostnames import check_hostnames
from dns_api.operations.diagnose.doctor.installation import (
    check_admission,
    check_crds,
    check_lease,
    check_providers,
    check_webhook,
)
from dns_api.operations.diagnose.doctor.missing_zones import check_missing_zones
from dns_api.operations.diagnose.doctor.ownership import check_ownership
from dns_api.operations.diagnose.doctor.privacy import check_privacy
from dns_api.operations.diagnose.doctor.published import check_zones
from dns_api.operations.diagnose.doctor.rbac import check_rbac
from dns_api.operations.diagnose.doctor.rebuild import check_rebuild
from dns_api.operations.diagnose.doctor.report import failed, from_api_error, skipped
from dns_api.operations.diagnose.doctor.services import check_services
from dns_api.operations.diagnose.doctor.settings import check_earlier_credentials, check_transfers
from dns_api.operations.diagnose.doctor.storage import check_storage
from dns_api.operations.diagnose.doctor.takeovers import check_takeovers
from dns_api.operations.diagnose.doctor.zones import (
    check_dnssec,
    check_moves,
    check_objects,
    check_servers,
)
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.identity import has_role
from dns_api.operations.read.pause import read_pause
from dns_api.operations.read.reader import Reader
from lib.kube.client import Client
from lib.kube.errors import KubeError, ResourceNotServed

type Check = Callable[[], AsyncIterator[Finding]]
_INSTALLATION_CHECKS: Final = (
    "definitions",
    "providers",
    "admission",
    "webhook",
    "rights",
    "manager",
    "servers",
    "services",
)


async def build_checks(reader: Reader, system: str) -> dict[str, Check]:
    """Return the checks that apply to the user, by name."""
    checks = _build_all_checks(reader, system)
    if await _is_api_missing(reader.client):  # Every other check would fail for the same reason.
        return {"installation": _report_missing_api}
    if not await has_role(reader.client):
        return checks
    own = {name: check for name, check in checks.items() if name not in _INSTALLATION_CHECKS}
    return {"installation": lambda: _skip_installation(reader.client, system)} | own


async def _is_api_missing(client: Client) -> bool:
    try:
        await client.get_raw(f"/apis/{ZONES.api_version}")
    except KubeError as error:
        return isinstance(error, ResourceNotServed)
    return False


async def _report_missing_api() -> AsyncIterator[Finding]:
    fix = "install the chart, or select another cluster with --context"
    yield failed("installation", "this cluster", "dns-api is not installed", fix)


async def _skip_installation(client: Client, system: str) -> AsyncIterator[Finding]:
    if pause := await read_pause(client, system):
        yield failed("manager", "dns-api up", pause.problem, f"tell the server's owner: {pause.fix}")
    message = "your role covers only zones and records"
    yield skipped("installation", "dns-api up", message, "ask the server's owner to run `dns-api doctor`")


def _build_all_checks(reader: Reader, system: str) -> dict[str, Check]:
    """Return the checks in the order of the report. The installation is first, because its faults make objects fail too."""
    client, namespace = reader.client, reader.namespace
    return {
        "storage": lambda: check_storage(client),
        "definitions": lambda: check_crds(client),
        "providers": lambda: check_providers(client),
        "admission": lambda: _as_iterator(check_admission(client, namespace)),
        "webhook": lambda: check_webhook(client, system),
        "rights": lambda: check_rbac(client, system),
        "manager": lambda: _as_iterator(check_lease(client, system)),
        "servers": lambda: check_servers(client, system),
        "services": lambda: check_services(client, system),
        "features": lambda: check_features(reader, system),
        "objects": lambda: check_objects(reader),
        "missing zones": lambda: check_missing_zones(reader),
        "moves": lambda: check_moves(reader),
        "privacy": lambda: check_privacy(reader),
        "transfers": lambda: check_transfers(reader),
        "credentials": lambda: check_earlier_credentials(reader),
        "ownership": lambda: check_ownership(reader),
        "takeovers": lambda: check_takeovers(reader),
        "rebuild": lambda: check_rebuild(reader),
        "hostnames": lambda: check_hostnames(reader),
        "audit": lambda: check_records(reader),
        "proxy": lambda: check_proxy(reader),
        "zones": lambda: check_zones(reader, system),
        "dnssec": lambda: check_dnssec(reader),
    }


async def _as_iterator(finding: Awaitable[Finding]) -> AsyncIterator[Finding]:
    yield await finding


async def run_check(name: str, check: Check) -> list[Finding]:
    """Run one check. An API error becomes a finding, so the remaining checks still run."""
    findings: list[Finding] = []
    try:
        async for each in check():
            findings.append(each)  # Keep the findings that precede an error.
    except KubeError as error:
        findings.append(from_api_error(name, "the API", error))
    return findings
