"""Compare the chart's RBAC permissions with the golden files in `permissions/`.

Regenerate them with `UPDATE_GOLDEN=1 pytest tests/helm/test_rbac.py`.
"""

import os
from pathlib import Path

import pytest

from dns_api.operations.change.predict.state import PARSERS
from tests.helm.chart import PROVIDERS, RBAC_CASES, find_object, names, only_providers
from tests.helm.rbac import Permission, granted_permissions
from tools.chart import NAMESPACE, render

pytestmark = pytest.mark.slow

GOLDEN = Path(__file__).parent / "permissions"
SNAPSHOTS = "hosted.dns.appthrust.io"


def permissions(account: str, *settings: str) -> frozenset[Permission]:
    return granted_permissions(render(*settings), account)


@pytest.mark.parametrize("case", RBAC_CASES)
def test_permissions_match_golden_files(case: str) -> None:
    lines = [
        f"{account}: {permission}"
        for account in ("dns-api-manager", "dns-api-server", "dns-api-update-gateway")
        for permission in sorted(map(str, permissions(account, *RBAC_CASES[case])))
    ]
    text = "".join(f"{line}\n" for line in lines)
    golden = GOLDEN / f"{case}.txt"
    if os.environ.get("UPDATE_GOLDEN"):
        golden.write_text(text, encoding="utf-8")
    assert text == golden.read_text(encoding="utf-8")


def test_view_role_can_list_what_a_plan_reads() -> None:
    role = find_object(render("people.aggregateClusterRoles=true"), "ClusterRole", "dns-api-view")
    listable = {
        (group, resource)
        for rule in role["rules"]
        if "list" in rule["verbs"]
        for group in rule["apiGroups"]
        for resource in rule["resources"]
    }
    # The built-in role has the Namespaces.
    assert {(ref.group, ref.plural) for ref in PARSERS} - listable == {("", "namespaces")}


def test_manager_reads_only_the_listed_tsig_secrets() -> None:
    hosted, value = only_providers("hosted"), "manager.secrets"
    added = permissions("dns-api-manager", *hosted, f"{value}.a={{key}}", f"{value}.b={{*}}")
    assert added - permissions("dns-api-manager", *hosted) == {
        Permission("", "secrets", "get", "a", "key"),
        Permission("", "secrets", "get", "b"),
    }


@pytest.mark.parametrize("namespace", [None, "zones"])
def test_name_server_can_only_read_hosted_zones_and_patch_their_status(namespace: str | None) -> None:
    setting = f"providers.hosted.server.watchNamespace={namespace or ''}"
    expected = {Permission(SNAPSHOTS, "hostedzones", verb, namespace) for verb in ("get", "list", "watch")}
    expected.add(Permission(SNAPSHOTS, "hostedzones/status", "patch", namespace))
    assert permissions("dns-api-server", *only_providers("hosted"), setting) == expected


def test_watch_namespace_uses_a_namespaced_role() -> None:
    manifests = render(*only_providers("hosted"), "providers.hosted.server.watchNamespace=zones")
    (binding,) = (each for each in manifests if each["metadata"]["name"] == "dns-api-server" and "roleRef" in each)
    assert (binding["kind"], binding["metadata"]["namespace"]) == ("RoleBinding", "zones")
    assert binding["subjects"] == [{"kind": "ServiceAccount", "namespace": NAMESPACE, "name": "dns-api-server"}]
    assert not any(each["kind"] == "ClusterRole" and each["metadata"]["name"] == "dns-api-server" for each in manifests)


def test_only_providers_with_credentials_in_secrets_read_them() -> None:
    def verbs(*settings: str) -> set[str]:
        return {each.verb for each in permissions("dns-api-manager", *settings) if each.resource == "secrets"}

    assert verbs(*only_providers("cloudflare")) == {"get"}
    assert verbs(*only_providers("rfc2136")) == {"get"}
    assert verbs(*only_providers("route53", "external", "hosted", "webhook")) == set()


def test_dnssec_adds_only_manager_access_to_secrets_in_the_key_namespace() -> None:
    hosted = only_providers("hosted")
    signing = (*hosted, "providers.hosted.dnssec.enabled=true")
    added = permissions("dns-api-manager", *signing) - permissions("dns-api-manager", *hosted)
    assert added == {
        Permission("", "secrets", verb, "dns-api-keys") for verb in ("list", "watch", "create", "update", "delete")
    }
    assert permissions("dns-api-server", *signing) == permissions("dns-api-server", *hosted)


def test_manager_cannot_write_hosted_zone_status() -> None:
    everything = permissions("dns-api-manager", *RBAC_CASES["everything"])
    assert not any(each.resource == "hostedzones/status" for each in everything)


@pytest.mark.parametrize("name", PROVIDERS)
def test_disabled_provider_has_no_permissions(name: str) -> None:
    others = [each for each in PROVIDERS if each != name]
    assert not any(
        f"{name}.dns.appthrust.io" in each.group for each in permissions("dns-api-manager", *only_providers(*others))
    )


@pytest.mark.parametrize("case", RBAC_CASES)
def test_roles_have_no_wildcards_or_privilege_escalation(case: str) -> None:
    for account in ("dns-api-manager", "dns-api-server"):
        for permission in permissions(account, *RBAC_CASES[case]):
            assert "*" not in (permission.group, permission.resource, permission.verb)
            assert permission.verb not in {"escalate", "bind", "impersonate", "deletecollection"}
            assert permission.group != "rbac.authorization.k8s.io"


def test_user_roles_are_disabled_by_default() -> None:
    assert names(render(*RBAC_CASES["everything"]), "ClusterRole") == {"dns-api-manager", "dns-api-server"}


def test_aggregated_roles_cannot_write_policy_or_controller_objects() -> None:
    manifests = render("people.aggregateClusterRoles=true", *only_providers("hosted"))
    writes: dict[str, set[str]] = {}
    for each in ("view", "edit", "admin"):
        role = find_object(manifests, "ClusterRole", f"dns-api-{each}")
        to = {key.rpartition("-to-")[2] for key in role["metadata"]["labels"] if "/aggregate-to-" in key}
        assert to == {"view": {"view", "edit", "admin"}, "edit": {"edit", "admin"}, "admin": {"admin"}}[each]
        verbs = {(name, verb) for rule in role["rules"] for name in rule["resources"] for verb in rule["verbs"]}
        writes[each] = {name for name, verb in verbs if verb not in ("get", "list", "watch")}
        assert "*" not in {word for pair in verbs for word in pair}
    edited = {"recordsets", "endpointrecordsets", "syncstates"}
    assert writes == {"view": set(), "edit": edited, "admin": {"zones", "recordwithdrawals"}}
    assert "hostedzones" not in str(
        [each["rules"] for each in render("people.aggregateClusterRoles=true") if "rules" in each]
    )
