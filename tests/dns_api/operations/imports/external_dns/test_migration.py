"""The settings, registry and values of `dns-api migrate external-dns`. tests/simulation runs the whole command."""

import base64
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, MagicMock

import pytest
import yaml

from controllers.api.grants import covers
from controllers.api.pattern import Pattern
from controllers.api.zone import AllowedRecordSets
from controllers.api.zone_sources import ZoneSources
from controllers.apps.registry import AppsConfig
from controllers.providers.route53.codec import Route53Record, parse_record
from controllers.providers.route53.records import Route53Records
from controllers.providers.shared.account import Account, AccountZone, SettingError
from controllers.providers.shared.ownership import ImportRegistry
from dns_api.operations.diagnose.doctor.rbac import parse_manager_flags
from dns_api.operations.imports.external_dns.instances import Instance, read_instances
from dns_api.operations.imports.external_dns.settings import Settings
from dns_api.operations.imports.external_dns.sidecars import Sidecars
from dns_api.operations.imports.external_dns.values import Release, build_grants, declared_objects
from dns_api.operations.imports.external_dns.workloads import describe_legacy_routes
from dns_api.operations.imports.external_dns.zones import AdoptingRegistry, GrantedName, MigratedZone, group_zones
from dns_api.operations.output.manifests import dump_yaml
from dns_api.operations.read.tracking import derive_owner_id
from dns_api.operations.zones.sharing import inherit_sharing
from lib.kube.errors import Forbidden, ResourceNotServed
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from ownership.external_dns import Affix, format_txt_name, parse_txt_name, parse_txt_value
from ownership.naming import parse_writer_id
from tests.helm.chart import find_object
from tests.interop.external_dns.workloads import deployment
from tools.chart import CHART, NAMESPACE, helm

REGISTRY = "heritage=external-dns,external-dns/owner=prod,external-dns/resource"
REQUIRED = ("--provider=aws", "--source=ingress")
ZONE = AccountZone(Fqdn("example.com"), "Z0123456789", AsyncMock())


def controller(*arguments: str, version: str = "v0.24.0", **fields: Any) -> dict[str, Any]:
    return {"name": "main", "image": f"mirror.test/external-dns:{version}", "args": list(arguments), **fields}


def cluster_with(*deployments: dict[str, Any], secret: dict[str, str] | None = None) -> Any:
    data = {key: base64.b64encode(text.encode()).decode() for key, text in (secret or {}).items()}
    get = AsyncMock(return_value={"data": data}, side_effect=None if secret else Forbidden("no"))
    return MagicMock(list=AsyncMock(return_value=MagicMock(items=deployments)), get=get)


async def instance_of(*containers: dict[str, Any], **pod: Any) -> Instance:
    (instance,) = await read_instances(cluster_with(deployment("dns/main", *containers, **pod)), (), (), {})
    return instance


async def settings_of(*arguments: str, **fields: Any) -> Settings:
    return Settings("main", await instance_of(controller(*REQUIRED, *arguments, **fields)))


async def test_every_deployment_is_read_and_can_get_its_own_flags() -> None:
    client = cluster_with(
        deployment(
            "dns/a", controller("--txt-owner-id", "$(CLUSTER)$$(X)", env=[{"name": "CLUSTER", "value": "blue"}])
        ),
        deployment("dns/b", controller("--txt-prefix=$(HIDDEN)", "--txt-owner-id=old")),
        deployment("dns/manager", controller("--webhook-server"), {"image": "example.com/external-dns-webhook:1"}),
    )
    arguments = ["--source=crd", "dns/b", "--txt-owner-id=green"]
    instances = await read_instances(client, (), arguments, {"EXTERNAL_DNS_TXT_PREFIX": "x."})
    assert [each.flags.values for each in instances] == [
        {"source": ["crd"], "txt-owner-id": ["blue$(X)"]},
        {"source": ["crd"], "txt-owner-id": ["green"], "txt-prefix": ["x."]},
    ]


@pytest.mark.parametrize(("other", "replicas"), [("tenant/b", 0), ("dns/b", 1)])
async def test_user_must_choose_if_an_instance_may_be_a_tenants_or_retired(other: str, replicas: int) -> None:
    objects = [deployment(each, controller(*REQUIRED)) for each in ("dns/a", other)]
    objects[1]["spec"]["replicas"] = replicas
    client = cluster_with(*objects)
    with pytest.raises(SettingError, match=f"--deployment dns/a --deployment {other}"):
        await read_instances(client, (), (), {})
    client.get = AsyncMock(side_effect=objects)
    assert len(await read_instances(client, list(map(ObjectKey.parse, objects)), (), {})) == 2


