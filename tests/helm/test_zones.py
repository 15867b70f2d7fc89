"""The identity, ZoneClass and Zones that the `zones` values declare. tests/pods/check_one_install.py installs them."""

import re
from pathlib import Path

import pytest
import yaml

from controllers.api.provider import Provider, parse_provider
from controllers.core.webhook.handler import AdmissionHandlers, NullReader
from controllers.registry import REGISTRATIONS
from tests.dns_api.standalone.kubectl.command import Command, Result
from tests.helm.chart import PROVIDERS, find_object, names, only_providers, parse_manifests, template_values
from tests.helm.documented import PRESETS, documented_values, documented_views
from tests.helm.rbac import Permission, granted_permissions
from tests.readme.shell import read_page
from tools.chart import BIN, CHART, NAMESPACE, render
from tools.chart_files import NO_PRUNE_ANNOTATIONS

DERIVED_DOMAINS = (
    "{name: catalog.a.test, catalog: true}, {name: 10.in-addr.arpa, reverse: {}}, {name: b.test, include: {name: b}}"
)
WEBHOOK_ENTRY = "name: b, provider: webhook, identity: {}, parameters: {endpoint: pdns}"
NESTED_DOMAINS = "domains: [{name: dev.a.test}, {name: a.test}]"


class BuiltInProviders(NullReader):
    async def provider(self, name: str) -> Provider:
        manifests = [each.provider_manifest() for each in REGISTRATIONS]
        return parse_provider(find_object(manifests, "Provider", name))


def template(home: Path, preset: str, *entries: str) -> Result:
    """Render the documented values. Each of `entries` has fields that replace those of the documented entry."""
    values = yaml.safe_load(documented_values(preset))
    values["webhook"] = {"service": {"enabled": True}}
    documented = values["zones"].pop()
    for text in entries:
        entry = documented | yaml.safe_load(f"{{{text}}}")
        values["zones"].append({key: value for key, value in entry.items() if value is not None})
        if entry.get("provider") in ("rfc2136", "webhook"):
            values["providers"] = {entry["provider"]: {"enabled": True}}
    return template_values(home, preset, values)


@pytest.mark.parametrize(
    ("preset", "zones", "count"),
    [
        ("route53", "", 3),
        ("cloudflare", "", 3),
        ("hosted", f"domains: [{{name: a.test}}, {DERIVED_DOMAINS}]", 2),
        ("route53", "provider: rfc2136, identity: {server: 192.0.2.1, unsigned: true}, domains: [{name: a.test}]", 3),
        ("route53", "provider: webhook, identity: {}, parameters: {endpoint: pdns}, domains: [{name: a.test}]", 2),
    ],
)
async def test_declared_objects_are_valid_and_kept(tmp_path: Path, preset: str, zones: str, count: int) -> None:
    manifests = parse_manifests(template(tmp_path, preset, zones))
    webhooks = find_object(manifests, "ValidatingWebhookConfiguration", "dns-api")["webhooks"]
    lenient = {each["clientConfig"]["service"]["path"] for each in webhooks if each["failurePolicy"] == "Ignore"}
    handlers = AdmissionHandlers(BuiltInProviders(), [kind for each in REGISTRATIONS for kind in each.kinds])
    hooks = {each.resource.kind: each for each in handlers.hooks() if each.path in lenient}
    declared = [each for each in manifests if each["kind"] in hooks]
    assert len({each["kind"] for each in declared}) == len(lenient) == count
    for each in declared:
        assert each["metadata"]["annotations"] == {"helm.sh/resource-policy": "keep", **NO_PRUNE_ANNOTATIONS}
        request = {"uid": "1", "operation": "CREATE", "kind": {"kind": each["kind"]}, "object": each}
        review = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}
        response = (await hooks[each["kind"]].handler(review))["response"]
        assert response["allowed"], response
    if "provider" not in zones:
        assert names(manifests, "Provider") == {f"{preset}.dns.appthrust.io"}
        assert not names(manifests, "APIService")


