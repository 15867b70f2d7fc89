"""The opt-in console behind a single sign-on proxy."""

from tests.helm.chart import CONSOLE_GROUPS, container, render_error
from tests.helm.rbac import granted_permissions
from tools.chart import render

CONSOLE = "dns-api-console"


def test_console_can_only_act_as_its_groups() -> None:
    manifests = render(*CONSOLE_GROUPS)
    assert {str(each) for each in granted_permissions(manifests, CONSOLE)} == {
        "impersonate users dns-api-console",
        "impersonate groups dns-api:shop-team",
        "impersonate groups dns-api:system:masters",
        "impersonate userextras/person.authentication.k8s.io",
    }
    editors = granted_permissions(manifests, "dns-api:shop-team")
    assert {each.namespace for each in editors} == {"shop"}
    assert {each.resource for each in editors if each.verb == "create"} == {
        "recordsets",
        "endpointrecordsets",
        "syncstates",
    }
    viewers = granted_permissions(manifests, "dns-api:system:masters")
    assert {(each.verb, each.namespace) for each in viewers} == {(each, None) for each in ("get", "list", "watch")}
    assert "aggregate-to" not in str(manifests)
    arguments = container(manifests, "console")["args"]
    assert arguments[-2:] == ["--proxy-group=shop-team=shop", "--proxy-group=system:masters="]


def test_console_is_opt_in_and_needs_a_known_role() -> None:
    assert CONSOLE not in str(render())
    assert "role" in render_error("console.groups[0].name=a", "console.groups[0].role=cluster-admin")
