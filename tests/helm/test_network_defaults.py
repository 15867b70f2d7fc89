"""Chart defaults for response rate limiting and webhook draining."""

import pytest

from tests.helm.chart import container, find_object
from tools.chart import render

pytestmark = pytest.mark.slow

LOOPBACK = ["127.0.0.0/8", "::1/128"]


@pytest.mark.parametrize(
    ("settings", "exempt"),
    [
        ([], []),
        (["service.type=NodePort"], []),
        (["service.type=LoadBalancer"], LOOPBACK),
        (["service.type=NodePort", "service.externalTrafficPolicy=Cluster"], LOOPBACK),
        (["service.externalIPs={192.0.2.53}", "service.externalTrafficPolicy=Cluster"], LOOPBACK),
        (["service.type=LoadBalancer", "rateLimitExempt={10.244.0.0/16}"], ["10.244.0.0/16"]),
    ],
)
def test_private_networks_are_not_exempt_behind_source_nat(settings: list[str], exempt: list[str]) -> None:
    manifests = render("providers.hosted.enabled=true", *(f"providers.hosted.server.{each}" for each in settings))
    args = container(manifests, "server")["args"]

    assert [each.partition("=")[2] for each in args if each.startswith("--rate-limit-exempt=")] == exempt
    assert "--rate-limit-slip=1" in args


@pytest.mark.parametrize(
    ("value", "flag"),
    [
        ("minimalResponses=true", "--minimal-responses"),
        ("rotateAddresses=true", "--rotate-addresses"),
        ("followCnames=false", "--no-follow-cnames"),
    ],
)
def test_answer_values_set_only_their_own_flag(value: str, flag: str) -> None:
    manifests = render("providers.hosted.enabled=true", f"providers.hosted.server.{value}")

    assert {"--minimal-responses", "--rotate-addresses", "--no-follow-cnames"} & {
        *container(manifests, "server")["args"]
    } == {flag}


@pytest.mark.parametrize(
    ("values", "turned_off"),
    [
        (["serverGroups.lan.replicas=1"], set()),
        (["serverGroups.lan.followCnames=false"], {"dns-api-server-group-lan"}),
        (["server.followCnames=false", "serverGroups.lan.followCnames=true"], {"dns-api-server"}),
    ],
)
def test_each_group_follows_cnames_unless_it_is_turned_off(values: list[str], turned_off: set[str]) -> None:
    manifests = render("providers.hosted.enabled=true", *(f"providers.hosted.{each}" for each in values))
    pods = {
        name: find_object(manifests, "Deployment", name)["spec"]["template"]["spec"]
        for name in ("dns-api-server", "dns-api-server-group-lan")
    }

    assert {name for name, pod in pods.items() if "--no-follow-cnames" in pod["containers"][0]["args"]} == turned_off


def test_the_grace_period_covers_the_drain_delay() -> None:
    manifests = render("manager.drainDelaySeconds=60")
    pod = find_object(manifests, "Deployment", "dns-api-manager")["spec"]["template"]["spec"]

    assert "--drain-delay=60" in container(manifests, "manager")["args"]
    assert pod["terminationGracePeriodSeconds"] >= 60 + 15


def test_a_terminating_server_answers_until_its_udp_flows_are_redirected() -> None:
    """kube-proxy clears the conntrack entries of a terminating pod only after the pod has stopped being ready."""
    server = container(render("providers.hosted.enabled=true"), "server")
    probe = server["readinessProbe"]
    unready_after_s = probe["periodSeconds"] * probe["failureThreshold"]
    (delay_s,) = (int(arg.partition("=")[2]) for arg in server["args"] if arg.startswith("--drain-delay="))

    assert delay_s >= unready_after_s + 5