@pytest.mark.parametrize("preset", ["route53", "cloudflare"])
def test_quick_start_is_one_pod_whose_policy_covers_every_kind(tmp_path: Path, preset: str) -> None:
    manifests = parse_manifests(template_values(tmp_path, preset, yaml.safe_load(documented_values(preset))))
    assert [each["spec"]["replicas"] for each in manifests if each["kind"] == "Deployment"] == [1]
    kinds = {each["kind"] for each in manifests}
    assert kinds.isdisjoint({"ValidatingWebhookConfiguration", "APIService", "Certificate", "Issuer"})
    policy = find_object(manifests, "ValidatingAdmissionPolicy", "dns-api-controller-objects")
    (rule,) = policy["spec"]["matchConstraints"]["resourceRules"]
    assert rule["resources"] == ["*/*"]
    assert {each.stem.partition(".")[2] for each in (CHART / "crds").iterdir()} <= set(rule["apiGroups"])


def test_no_value_removes_a_webhook(tmp_path: Path) -> None:
    """An upgrade cannot remove an entry whose caBundle cert-manager has applied."""
    releases = [
        *(parse_manifests(template(tmp_path, preset, "")) for preset in ("route53", "cloudflare", "hosted")),
        *(render(*only_providers(name)) for name in PROVIDERS),
        render(*only_providers(*PROVIDERS)),
    ]
    configurations = [find_object(each, "ValidatingWebhookConfiguration", "dns-api") for each in releases]
    assert len({tuple(each["name"] for each in found["webhooks"]) for found in configurations}) == 1


@pytest.mark.parametrize("guard", ["null", "{}", "{maxPercent: 20, minRecords: 0}"])
def test_change_guard_is_set_on_the_class(tmp_path: Path, guard: str) -> None:
    manifests = parse_manifests(template(tmp_path, "route53", f"changeGuard: {guard}"))
    assert find_object(manifests, "ZoneClass", "route53")["spec"].get("changeGuard") == yaml.safe_load(guard)


WEBHOOK = "provider: webhook, identity: {}, parameters: {endpoint: pdns}, domains: [{name: a.test}]"
VIEW = "name: b, domains: [{name: example.com}]"
SELECTOR = "sources: {select: [{ingressClasses: [internal, nginx]}]}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "zones", "owner"),
    [
        ("route53", "ownerID: blue", "blue"),
        (
            "route53",
            "provider: rfc2136, identity: {server: 192.0.2.1, unsigned: true}, domains: [{name: a.test}], ownerID: null",
            None,
        ),
        ("route53", "ownerID: off", None),
        ("cloudflare", "ownerID: 'off'", None),
        ("hosted", "ownerID: off", None),
        ("route53", f"{WEBHOOK}, ownerID: ''", None),
        ("route53", f"{WEBHOOK}, ownerID: blue", "blue"),
    ],
)
def test_owner_id_decides_whether_ownership_is_tracked(
    tmp_path: Path, preset: str, zones: str, owner: str | None
) -> None:
    (zone_class,) = (each for each in parse_manifests(template(tmp_path, preset, zones)) if each["kind"] == "ZoneClass")
    expected = {"mode": "Snapshot", "ownerID": owner} if owner else None
    assert zone_class["spec"]["parameters"].get("ownership") == expected


@pytest.mark.parametrize(
    ("entry", "expected"),
    [
        ("domains: [{name: dev.a.test, delegate: true}, {name: a.test}, {name: data.test}]", {"dev.a.test"}),
        ("domains: [{name: dev.a.test, delegate: false}, {name: a.test}]", set()),
        # Helm keeps the Zone of a parent that is removed or misspelled, so the child must stay delegated in that Zone.
        ("domains: [{name: dev.a.test, delegate: true}]", {"dev.a.test"}),
        ("domains: [{name: dev.a.test, delegate: true}, {name: a.tset}]", {"dev.a.test"}),
        (f"{NESTED_DOMAINS}, parameters: {{recordDeletionPolicy: Retain}}", set()),
        (f"{NESTED_DOMAINS}, provider: webhook, identity: {{}}, parameters: {{endpoint: pdns}}", set()),
    ],
)
def test_domain_is_delegated_only_by_its_own_value(tmp_path: Path, entry: str, expected: set[str]) -> None:
    zones = [each for each in parse_manifests(template(tmp_path, "route53", entry)) if each["kind"] == "Zone"]
    assert {each["spec"]["domainName"] for each in zones if "delegation" in each["spec"]} == expected


