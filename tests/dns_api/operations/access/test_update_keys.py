"""Update keys that would silently cover the wrong names."""

import pytest

from dns_api.operations.access.key_formats import require_kea_reverse_zone
from dns_api.operations.access.update_keys import KeyRequest, _build_scope, _expand_network
from dns_api.operations.output.errors import CommandError
from lib.kube.objects import ObjectKey

pytestmark = pytest.mark.usefixtures("own_namespace")


def test_acme_key_covers_the_apex_of_a_delegated_challenge_zone() -> None:
    assert _build_scope(KeyRequest(ObjectKey("own", "acme"), [], acme=True), "_acme-challenge.z.test")["names"] == ["@"]


def test_every_reverse_network_is_covered_or_explained() -> None:
    assert _expand_network("192.0.2.0/23") == ["2.0.192.in-addr.arpa", "3.0.192.in-addr.arpa"]
    require_kea_reverse_zone("2.0.192.in-addr.arpa")
    with pytest.raises(CommandError, match="whole /24"):
        require_kea_reverse_zone("128/25.113.0.203.in-addr.arpa")
