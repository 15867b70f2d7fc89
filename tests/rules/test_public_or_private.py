"""Only `controllers/api/zone_tree.py` decides whether a zone is public or private."""

import re
from typing import Final

import pytest

from tests.rules.source import sources

DECIDING_MODULE: Final = "controllers.api.zone_tree"
INGREDIENTS: Final = {
    r"\bspec\.reachable_from\b|\"reachableFrom\"": {
        # These pass the declared value to zone_tree.
        "controllers.core.declaration.zone_rule",
        "controllers.core.webhook.claims",
        # These show or write the field.
        "dns_api.cli.zone.lifecycle_command",
        "dns_api.cli.zone.settings_command",
        "dns_api.operations.zones.creation",
        "dns_api.operations.zones.parent",
    },
    # These only notice that the status has changed.
    r"\bstatus\.reachable_from\b": {
        "controllers.apps.endpoint.watches",
        "controllers.apps.include.controller",
        "controllers.core.delegation.controller",
        "controllers.core.zoneunit.controller",
        # This one indexes the candidates by their status, and then asks zone_tree about each.
        "controllers.core.webhook.warnings",
    },
    r"(\bis|\bis not|==|!=|\bin) \(?ReachableFrom\.": set(),
    # These ask whether a provider has accounts, or can have two zones on one server.
    r"\.is_cloud\b": {"dns_api.operations.zones.connection", "controllers.apps.endpoint.status.reach"},
    # Health checks and aliases must not contact any special-purpose address, which is a stricter question.
    r"\.is_global\b": {"controllers.providers.shared.health.networks"},
}
"""Each pattern from which code could guess the answer, with the modules that use it for another purpose."""


@pytest.mark.parametrize("pattern", INGREDIENTS)
def test_other_modules_do_not_guess(pattern: str) -> None:
    users = {each.module for each in sources() if re.search(pattern, without_prose(each.text))}
    assert users - {DECIDING_MODULE} == INGREDIENTS[pattern], "ask zone_tree.Servers instead"


def without_prose(text: str) -> str:
    return re.sub(r'""".*?"""|# [^\n]*', "", text, flags=re.DOTALL)