def test_settings_of_a_domain_apply_only_to_it(tmp_path: Path) -> None:
    own = "zoneID: Z1, allowedRecordSets: [], sources: {excludeNetworks: [private]}"
    own += ", moves: [{zoneClassRef: {name: next}, provider: {name: hosted.dns.appthrust.io, version: v1alpha1}}]"
    manifests = parse_manifests(template(tmp_path, "route53", f"domains: [{{name: a.test, {own}}}, {{name: b.test}}]"))
    first, second = (find_object(manifests, "Zone", name) for name in ("a.test", "b.test"))
    assert first["spec"]["adoption"] == {"hostedZoneId": "Z1"}
    assert first["spec"]["allowedRecordSets"] == []
    assert first["spec"]["sources"] == {"excludeNetworks": ["private"]}
    assert first["spec"]["moves"][0]["zoneClassRef"] == {"name": "next"}
    assert second["spec"]["allowedRecordSets"] == [{"namespaces": {"from": "All"}}]
    assert second["spec"].keys().isdisjoint({"adoption", "sources", "moves"})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "zones", "message"),
    [
        ("route53", "domains: []", "/zones/0/domains"),
        ("route53", "name: LAN", "/zones/0/name"),
        ("route53", "identity: null", "'identity'"),
        ("route53", "provider: route53, identity: {}", "accountID"),
        ("hosted", "address: null", "zones[0].address: is required"),
        ("hosted", "address: 192.0.2.530", "/zones/0/address"),
        ("route53", "address: 192.0.2.53", "zones[0].address: must not be set"),
        ("hosted", "parameters: {serverGroup: lan}", "set providers.hosted.serverGroups.lan"),
        ("hosted", "domains: [{name: 10.in-addr.arpa}]", "zones[0].parameters.nameServers: is required"),
        ("route53", "domains: [{name: a.test, catalog: true}]", "domains[0].catalog: must not be set"),
        ("hosted", "domains: [{name: a.test}, {name: b.test, catalog: true, sources: {}}]", "[1].sources: must not"),
        ("route53", NESTED_DOMAINS, "domains[0].delegate: is required, because dev.a.test is below a.test"),
        ("hosted", "domains: [{name: a.test}, {name: b.test, catalog: true, delegate: true}]", "never delegated"),
        ("route53", "domains: [{name: a.test, reachableFrom: PrivateNetwork}]", "answers the whole Internet"),
        ("hosted", "domains: [{name: a.test, reachableFrom: internet}]", "/zones/0/domains/0/reachableFrom"),
        ("hosted", "domains: [{name: a.test, reverse: {}}]", "domains[0].reverse: must not be set"),
        ("hosted", "domains: [{name: a.test, include: {name: a.test}}]", "is the name of this Zone"),
        ("route53", "domains: [{name: a.test, takeovers: [{name: www.a.test, namespace: b}]}]", "must be relative"),
        (
            "route53",
            "domains: [{name: a.test, takeovers: [{name: www, namespace: b}, {name: www, namespace: c}]}]",
            "takeovers[1].name: www is listed twice",
        ),
        ("route53", "ownerID: ''", "zones[0].ownerID: is required"),
        ("cloudflare", "ownerID: null", "no other cluster uses in these zones, or set it to off"),
        ("cloudflare", "ownerID: GENERATED_ID", "zones[0].ownerID: must not be the placeholder"),
        ("route53", "ownerID: on", "/zones/0/ownerID"),
        ("route53", "ownerID: 'a=b'", "/zones/0/ownerID"),
        ("route53", "identity: {}", "accountID"),
        ("route53", "identity: {accountID: 123456789012}", "/zones/0/identity/accountID"),
        ("route53", "parameters: {recordDeletionPolcy: Retain}", "recordDeletionPolcy"),
        ("route53", "parameters: {ownership: {mode: Disabled}}", "set zones[0].ownerID instead"),
        ("route53", "domains: [{name: Example.com.}]", "/zones/0/domains/0/name"),
        ("route53", "domains: [{name: a.test, zoneID: /hostedzone/Z1}]", "/zones/0/domains/0/zoneID"),
        ("route53", "domains: [{name: a.test}, {name: a.test}]", "a.test is repeated"),
        ("route53", "domains: [{name: a.test, annotations: {helm.sh/resource-policy: x}}]", "managed by the chart"),
        ("route53", "allowedRecordSets: null", "who may publish in example.com"),
        ("route53", "allowedRecordSets: [{namespaces: {selector: {}}}]", "[0].namespaces: needs a selector"),
        ("route53", "allowedRecordSets: [{namespaces: {from: All, selector: {}}}]", "cannot be combined"),
        ("route53", "allowedRecordSets: [{namespaces: {selector: {matchLabels: {a: b}}}}]", "records: is required"),
        (
            "route53",
            "allowedRecordSets: [{namespaces: {from: All}, records: [{name: {pattern: '*.a'}, types: [A]}]}]",
            "*.a is not a valid RE2 pattern",
        ),
        ("route53", "allowedRecordSets: [{namespaces: {from: All}, open: false}]", "cannot be false without records"),
        (
            "route53",
            "allowedRecordSets: [{namespaces: {from: All}, open: true, records: [{name: {pattern: a}, types: [NS]}]}]",
            "a grant that is not open",
        ),
        ("cloudflare", "identity: {accessToken: {secretRef: {name: a}}}", "'key'"),
        ("hosted", "provider: route53, identity: {accountID: '123456789012'}", "route53 is disabled"),
        ("hosted", "address: null, parameters: {nameServers: [{name: example.com}]}", "example.com needs addresses"),
        ("hosted", "parameters: {nameServers: [{name: a.test}, {name: example.com}]}", "example.com needs addresses"),
        ("hosted", "ownerID: prod", "zones[0].ownerID: must not be set"),
        ("hosted", "identity: {a: b}", "zones[0].identity: must not be set"),
        ("hosted", "domains: [{name: a.test, zoneID: Z1}]", "zoneID: must not be set"),
    ],
)
def test_invalid_values_are_rejected_by_name(tmp_path: Path, preset: str, zones: str, message: str) -> None:
    result = template(tmp_path, preset, zones)
    assert result.code != 0
    assert message in result.stderr


