"""The settings, registry and values of `dns-api migrate external-dns`. tests/simulation runs the whole command."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, MagicMock

import pytest
import yaml

from controllers.providers.route53.codec import Route53Record, parse_record
from controllers.providers.route53.records import Route53Records
from controllers.providers.shared.account import Account, AccountZone, ExternalDnsFlags, SettingError
from controllers.providers.shared.lifecycle.registry import Affix, Registry, parse_txt_name, parse_txt_value
from kube.errors import Forbidden, ResourceNotServed
from operations.imports.external_dns.settings import (
    Settings,
    container_flags,
    describe_unread,
    parse_settings,
    read_flags,
)
from operations.imports.external_dns.trial import describe_legacy_routes
from operations.imports.external_dns.values import (
    GrantedName,
    build_domain,
    build_grants,
    build_values,
    declared_objects,
)
from operations.output.errors import CommandError
from operations.read.manifests import dump_yaml
from operations.read.tracking import derive_owner_id
from ownership.naming import OwnerID, parse_writer_id
from tools.chart import CHART, NAMESPACE, helm
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

REGISTRY = "heritage=external-dns,external-dns/owner=prod,external-dns/resource"
REQUIRED = ("--provider=aws", "--source=ingress")
ZONE = AccountZone(Fqdn("example.com"), "Z0123456789", AsyncMock())


def settings_of(*arguments: str) -> Settings:
    return parse_settings(ExternalDnsFlags(container_flags({"args": [*REQUIRED, *arguments]})))


def cluster_with(*containers: dict[str, Any]) -> Any:
    items = [
        {"metadata": {"namespace": "dns", "name": f"d{number}"}, "spec": {"template": {"spec": {"containers": [each]}}}}
        for number, each in enumerate(containers)
    ]
    return MagicMock(list=AsyncMock(return_value=MagicMock(items=items)))


async def test_settings_come_from_the_only_deployment() -> None:
    container = {
        "image": "registry.k8s.io/external-dns/external-dns:v0.21.0",
        "args": [*REQUIRED, "--txt-owner-id", "$(CLUSTER)", "--log-level=info", "--no-aws-evaluate-target-health"],
        "env": [{"name": "CLUSTER", "value": "blue"}, {"name": "EXTERNAL_DNS_TXT_PREFIX", "valueFrom": {}}],
    }
    client = cluster_with(container, {"image": "example.com/external-dns-webhook:1"})
    with pytest.raises(SettingError, match="set EXTERNAL_DNS_TXT_PREFIX"):
        parse_settings((await read_flags(client, None, (), {}))[0])

    flags, _ = await read_flags(client, None, ["--source=crd", "--source=node"], {"EXTERNAL_DNS_TXT_PREFIX": "x."})
    settings = parse_settings(flags)
    assert (settings.owner_id, settings.affix.prefix) == ("blue", "x.")
    assert settings.apps.sources == {"dnsendpoint"}
    warned = [each.split()[0] for each in (*settings.warnings, *describe_unread(flags))]
    assert warned == ["--source=node", "--aws-evaluate-target-health"]
    with pytest.raises(SettingError, match="dns/d0, dns/d1"):
        await read_flags(cluster_with(container, container), None, (), {})


@pytest.mark.parametrize(
    ("flag", "is_selected", "is_open"),
    [
        ("--domain-filter=com", True, True),
        ("--domain-filter=apps.example.com", True, False),
        ("--domain-filter=ample.com", False, False),
        ("--exclude-domains=corp.example.com", True, False),
        ("--regex-domain-filter=com$", True, False),
        ("--zone-id-filter=/hostedzone/Z0123456789", True, True),
        (r"--regex-domain-filter=org\z", False, False),
        ("--regex-domain-exclusion=^[[:alpha:]]+.com", False, False),
        ("--exclude-domains= example.com", False, False),
        ("--zone-id-filter=Z1", False, True),
    ],
)
def test_filters_select_zones(flag: str, is_selected: bool, is_open: bool) -> None:
    settings = settings_of(flag)
    assert (settings.selects(ZONE), settings.is_open(ZONE.domain)) == (is_selected, is_open)


def test_parent_zone_is_left_out_if_the_filter_names_its_child() -> None:
    settings = settings_of("--domain-filter=apps.example.com")
    assert settings.is_only_parent("example.com", {"example.com", "apps.example.com"})
    assert not settings.is_only_parent("example.com", {"example.com"})


def test_owner_id_is_valid_and_differs_by_name_and_cluster() -> None:
    names = ("default", "off", "größe=1", "größe,1", "x" * 100, "x" * 101)
    owners = {parse_writer_id(derive_owner_id(name, uid)) for name in names for uid in ("first", "second")}
    assert len(owners) == 2 * len(names)


@pytest.mark.parametrize("owner", [OwnerID("prod"), None])
def test_chart_creates_the_objects_that_the_trial_assumes(tmp_path: Path, owner: OwnerID | None) -> None:
    settings = settings_of(
        *("--policy=upsert-only", "--exclude-target-net=10.0.0.0/8"),
        *("--source=service", "--source=istio-gateway", "--ingress-class=public", "--label-filter=dns in (a,b)"),
    )
    settings = replace(settings, apps=replace(settings.apps, istio_namespaces=frozenset({"istio"})))
    identity = {"accountID": "012345678901", "region": "eu-west-1", "credentials": {"runtime": {}}}
    grants = build_grants(ZONE.domain, [GrantedName("shop", "*.apps", ("A",))], is_open=True)
    values = build_values(
        settings, Account(MagicMock(), [], "", identity), [build_domain(settings, ZONE, grants)], owner
    )
    (file := tmp_path / "values.yaml").write_text(dump_yaml([values]))
    done = helm("template", "dns-api", str(CHART), "-n", NAMESPACE, "-f", str(file))
    assert done.returncode == 0, done.stderr
    rendered = {each["kind"]: each for each in yaml.load_all(done.stdout, yaml.CSafeLoader) if each}
    for each in declared_objects(values, NAMESPACE):
        assert each["spec"] == rendered[each["kind"]]["spec"]
        assert (
            each["metadata"].get("annotations", {}).items() <= rendered[each["kind"]]["metadata"]["annotations"].items()
        )
    assert rendered["ZoneClass"]["spec"]["parameters"]["recordDeletionPolicy"] == "Retain"
    for flag in ("--istiogateway-source-enabled=true", "--ingress-class=public", "--label-filter=dns in (a,b)"):
        assert flag in done.stdout
    assert "--istio-namespace=istio" in done.stdout


def test_namespaces_share_a_grant_only_beyond_the_limit() -> None:
    names = [GrantedName(f"team-{number}", f"{number}-application", ("A",)) for number in range(5000)]
    assert [len(build_grants("example.com", names[:count], is_open=False)) for count in (0, 64, 65)] == [0, 64, 17]
    with pytest.raises(CommandError, match="too many names"):
        build_grants("example.com", names, is_open=False)


def record(label: str, kind: str, value: str) -> Route53Record:
    data: dict[str, Any] = {"TTL": 300, "ResourceRecords": [{"Value": value}]}
    if value == "alias":
        data = {"AliasTarget": {"DNSName": "lb.test.", "HostedZoneId": "Z1", "EvaluateTargetHealth": True}}
    return parse_record({"Name": f"{label}.example.com.", "Type": kind, **data})


@pytest.mark.parametrize(
    ("kind", "value", "entries", "is_ours"),
    [
        ("A", "192.0.2.1", {"a-www": "blue"}, True),
        ("A", "192.0.2.1", {"www": "blue"}, True),
        ("A", "192.0.2.1", {"www": "blue", "a-www": "green"}, False),
        ("A", "192.0.2.1", {"cname-www": "blue", "aaaa-www": "blue"}, False),
        ("A", "alias", {"cname-www": "blue"}, True),
        ("A", "alias", {"a-www": "blue", "cname-www": "green"}, False),
        ("AAAA", "alias", {"www": "blue"}, True),
        ("AAAA", "2001:db8::1", {"www": "blue", "a-www": "blue"}, False),
        ("MX", "1 mail.test.", {"www": "blue"}, False),
    ],
)
def test_entry_proves_ownership_of_its_type_only(kind: str, value: str, entries: dict[str, str], is_ours: bool) -> None:
    texts = [
        record(name, "TXT", f'"heritage=external-dns,external-dns/owner={each}"') for name, each in entries.items()
    ]
    assert Registry(Route53Records(), texts, Affix(), "blue").is_ours(record("www", kind, value)) == is_ours


@pytest.mark.parametrize(
    ("txt_name", "affix", "found"),
    [
        ("a-www.example.com", Affix(), ("www.example.com", RecordType.A)),
        ("aaaa-www.example.com", Affix(), ("www.example.com", RecordType.AAAA)),
        ("www.example.com", Affix(), ("www.example.com", None)),
        ("x.a-www.example.com", Affix(prefix="x."), ("www.example.com", RecordType.A)),
        ("y.a-www.example.com", Affix(prefix="x."), None),
        ("a-www-x.example.com", Affix(suffix="-x"), ("www.example.com", RecordType.A)),
        ("cname-r.www.example.com", Affix(prefix="%{record_type}-r."), ("www.example.com", RecordType.CNAME)),
        ("a-any.example.com", Affix(wildcard="any"), ("*.example.com", RecordType.A)),
    ],
)
def test_registry_names_match_the_external_dns_format(
    txt_name: str, affix: Affix, found: tuple[str, RecordType | None] | None
) -> None:
    assert parse_txt_name(txt_name, affix) == found


def test_unrelated_txt_values_are_not_registry_entries() -> None:
    assert parse_txt_value("heritage=dnsweaver,owner=x") is None
    assert parse_txt_value("v=spf1 -all") is None
    assert parse_txt_value(f'"{REGISTRY}=crd/a/b"') == {"owner": "prod", "resource": "crd/a/b"}


@pytest.mark.parametrize("entry", ["green-a-www", "_dns.a-www", "k8scname-www"])
def test_wildcard_does_not_adopt_what_another_owner_registered_under_its_prefix(entry: str) -> None:
    def adopts(pattern: str, label: str) -> bool:
        registry = Registry(Route53Records(), [record(entry, "TXT", f'"{REGISTRY}"')], Affix(), "blue", [pattern])
        return registry.is_ours(record(label, "A", "alias"))

    assert not adopts("*", "www")
    assert adopts("*", "shop")
    assert adopts("www.example.com", "www")


@pytest.mark.parametrize("hidden", [{"envFrom": [{}]}, {"command": ["sh", "-c", "external-dns $FLAGS"]}])
async def test_hidden_owner_id_is_not_guessed(hidden: dict[str, Any]) -> None:
    client = cluster_with({"image": "external-dns", **hidden})
    with pytest.raises(SettingError, match="--txt-owner-id=ID"):
        await read_flags(client, None, REQUIRED, {})
    flags, warnings = await read_flags(client, None, [*REQUIRED, "--txt-owner-id=blue"], {})
    assert (parse_settings(flags).owner_id, len(warnings)) == ("blue", 1)


@pytest.mark.parametrize("flag", ["--regex-domain-filter=(", "--exclude-domains=ü.test", "--pdns-api-key hunter2"])
def test_unusable_flag_is_refused_without_printing_secrets(flag: str) -> None:
    with pytest.raises(SettingError) as caught:
        settings_of(flag)
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize(
    "flags",
    ["--rfc2136-host=a --rfc2136-host=b", "--exclude-record-types=AAAA", "--domain-filter=a --regex-domain-filter=b"],
)
def test_flag_that_has_no_effect_is_reported(flags: str) -> None:
    (warning,) = settings_of(*flags.split()).warnings
    assert flags.partition("=")[0] in warning


def test_filters_without_a_zone_are_reported() -> None:
    unmatched = ["--zone-id-filter=Z1", "--domain-filter=example.org"]
    settings = settings_of(*unmatched, f"--zone-id-filter={ZONE.id}", "--domain-filter=apps.example.com")
    assert list(settings.find_unmatched([ZONE])) == unmatched


async def test_routes_of_the_former_traefik_group_are_reported() -> None:
    routes = MagicMock(items=[{"metadata": {"namespace": "shop", "name": "web"}}])
    client = MagicMock(list=AsyncMock(side_effect=[routes, Forbidden("no"), ResourceNotServed("no")]))
    found, forbidden = await describe_legacy_routes(client)
    assert "move shop/web to traefik.io" in found
    assert "may not list" in forbidden
    assert client.list.call_args.args[0].group == "traefik.containo.us"