async def test_variables_come_from_secrets_but_never_from_the_user() -> None:
    env = [{"name": each, "valueFrom": {"secretKeyRef": {"name": "dns", "key": "id"}}} for each in ("ZONE", "TOKEN")]
    obj = deployment("dns/a", controller("--zone-id-filter=$(ZONE)", env=env))
    (readable,) = await read_instances(client := cluster_with(obj, secret={"id": "Z1"}), (), (), {})
    assert (readable.flags.get("zone-id-filter"), client.get.call_count) == ("Z1", 1)
    (hidden,) = await read_instances(cluster_with(obj), (), (), {"ZONE": "the user's secret"})
    with pytest.raises(SettingError, match="set EXTERNAL_DNS_ZONE_ID_FILTER"):
        hidden.flags.get("zone-id-filter")


@pytest.mark.parametrize(
    ("flags", "gaps"),
    [
        ("--no-dry-run --fqdn-template= --aws-evaluate-target-health --crd-source-kind=DNSEndpoint --events", []),
        ("--cloudflare-custom-hostnames --txt-new-format-only --exclude-record-types=AAAA --registry=noop", []),
        ("--no-aws-evaluate-target-health --fqdn-template={{.Name}}", ["aws-evaluate-target-health", "fqdn-template"]),
        ("--no-invented --source=skipper-routegroup", ["invented", "source=skipper-routegroup"]),
        ("--managed-record-types=A --annotation-prefix=lan/", ["managed-record-types", "annotation-prefix"]),
        ("--policy=create-only --registry=dynamodb", ["policy=create-only", "registry"]),
        ("--provider=rfc2136 --rfc2136-host=a --rfc2136-host=b", ["rfc2136-host"]),
    ],
)
async def test_only_flags_with_an_untranslated_effect_are_gaps(flags: str, gaps: list[str]) -> None:
    assert [each.name for each in (await settings_of(*flags.split())).find_gaps()] == gaps


@pytest.mark.parametrize(
    ("flags", "domain", "gaps"),
    [
        ("--fqdn-template={{.Name}}.Nodes.example.com. --no-exclude-unschedulable", "nodes.example.com", []),
        ("--domain-filter=.nodes.example.com", "nodes.example.com", []),
        ("--domain-filter=a.example.com --domain-filter=b.example.com", "", ["source=node"]),
        ("--fqdn-template={{.Name}}.a.test,{{.Name}}.b.test", "", ["fqdn-template", "source=node"]),
        ("--fqdn-template=node-{{.Name}}.a.test", "", ["fqdn-template", "source=node"]),
        ("--fqdn-template={{.Name}}.a.test --source=ingress", "a.test", ["fqdn-template"]),
        ("--fqdn-template={{.Name}}.a.test --combine-fqdn-annotation", "a.test", ["combine-fqdn-annotation"]),
        ("--fqdn-template={{.Name}}.a.test --expose-internal-ipv6", "a.test", ["expose-internal-ipv6"]),
        ("--domain-filter=a.test --source=service --no-exclude-unschedulable", "a.test", ["exclude-unschedulable"]),
    ],
)
async def test_nodes_are_migrated_only_as_names_below_one_domain(flags: str, domain: str, gaps: list[str]) -> None:
    settings = Settings("main", await instance_of(controller("--provider=aws", "--source=node", *flags.split())))
    assert (settings.node_domain, [each.name for each in settings.find_gaps()]) == (domain, gaps)
    assert ("node" in settings.sources) == bool(domain)


async def test_namespace_flag_does_not_leave_out_nodes() -> None:
    settings = await settings_of("--source=node", "--domain-filter=example.com", "--namespace=shop")
    selectors = settings.build_selectors(settings.sources)
    assert selectors == [{"kinds": ["Ingress"], "namespaces": ["shop"]}, {"kinds": ["Node"]}]


async def test_variables_are_classified_like_flags() -> None:
    env = [{"name": "EXTERNAL_DNS_DRY_RUN", "value": "0"}, {"name": "EXTERNAL_DNS_FQDN_TEMPLATE", "valueFrom": {}}]
    assert [each.name for each in (await settings_of(env=env)).find_gaps()] == ["fqdn-template"]