@pytest.mark.slow
def test_notes_say_who_delegates_each_domain(tmp_path: Path) -> None:
    values = yaml.safe_load(documented_values("hosted"))
    values["zones"][0]["domains"] = [
        {"name": "a.test"},
        {"name": "dev.a.test", "delegate": True},
        {"name": "dev.b.test", "delegate": True},
    ]
    arguments = ("install", "dns-api", str(CHART), "--dry-run=client", f"--values={CHART}/values-hosted.yaml")
    result = Command(BIN / "helm", tmp_path, NAMESPACE).run(*arguments, "--values=-", stdin=yaml.safe_dump(values))
    notes = result.stdout.partition("\nNOTES:\n")[2]
    assert re.findall(r"(\S+)\. NS ", notes) == ["a.test"], result.stderr
    assert re.findall(r"delegates (\S+) only if it manages the parent", notes) == ["dev.b.test"]


@pytest.mark.slow
def test_catalog_reverse_and_include_reach_the_zone(tmp_path: Path) -> None:
    entry = f"sources: {{select: [{{}}]}}, domains: [{DERIVED_DOMAINS}, {{name: a.test}}]"
    manifests = parse_manifests(template(tmp_path, "hosted", entry))
    specs = {each["metadata"]["name"]: each["spec"] for each in manifests if each["kind"] == "Zone"}
    assert specs["catalog.a.test"]["catalog"] is True
    assert specs["catalog.a.test"].keys().isdisjoint({"allowedRecordSets", "sources", "delegation"})
    assert specs["10.in-addr.arpa"]["reverse"] == {}
    assert specs["b.test"]["include"] == {"name": "b"}
    assert find_object(manifests, "ZoneClass", "hosted")["spec"]["parameters"]["nameServers"][0]["name"] == "ns1.b.test"


