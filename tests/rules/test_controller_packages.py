"""Each controller has its own package, and only those packages register watches or patch objects."""

import re
from collections import Counter
from pathlib import Path

from controllers.registry import REGISTRATIONS
from tests.rules.source import ROOT, sources

PROVIDERS = ROOT / "controllers/providers"
PACKAGES = {
    ROOT / "controllers/core/zoneunit",
    ROOT / "controllers/audit",
    ROOT / "controllers/core/validation",
    ROOT / "controllers/core/waiver",
    ROOT / "controllers/core/delegation",
    ROOT / "controllers/core/move",
    ROOT / "controllers/apps/endpoint",
    ROOT / "controllers/apps/endpoint/status",
    *(PROVIDERS / each.name / role for each in REGISTRATIONS for role in ("zoneunit", "zoneclass")),
    *(path.parent for path in PROVIDERS.glob("*/identity/controller.py")),
    *(path.parent for path in ROOT.glob("controllers/apps/*/controller.py")),
}


def count_by_package(pattern: str) -> Counter[Path]:
    """Count matches in `controllers`, except in the kind-independent runtime."""
    return Counter(
        source.path.parent
        for source in sources("controllers")
        if not source.module.startswith("controllers.runtime")
        for _ in re.finditer(pattern, source.text)
    )


def test_each_controller_package_creates_one_controller() -> None:
    created = count_by_package(r"\bController\(")
    assert {package: created[package] for package in PACKAGES} == dict.fromkeys(PACKAGES, 1)


def test_controllers_of_zones_and_identities_report_their_errors() -> None:
    expected = {each for each in PACKAGES if each.name in ("zoneunit", "identity")}
    assert expected <= set(count_by_package(r"\breport_error="))


def test_only_controller_packages_register_watches() -> None:
    assert set(count_by_package(r"\.watch\([^)]*,")) == PACKAGES


def test_only_controller_packages_send_patches() -> None:
    senders = set(count_by_package(r"\b(send_patch(es)?|patch_json|patch_merge)\("))
    senders -= {PROVIDERS.parent / "derived"}  # It writes on behalf of the controllers that call it.
    assert {each for each in PACKAGES if each.is_relative_to(PROVIDERS)} <= senders <= PACKAGES


def test_route53_and_cloudflare_use_the_same_file_names() -> None:
    route53, cloudflare = (
        {path.relative_to(PROVIDERS / name) for path in (PROVIDERS / name).rglob("*.py")}
        for name in ("route53", "cloudflare")
    )
    routing_policies = {Path("routing.py"), Path("record_group.py")}
    aliases = {Path("alias.py")}  # At Cloudflare, an alias is an ordinary CNAME.
    searches = {Path("ownership_scan.py")}  # Cloudflare has filters instead
    iam_fallbacks = {Path("permissions.py")}
    single_records = {Path("desired.py"), Path("found.py")}  # Route 53 stores whole record sets.
    only_cloudflare = single_records | {Path("proxy.py")}
    assert route53 - routing_policies - aliases - searches - iam_fallbacks == cloudflare - only_cloudflare