@pytest.mark.parametrize(
    ("flag", "is_selected"),
    [
        ("--domain-filter=com", True),
        ("--domain-filter=apps.example.com", True),
        ("--domain-filter=ample.com", False),
        ("--zone-id-filter=/hostedzone/Z0123456789", True),
        (r"--regex-domain-filter=org\z", False),
        ("--regex-domain-exclusion=^[[:alpha:]]+.com", False),
        ("--exclude-domains= example.com", False),
        ("--zone-id-filter=Z1", False),
    ],
)
async def test_filters_select_zones(flag: str, is_selected: bool) -> None:
    assert bool((await settings_of(flag)).select_zones([ZONE])) == is_selected


async def test_parent_zone_is_left_out_if_the_filter_names_its_child() -> None:
    child = replace(ZONE, domain=Fqdn("apps.example.com"))
    assert (await settings_of("--domain-filter=apps.example.com")).select_zones([ZONE, child]) == [child]


@pytest.mark.parametrize(
    "flags",
    [
        "--domain-filter=.example.com --exclude-domains=apps.example.com",
        "--domain-filter=Apps.example.com. --domain-filter=example.org --exclude-domains=.apps.example.com",
        "--regex-domain-filter=^a|com$ --regex-domain-exclusion=^www",
    ],
)
async def test_hostname_patterns_match_what_the_domain_filters_do(flags: str) -> None:
    settings = await settings_of(*flags.split())
    patterns = settings.build_zone_settings(ZONE.domain)["hostnames"]
    for name in (f"{each}example.com" for each in ("", "apps.", "myapps.", "www.apps.", "*.apps.", "a.www.")):
        included, excluded = (
            any(Pattern(each).fullmatch(name) for each in patterns[key]) for key in ("include", "exclude")
        )
        assert (included and not excluded) == settings.domains.matches(name), name


@pytest.mark.parametrize(
    ("flags", "version", "defaults"),
    [
        ("--aws-prefer-cname --cloudflare-proxied --min-ttl=2m", "v0.24.0", {"alias": False, "ttl": 120}),
        ("--provider=cloudflare --cloudflare-proxied --min-ttl=0s", "v0.24.0", {"proxied": True, "ttl": 1}),
        ("--exclude-record-types=AAAA", "latest", {"addressFamilies": ["IPv4"]}),
        ("--default-targets=lb.test", "v0.18.0", {"targets": ["lb.test"]}),
        ("--default-targets=lb.test", "0.17.0-debian-12@sha256:1", {"targets": ["lb.test"], "overrideAddresses": True}),
    ],
)
async def test_flags_become_defaults(flags: str, version: str, defaults: dict[str, Any]) -> None:
    assert (await settings_of(*flags.split(), version=version)).build_zone_settings(ZONE.domain) == {
        "defaults": defaults
    }


async def test_target_filter_excludes_all_other_networks() -> None:
    settings = await settings_of("--target-net-filter=10.1.0.0/16", "--target-net-filter=10.0.0.0/8")
    sources = ZoneSources.model_validate(settings.build_zone_settings(ZONE.domain))
    assert list(map(sources.excludes, ("10.1.0.1", "10.2.0.1", "11.0.0.1", "fd00::1"))) == [False, False, True, True]


async def test_selectors_leave_out_the_sources_of_other_instances() -> None:
    settings = await settings_of("--source=service", "--source=gateway-httproute", "--gateway-name=public")
    assert settings.build_selectors(settings.sources | {"clusterip", "listenerset", "dnsendpoint"}) == [
        {"kinds": ["Service"], "serviceTypes": ["LoadBalancer", "ExternalName", "NodePort", "Headless"]},
        {"kinds": ["HTTPRoute"], "gateways": [{"namespace": "*", "name": "public"}], "parentKinds": ["Gateway"]},
        {"kinds": ["Ingress"]},
    ]


@pytest.mark.parametrize(
    ("flags", "namespaces", "names"),
    [
        ("--domain-filter=example.com", "blog shop", "@ * eu *.eu _x.eu myeu"),
        ("--namespace=shop --domain-filter=.example.com", "shop", "* eu *.eu _x.eu myeu"),
        ("--domain-filter=eu.example.com --domain-filter=other.test", "blog shop", "eu *.eu _x.eu"),
        ("--domain-filter=.eu.example.com", "blog shop", "*.eu _x.eu"),
    ],
)
async def test_open_grant_has_the_namespaces_and_names_of_the_instance(flags: str, namespaces: str, names: str) -> None:
    zone = MigratedZone(ZONE, MagicMock(), MagicMock(), [await settings_of(*flags.split())])
    (grant,) = map(AllowedRecordSets.model_validate, build_grants(zone))
    (record,) = grant.granted
    matched = [each for each in ("blog", "shop") if grant.namespaces.matches({"kubernetes.io/metadata.name": each})]
    assert (matched, grant.listed) == (namespaces.split(), ())
    assert [each for each in ("@", "*", "eu", "*.eu", "_x.eu", "myeu") if covers(record, each, "A")] == names.split()