def with_hosted_values(home: Path, hosted: str, *entries: str) -> Result:
    """Render entries for example.com. `hosted` and `entries` are the fields of providers.hosted and of each entry."""
    common = "allowedRecordSets: [], sources: {select: [{}]}, domains: [{name: example.com}]"
    zones = ", ".join(f"{{{common}, {each}}}" for each in entries)
    return template_values(home, "hosted", yaml.safe_load(f"{{providers: {{hosted: {{{hosted}}}}}, zones: [{zones}]}}"))


def test_address_pins_the_service_of_its_group_and_is_the_glue(tmp_path: Path) -> None:
    lan = "name: lan, address: '2001:db8::53', parameters: {serverGroup: lan}"
    manifests = parse_manifests(
        with_hosted_values(tmp_path, "serverGroups: {lan: {}, idle: {}}", "address: 192.0.2.53", lan)
    )
    for suffix, zone_class, address in (("", "hosted", "192.0.2.53"), ("-group-lan", "lan", "2001:db8::53")):
        service = find_object(manifests, "Service", f"dns-api-server{suffix}")["spec"]
        assert (service["type"], service["loadBalancerIP"]) == ("LoadBalancer", address)
        assert service.get("ipFamilies") == (["IPv6"] if ":" in address else None)
        parameters = find_object(manifests, "ZoneClass", zone_class)["spec"]["parameters"]
        assert parameters["nameServers"] == [{"name": "ns1.example.com", "addresses": [address]}]
    assert find_object(manifests, "Service", "dns-api-server-group-idle")["spec"]["type"] == "ClusterIP"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("servers", "addresses"),
    [
        ("{name: a.example.com}, {name: b.example.net}", [["192.0.2.53"], None]),
        ("{name: a.example.com, addresses: [203.0.113.1]}", [["203.0.113.1"]]),
        ("{name: b.example.net}", [None]),
    ],
)
def test_address_is_not_given_to_other_servers(tmp_path: Path, servers: str, addresses: list[object]) -> None:
    manifests = parse_manifests(template(tmp_path, "hosted", f"parameters: {{nameServers: [{servers}]}}"))
    found = find_object(manifests, "ZoneClass", "hosted")["spec"]["parameters"]["nameServers"]
    assert [each.get("addresses") for each in found] == addresses


@pytest.mark.slow
@pytest.mark.parametrize("service", ["clusterIP: 10.0.0.53", "externalIPs: [10.0.0.53]"])
def test_service_that_has_the_address_needs_no_load_balancer(tmp_path: Path, service: str) -> None:
    manifests = parse_manifests(
        with_hosted_values(tmp_path, f"server: {{service: {{{service}}}}}", "address: 10.0.0.53")
    )
    assert find_object(manifests, "Service", "dns-api-server")["spec"]["type"] == "ClusterIP"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hosted", "others", "message"),
    [
        ("server: {service: {loadBalancerIP: 192.0.2.54}}", (), "differs from providers.hosted.server.service"),
        ("server: {service: {annotations: {metallb.io/loadBalancerIPs: 192.0.2.53}}}", (), "MetalLB refuses it"),
        ("server: {hostPort: 53}", (), "uses the nodes' addresses"),
        ("", ("name: lan, address: 192.0.2.54",), "the same name servers the address 192.0.2.54"),
    ],
)
def test_second_address_is_rejected(tmp_path: Path, hosted: str, others: tuple[str, ...], message: str) -> None:
    assert message in with_hosted_values(tmp_path, hosted, "address: 192.0.2.53", *others).stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("server", "error"),
    [
        ("watchNamespace: dns", "watchNamespace: the name servers would not serve zones[0]"),
        ("extraArgs: [--namespace=dns]", "--namespace is managed by the chart"),
        (f"watchNamespace: {NAMESPACE}", ""),
    ],
)
def test_name_servers_must_watch_the_namespace_of_the_zones(tmp_path: Path, server: str, error: str) -> None:
    result = with_hosted_values(tmp_path, f"server: {{{server}}}", "address: 192.0.2.53")
    assert result.code == bool(error)
    assert error in result.stderr


