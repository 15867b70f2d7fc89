"""Which addresses and host names are private data."""

import pytest

from lib.base.private import is_local_name, is_private_target


@pytest.mark.parametrize(
    "value",
    [
        *("10.0.0.20", "100.64.0.1", "fd00::1", "fe80::1", "::ffff:192.168.1.1", "127.0.0.1", "0.0.0.0"),
        *("localhost", "LB1.Corp.Internal.", "nas.lan", "web.shop.svc.cluster.local", "web.shop.svc"),
        "ip-10-0-0-1.eu-west-1.compute.internal",
        "internal-k8s-admin-123.eu-west-1.elb.amazonaws.com",
        "dualstack.internal-admin-123.cn-north-1.elb.amazonaws.com.cn",
        "internal-admin-123.eusc-de-east-1.elb.amazonaws.eu",
        "vpce-0a1b-c2d3.vpce-svc-0e4f.eu-west-1.vpce.amazonaws.com",
    ],
)
def test_private_target(value: str) -> None:
    assert is_private_target(value)


@pytest.mark.parametrize(
    "value",
    [
        *(
            "",
            "203.0.113.53",
            "2001:db8::1",
            "internal.example.com",
            "internal-lb.example.net",
            "milan",
            "localhost.org",
        ),
        "k8s-internal-123.eu-west-1.elb.amazonaws.com",
        "internal-admin.eu-west-1.elb.amazonaws.com.example.net",
    ],
)
def test_other_target(value: str) -> None:
    assert not is_private_target(value)


def test_name_of_an_internal_service_does_not_make_a_name_server_local() -> None:
    assert not is_local_name("internal-ns-1.eu-west-1.elb.amazonaws.com")