async def test_child_zone_inherits_the_open_grant_but_no_listed_name() -> None:
    zone = MigratedZone(ZONE, MagicMock(), MagicMock(), [await settings_of("--namespace=shop")])
    zone.granted.append(GrantedName("shop", "api", ("A",)))
    grants, key = build_grants(zone), ObjectKey("dns", "zone")
    parent = MagicMock(domain=ZONE.domain, key=key, manifest={"spec": {"allowedRecordSets": grants}})
    assert inherit_sharing(parent, MagicMock(domain=f"eu.{ZONE.domain}", key=key)) == {"allowedRecordSets": grants[:1]}


@pytest.mark.parametrize(
    "affix", [Affix(), Affix("x.", wildcard="any"), Affix("%{record_type}.r."), Affix(suffix="-%{record_type}")]
)
@pytest.mark.parametrize("name", ["www.example.com", "*.apps.example.com"])
def test_suggested_entry_is_read_as_that_of_its_record(name: str, affix: Affix) -> None:
    assert parse_txt_name(format_txt_name(name, "AAAA", affix), affix) == (name, RecordType.AAAA)


async def webhook_instances() -> dict[str, Instance]:
    volumes = [{"name": each, "secret": {"secretName": each}} for each in ("config", "unused")]
    mounts = [{"name": "config", "mountPath": "/etc/dns"}]
    literals = {"HOST": "router.test", "API_KEY": "hunter2", "DSN": "https://me:hunter2@db", "KEY_FILE": "/etc/dns/key"}
    env = [{"name": name, "value": text} for name, text in literals.items()]
    webhook = {"name": "webhook", "image": "unifi:1", "args": ["-token", "hunter2"], "env": env, "volumeMounts": mounts}
    pdns = controller("--provider=pdns", "--source=crd", "--pdns-api-key", "hunter2", "--events", volumeMounts=mounts)
    return {
        "lan": await instance_of(controller("--provider=webhook", "--source=crd"), webhook, volumes=volumes),
        "pdns": await instance_of(pdns, volumes=volumes),
    }


async def test_sidecars_keep_their_settings_but_no_secret_and_share_no_port_or_volume() -> None:
    instances = await webhook_instances()
    sidecars = Sidecars.build(instances, NAMESPACE)
    assert "hunter2" not in repr(sidecars)
    assert [each["url"] for each in sidecars.endpoints.values()] == ["http://127.0.0.1:8888", "http://localhost:8889"]
    pdns, lan = (each["sidecar"] for each in sidecars.endpoints.values())
    assert pdns["args"][-2:] == ["--provider=pdns", f"--pdns-api-key=$({pdns['env'][0]['name']})"]
    assert {each.get("value") for each in lan["env"]} == {None, "router.test", "/etc/dns/key", "8889"}
    manager = sidecars.chart_values["manager"]
    assert [each["name"] for each in manager["extraVolumes"]] == [
        each["volumeMounts"][0]["name"] for each in (pdns, lan)
    ]
    assert (pdns["volumeMounts"] != lan["volumeMounts"], manager["httpPort"]) == (True, 8081)
    assert not sidecars.gaps
    assert Sidecars.build(instances | {"second": instances["pdns"]}, NAMESPACE).gaps


def test_owner_id_is_valid_and_differs_by_name_and_cluster() -> None:
    names = ("default", "off", "größe=1", "größe,1", "x" * 100, "x" * 101)
    owners = {parse_writer_id(derive_owner_id(name, uid)) for name in names for uid in ("first", "second")}
    assert len(owners) == 2 * len(names)