@pytest.mark.slow
def test_watch_namespace_does_not_concern_the_zones_of_other_providers(tmp_path: Path) -> None:
    values = yaml.safe_load(documented_values("route53"))
    values["zones"][0]["provider"] = "route53"
    values["webhook"] = {"service": {"enabled": True}}
    values["providers"] = {"hosted": {"enabled": True, "server": {"watchNamespace": "dns"}}}
    assert template_values(tmp_path, "route53", values).stderr == ""


@pytest.mark.parametrize(
    ("parameters", "hosted", "missing"),
    [
        ("transfer: {allow: ['key:a']}", "", "server"),
        ("transfer: {notify: ['192.0.2.1#a']}", "server: {extraArgs: [--tsig-keys=/keys]}", None),
        (
            "transfer: {notify: ['192.0.2.1#a']}, serverGroup: lan",
            "server: {tsigSecretName: keys}, serverGroups: {lan: {}}",
            "serverGroups.lan",
        ),
    ],
)
def test_transfer_key_needs_a_secret_in_its_group(
    tmp_path: Path, parameters: str, hosted: str, missing: str | None
) -> None:
    values = yaml.safe_load(documented_values("hosted"))
    values["providers"] = yaml.safe_load(f"hosted: {{{hosted}}}")
    values["zones"][0]["parameters"] = yaml.safe_load(f"{{{parameters}}}")
    result = template_values(tmp_path, "hosted", values)
    assert f"set providers.hosted.{missing}.tsigSecretName" in result.stderr if missing else result.code == 0


def test_documented_views_have_their_own_class_and_sources(tmp_path: Path) -> None:
    values = yaml.safe_load(documented_views())
    manifests = parse_manifests(template_values(tmp_path, "cloudflare", values))
    zones = [find_object(manifests, "Zone", name)["spec"] for name in ("example.com", "example.com-lan")]
    assert [each["zoneClassRef"]["name"] for each in zones] == ["cloudflare", "lan"]
    assert [each["sources"] for each in zones] == [each["sources"] for each in values["zones"]]


@pytest.mark.slow
def test_second_account_is_installed_before_a_manager_runs(tmp_path: Path) -> None:
    second = "name: dev, identity: {accountID: '222222222222'}, domains: [{name: dev.example.com, delegate: true}]"
    manifests = parse_manifests(template(tmp_path, "route53", "", second))
    assert find_object(manifests, "Route53Identity", "dev")["spec"]["accountID"] == "222222222222"
    assert find_object(manifests, "ZoneClass", "dev")["spec"]["identityRef"] == {"name": "dev"}
    assert "delegation" in find_object(manifests, "Zone", "dev.example.com-dev")["spec"]
    webhooks = find_object(manifests, "ValidatingWebhookConfiguration", "dns-api")["webhooks"]
    lenient = " ".join(
        each["matchConditions"][0]["expression"] for each in webhooks if each["failurePolicy"] == "Ignore"
    )
    assert lenient.count('["route53","dev"]') == 2
    assert '["example.com","dev.example.com-dev"]' in lenient


@pytest.mark.slow
def test_internal_child_is_not_delegated_in_a_public_parent(tmp_path: Path) -> None:
    lan = "provider: rfc2136, identity: {server: 10.0.0.1, unsigned: true}, domains: [{name: lan.example.com}]"
    manifests = parse_manifests(template(tmp_path, "route53", "provider: route53", lan))
    assert "delegation" not in find_object(manifests, "Zone", "lan.example.com")["spec"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "second", "message"),
    [
        ("", WEBHOOK, "zones[0].provider: is required"),
        ("", "domains: [{name: a.test}]", "zones[1].name: zones[0] is named route53 too"),
        ("provider: route53, domains: [{name: a.test}]", WEBHOOK, "an entry that has a name"),
        ("", "name: b", "zones[1].domains[0].zoneID: zones[0].domains[0] has this ID too"),
        ("sources: {coverChildZones: true}", VIEW, "zones[0].domains[0]: with coverChildZones and no selector"),
        (f"{SELECTOR}, domains: [{{name: a.test, sources: {{coverChildZones: true}}}}]", VIEW, "set sources.select,"),
        ("", VIEW, "set sources.select in both"),
        ("", f"{VIEW}, {SELECTOR}", "zones[0] does not say what it publishes"),
        (SELECTOR, VIEW, "zones[1] does not say what it publishes"),
        ("", f"name: b, domains: [{{name: example.com, {SELECTOR}}}]", "zones[0] does not say"),
        ("", "name: b, domains: [{name: dev.example.com}]", "zones[1].domains[0].delegate: is required"),
        (
            "provider: route53",
            f"{WEBHOOK_ENTRY}, domains: [{{name: com, reachableFrom: Internet}}]",
            "zones[0].domains[0].delegate: is",
        ),
        ("", "name: b, parameters: {zoneType: Private}, domains: [{name: a.test}]", "zoneID: is required"),
    ],
)
def test_entries_that_collide_are_rejected(tmp_path: Path, first: str, second: str, message: str) -> None:
    assert message in template(tmp_path, "route53", first, second).stderr


def test_manager_reads_only_the_secrets_that_the_values_name(tmp_path: Path) -> None:
    values = yaml.safe_load(documented_values("cloudflare"))
    values["providers"] = {"rfc2136": {"enabled": True}}
    (public,) = values["zones"]
    public["provider"] = "cloudflare"
    identity = {"server": "10.0.0.1", "tsig": {"keyName": "k", "secretRef": {"name": "bind", "key": "secret"}}}
    values["zones"].append(public | {"provider": "rfc2136", "identity": identity, "domains": [{"name": "lan.test"}]})
    granted = granted_permissions(parse_manifests(template_values(tmp_path, "cloudflare", values)), "dns-api-manager")
    expected = {Permission("", "secrets", "get", NAMESPACE, name) for name in ("cloudflare", "bind")}
    assert {each for each in granted if each.resource == "secrets"} == expected


@pytest.mark.slow
@pytest.mark.parametrize("preset", PRESETS)
def test_preset_without_zones_gives_access_to_no_secret(tmp_path: Path, preset: str) -> None:
    values = {"providers": {"rfc2136": {"enabled": True}}, "zones": []}
    granted = granted_permissions(parse_manifests(template_values(tmp_path, preset, values)), "dns-api-manager")
    assert [each for each in granted if each.resource == "secrets"] == []


def test_documented_values_are_short_and_match_the_readme() -> None:
    assert max(len(documented_values(each).splitlines()) for each in PRESETS) <= 10
    assert documented_values("hosted") in read_page("README.md")


def test_zone_with_a_selector_can_cover_its_children(tmp_path: Path) -> None:
    entry = "sources: {coverChildZones: true, select: [{ingressClasses: [nginx]}]}"
    zone = find_object(parse_manifests(template(tmp_path, "route53", entry)), "Zone", "example.com")
    assert zone["spec"]["sources"]["coverChildZones"]


@pytest.mark.parametrize("preset", PRESETS)
def test_presets_read_the_same_kinds(preset: str) -> None:
    sources = ("ingress", "gateway", "grpcRoute", "tlsRoute", "listenerSet")
    values = yaml.safe_load(read_page(f"helm/values-{preset}.yaml"))
    assert values["endpoint"] == {f"{each}Source": {"enabled": True} for each in sources}