@pytest.mark.slow
async def test_chart_creates_the_objects_that_the_trial_assumes(tmp_path: Path) -> None:
    aws = await settings_of("--policy=sync", "--exclude-domains=corp.example.com", "--label-filter=dns in (a,b),!c")
    identity = {"accountID": "012345678901", "region": "eu-west-1", "credentials": {"runtime": {}}}
    found = [ZONE, replace(ZONE, id="Z2", domain=Fqdn("apps.example.com")), replace(ZONE, id="Z3", is_private=True)]
    zones = [MigratedZone(each, MagicMock(), Account(MagicMock(), [], "", identity), [aws]) for each in found]
    zones[0].granted.append(GrantedName("shop", "@", ("A",)))
    zones[0].takeovers[ZONE.domain] = "shop"
    webhooks = await webhook_instances()
    account = Account(MagicMock(), [], "", endpoint={"namespaces": [NAMESPACE], "types": ["A"]})
    zones += [MigratedZone(replace(ZONE, id=""), MagicMock(), account, [Settings(*each)]) for each in webhooks.items()]
    apps = AppsConfig(
        sources=frozenset({"ingress", "dnsendpoint", "istiogateway"}), istio_namespaces=frozenset({"istio"})
    )
    values = Release("uid", group_zones(zones, ()), apps, Sidecars.build(webhooks, NAMESPACE)).build_values()
    assert [each["name"] for each in values["zones"]] == ["main", "main-private", "lan", "pdns"]

    (file := tmp_path / "values.yaml").write_text(dump_yaml([values]))
    done = helm("template", "dns-api", str(CHART), "-n", NAMESPACE, "-f", str(file))
    assert done.returncode == 0, done.stderr
    objects = filter(None, yaml.load_all(done.stdout, yaml.CSafeLoader))
    rendered = {(each["kind"], each["metadata"]["name"]): each for each in objects}
    for each in declared_objects(values, NAMESPACE):
        assert each["spec"] == rendered[each["kind"], each["metadata"]["name"]]["spec"]
    for text in ("--istiogateway-source-enabled=true", "--istio-namespace=istio", "image: unifi:1"):
        assert text in done.stdout

    # The provider's values file enables Gateway routes, which these instances of external-dns did not read.
    layered = helm("template", "dns-api", str(CHART), f"--values={CHART}/values-route53.yaml", f"--values={file}")
    after_preset = list(filter(None, yaml.load_all(layered.stdout, yaml.CSafeLoader)))
    for manifests in (list(rendered.values()), after_preset):
        manager = find_object(manifests, "Deployment", "dns-api-manager")["spec"]["template"]["spec"]["containers"][0]
        assert parse_manager_flags(manager["args"]).sources == apps.sources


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
    assert (
        AdoptingRegistry(Route53Records(), texts, ImportRegistry(owner_id="blue")).is_ours(record("www", kind, value))
        == is_ours
    )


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
        registry = AdoptingRegistry(
            Route53Records(), [record(entry, "TXT", f'"{REGISTRY}"')], ImportRegistry(owner_id="blue"), [pattern]
        )
        return registry.is_ours(record(label, "A", "alias"))

    assert not adopts("*", "www")
    assert adopts("*", "shop")
    assert adopts("www.example.com", "www")


@pytest.mark.parametrize("hidden", [{"envFrom": [{}]}, {"command": ["sh", "-c", "external-dns $FLAGS"]}])
async def test_hidden_flags_are_not_guessed(hidden: dict[str, Any]) -> None:
    client = cluster_with(deployment("dns/main", controller(**hidden)))
    with pytest.raises(SettingError, match="--txt-owner-id=ID"):
        await read_instances(client, (), REQUIRED, {})
    (instance,) = await read_instances(client, (), [*REQUIRED, "--txt-owner-id=blue"], {})
    assert len(list(Settings("main", instance).find_gaps())) == 1


@pytest.mark.parametrize("flag", ["--regex-domain-filter=(", "--exclude-domains=ü.test", "--pdns-api-key hunter2"])
async def test_unusable_flag_is_refused_without_printing_secrets(flag: str) -> None:
    with pytest.raises(SettingError) as caught:
        (await settings_of(flag)).build_zone_settings(ZONE.domain)
    assert "hunter2" not in str(caught.value)


async def test_filters_without_a_zone_are_reported() -> None:
    settings = await settings_of(
        "--zone-id-filter=Z1", "--domain-filter=example.org", "--domain-filter=apps.example.com"
    )
    assert list(settings.find_unmatched([ZONE])) == ["a --zone-id-filter", "--domain-filter=example.org"]


async def test_routes_of_the_former_traefik_group_are_reported() -> None:
    routes = MagicMock(items=[{"metadata": {"namespace": "shop", "name": "web"}}])
    client = MagicMock(list=AsyncMock(side_effect=[routes, Forbidden("no"), ResourceNotServed("no")]))
    found, forbidden = await describe_legacy_routes(client)
    assert "move shop/web to traefik.io" in found
    assert "may not list" in forbidden
    assert client.list.call_args.args[0].group == "traefik.containo.us"
