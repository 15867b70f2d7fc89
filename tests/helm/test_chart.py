"""Chart rendering and value validation."""

import itertools
import json
import re
from collections.abc import Iterator
from copy import deepcopy

import pytest
import yaml

from controllers.apps.endpoint.limit import MAX_HOSTNAMES_PER_NAMESPACE
from controllers.apps.endpoint.resources import KINDS as ENDPOINT_KINDS
from controllers.core.webhook.handler import AdmissionHandlers, NullReader
from controllers.registry import REGISTRATIONS
from lib.kube.objects import Manifest
from tests.effort import effort
from tests.helm.chart import (
    ALL_DISABLED,
    ALL_ENABLED,
    PROVIDERS,
    container,
    find_object,
    names,
    only_providers,
    render_error,
    strings,
)
from tests.helm.validation import validate_object
from tools.chart import CHART, NAMESPACE, helm, render, render_text, template

pytestmark = pytest.mark.slow

REACHABLE = tuple(
    f"providers.hosted.server.{each}"
    for each in (
        "service.type=LoadBalancer",
        "service.nodePort=30053",
        "service.tlsNodePort=30853",
        "service.loadBalancerClass=example.com/lb",
        "service.loadBalancerSourceRanges={192.0.2.0/24}",
        "service.allocateLoadBalancerNodePorts=false",
        "service.clusterIP=10.0.0.53",
        "service.externalIPs={192.0.2.53}",
        "service.ipFamilies={IPv4,IPv6}",
        "hostPort=53",
    )
)
ON_NODES = (
    "manager.hostNetwork=true",
    "providers.hosted.server.hostNetwork=true",
    "providers.hosted.server.httpPort=8081",
)
LABELLED = ("commonLabels.team=dns", "manager.podLabels.tier=control", "providers.hosted.server.podLabels.tier=data")
NODES = (
    "manager.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution"
    ".nodeSelectorTerms[0].matchExpressions[0]"
)
NO_WEBHOOK = ("webhook.service.enabled=false",)
OWN_CERTIFICATE = (
    "webhook.certManager.enabled=false",
    "webhook.tls.secretName=own",
    "webhook.tls.caBundle=LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg==",
)


def _matrix() -> Iterator[tuple[str, ...]]:
    most_combined = effort(1, full=2)
    for count in (*range(most_combined + 1), len(PROVIDERS)):
        for chosen in itertools.combinations(PROVIDERS, count):
            yield only_providers(*chosen)
    yield ALL_ENABLED
    yield ALL_DISABLED
    yield NO_WEBHOOK
    yield OWN_CERTIFICATE
    yield (*only_providers("hosted"), "providers.hosted.server.watchNamespace=zones", "providers.hosted.server.port=53")
    yield (*only_providers("hosted"), "providers.hosted.server.service.type=LoadBalancer", "manager.replicas=1")
    yield (*ALL_ENABLED, *REACHABLE)
    yield (*ALL_ENABLED, *ON_NODES)
    yield (*ALL_ENABLED, *LABELLED)
    yield (
        "manager.extraEnv[0].name=AWS_REGION",
        "manager.extraEnv[0].value=eu-west-1",
        "imagePullSecrets[0].name=registry",
        "manager.tolerations[0].key=dedicated",
        "manager.nodeSelector.disk=ssd",
        "manager.priorityClassName=system-cluster-critical",
        "manager.podAnnotations.team=dns",
        f"{NODES}.key=disk",
        f"{NODES}.operator=Exists",
        "manager.topologySpreadConstraints[0].maxSkew=1",
        "manager.topologySpreadConstraints[0].topologyKey=rack",
        "manager.topologySpreadConstraints[0].whenUnsatisfiable=DoNotSchedule",
        "manager.extraVolumes[0].name=aws",
        "manager.extraVolumes[0].configMap.name=aws",
        "manager.extraVolumeMounts[0].name=aws",
        "manager.extraVolumeMounts[0].mountPath=/etc/aws",
        "manager.serviceAccount.annotations.eks\\.amazonaws\\.com/role-arn=arn:aws:iam::123456789012:role/dns",
    )


MATRIX = list(_matrix())


def test_chart_passes_lint() -> None:
    done = helm("lint", "--strict", str(CHART), *(f"--set={each}" for each in ALL_ENABLED))
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("settings", MATRIX, ids=lambda settings: ",".join(settings)[-70:])
def test_rendered_objects_are_valid_and_unique(settings: tuple[str, ...]) -> None:
    manifests = render(*settings)
    assert [
        error for each in manifests for error in (f"{each['kind']}: {text}" for text in validate_object(each))
    ] == []
    ids = [(each["kind"], each["metadata"].get("namespace"), each["metadata"]["name"]) for each in manifests]
    assert len(ids) == len(set(ids))


@pytest.mark.parametrize("name", PROVIDERS)
def test_disabled_provider_appears_only_in_manager_flags(name: str) -> None:
    others = [each for each in PROVIDERS if each != name]
    # The policy always covers HostedZones, so none can be planted before the provider is enabled.
    manifests = [
        each for each in deepcopy(render(*only_providers(*others))) if each["kind"] != "ValidatingAdmissionPolicy"
    ]
    hooks = find_object(manifests, "ValidatingWebhookConfiguration", "dns-api")["webhooks"]
    hooks[:] = [each for each in hooks if "rules" in each]  # The others are never called.
    off = {f"--{name}-controller-enabled=false", f"--{name}-endpoint-conversion-enabled=false"}
    assert off <= set(container(manifests, "manager")["args"])
    mentions = {
        text for text in strings(manifests) if f"{name}.dns" in text or f"--{name}-" in text or f"{name}ident" in text
    }
    admission_flags = {each for each in mentions if each.startswith(("--webhook-listen", "--webhook-cert-dir"))}
    assert mentions - admission_flags == off


def test_name_server_is_omitted_when_hosted_is_disabled() -> None:
    assert all("dns-api-server" not in text for text in strings(render(*ALL_ENABLED, "providers.hosted.enabled=false")))


@pytest.mark.parametrize("name", PROVIDERS)
def test_enabled_provider_renders_flags_and_api_objects(name: str) -> None:
    manifests = render(*only_providers(name))
    args = container(manifests, "manager")["args"]
    assert {f"--{name}-controller-enabled=true", f"--{name}-endpoint-conversion-enabled=true"} <= set(args)
    assert names(manifests, "Provider") == {f"{name}.dns.appthrust.io"}
    assert names(manifests, "EndpointProviderCapability") == {f"{name}.dns.appthrust.io-v1alpha1"}
    assert names(manifests, "APIService") == {f"v1alpha1.endpoint.{name}.dns.appthrust.io"}


@pytest.mark.parametrize("chosen", [(), ("cloudflare", "route53"), PROVIDERS], ids=str)
def test_webhooks_cover_every_kind_of_enabled_providers(chosen: tuple[str, ...]) -> None:
    own = [kind for each in REGISTRATIONS if each.name in chosen for kind in each.kinds]
    hooks = AdmissionHandlers(NullReader(), [*ENDPOINT_KINDS, *own]).hooks()
    configuration = find_object(render(*only_providers(*chosen)), "ValidatingWebhookConfiguration", "dns-api")
    in_use = [each for each in configuration["webhooks"] if "rules" in each]
    rendered = {each["clientConfig"]["service"]["path"]: each for each in in_use}
    assert len(rendered) == len(in_use)
    assert rendered.keys() == {hook.path for hook in hooks}
    assert {each["failurePolicy"] for each in rendered.values()} == {"Fail"}


def test_webhooks_exempt_only_writes_by_the_chart() -> None:
    configuration = find_object(render(*only_providers("route53")), "ValidatingWebhookConfiguration", "dns-api")
    conditions = {
        each["name"]: [condition["expression"] for condition in each["matchConditions"]]
        for each in configuration["webhooks"]
        if "matchConditions" in each
    }
    changed = "request.operation == 'CREATE' || object.spec != oldObject.spec"
    not_bundled = "request.operation != 'CREATE' || request.name != '%s'"
    assert conditions == {
        "providers.validate.dns.appthrust.io": [changed, not_bundled % "route53.dns.appthrust.io"],
        "endpointprovidercapabilities.validate.endpoint.dns.appthrust.io": [
            changed,
            not_bundled % "route53.dns.appthrust.io-v1alpha1",
        ],
    }


def test_release_namespace_is_used_everywhere() -> None:
    done = template(*ALL_ENABLED, namespace="elsewhere")
    assert done.returncode == 0
    assert NAMESPACE not in done.stdout
    manifests = [each for each in yaml.load_all(done.stdout, Loader=yaml.CSafeLoader) if each]
    hooks = find_object(manifests, "ValidatingWebhookConfiguration", "dns-api")["webhooks"]
    assert {hook["clientConfig"]["service"]["namespace"] for hook in hooks} == {"elsewhere"}


def test_disabling_webhook_service_disables_conversion_apis() -> None:
    manifests = render(*NO_WEBHOOK)
    for kind in ("APIService", "EndpointProviderCapability", "ValidatingWebhookConfiguration", "Certificate"):
        assert names(manifests, kind) == set(), kind
    manager = container(manifests, "manager")
    assert "--route53-endpoint-conversion-enabled=false" in manager["args"]
    assert "--route53-controller-enabled=true" in manager["args"]
    provider_flags = {"--webhook-controller-enabled=false", "--webhook-endpoint-conversion-enabled=false"}
    assert {text for text in strings(manager) if "webhook" in text} == provider_flags


def test_route53_conversion_api_can_be_disabled_separately() -> None:
    manifests = render("providers.route53.endpoint.conversionAPI.enabled=false")
    assert "--route53-endpoint-conversion-enabled=false" in container(manifests, "manager")["args"]
    assert "v1alpha1.endpoint.route53.dns.appthrust.io" not in names(manifests, "APIService")
    assert "route53.dns.appthrust.io" in names(manifests, "Provider")


def test_recommended_values_have_no_api_services() -> None:
    settings = [f"--set={each}" for each in (*ALL_ENABLED, "monitoring.prometheusRule.enabled=true")]
    default, recommended = (
        helm("template", "dns-api", str(CHART), *settings, *values).stdout
        for values in ([], [f"--values={CHART / 'values-recommended.yaml'}"])
    )
    assert default.count("kind: APIService") == len(PROVIDERS)
    assert recommended.count("-endpoint-conversion-enabled=false") == len(PROVIDERS)
    for text in ("kind: APIService", "kind: EndpointProviderCapability", "DnsApiNamespaceDeletionBlocked"):
        assert text in default
        assert text not in recommended


def test_custom_certificate_does_not_need_cert_manager() -> None:
    manifests = render(*OWN_CERTIFICATE)
    assert not any("cert-manager" in text for text in strings(manifests))
    hooks = find_object(manifests, "ValidatingWebhookConfiguration", "dns-api")["webhooks"]
    assert {hook["clientConfig"]["caBundle"] for hook in hooks} == {"LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg=="}
    services = [each["spec"]["caBundle"] for each in manifests if each["kind"] == "APIService"]
    assert set(services) == {"LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg=="}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ((*only_providers("hosted"), *OWN_CERTIFICATE), "providers.hosted.enabled: requires webhook.service.enabled"),
        ((*NO_WEBHOOK, "people.aggregateClusterRoles=true"), "people.aggregateClusterRoles: lets tenants write"),
        ((*NO_WEBHOOK, "console.groups[0].name=a,console.groups[0].role=edit"), "console.groups: lets tenants write"),
        ((*NO_WEBHOOK, "updateGateway.enabled=true"), "updateGateway.enabled: lets tenants write"),
        ((*only_providers("external"), *NO_WEBHOOK), "providers.external.enabled: requires webhook.service.enabled"),
        (("webhook.certManager.enabled=false",), "webhook.tls: secretName and caBundle are required"),
        (("providers.bind.enabled=true",), "additional properties 'bind' not allowed"),
        (("manager.replicas=0",), "minimum"),
        (("endpoint.maxHostnamesPerNamespace=0",), "maxHostnamesPerNamespace': minimum"),
        (("manager.log.level=loud",), "value must be one of"),
        (("providers.hosted.server.port=99999",), "maximum"),
        (("providers.hosted.server.watchNamespace=Not_A_Name",), "does not match pattern"),
        (("manager.extraArgs={bare}",), "does not match pattern"),
        (("manger.replicas=2",), "additional properties 'manger' not allowed"),
        (("manager.replica=2",), "at '/manager': additional properties 'replica' not allowed"),
        (("networkPolicy.manager.egress=1",), "additional properties 'egress' not allowed"),
        (("commonLabels.helm\\.sh/chart=x",), "commonLabels: label helm.sh/chart is managed by the chart"),
        (("commonLabels.a=x", "manager.podLabels.a=y"), "manager.podLabels: label a is already set in commonLabels"),
        (
            (*only_providers("hosted"), *ON_NODES, "providers.hosted.server.port=53"),
            "providers.hosted.server.port: must be at least 1024 with hostNetwork, got 53",
        ),
        (
            (*only_providers("hosted"), *ON_NODES, "providers.hosted.server.hostPort=53"),
            "providers.hosted.server.hostPort: cannot be combined with hostNetwork",
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else ",".join(value)[-50:],
)
def test_invalid_values_are_rejected_by_name(settings: tuple[str, ...], message: str) -> None:
    assert message in render_error(*settings)


def test_unset_hostname_limit_is_the_default_of_the_flag() -> None:
    manager = container(render("endpoint.maxHostnamesPerNamespace=null"), "manager")
    assert f"--endpoint-max-hostnames={MAX_HOSTNAMES_PER_NAMESPACE}" in manager["args"]


def test_every_value_is_in_the_schema() -> None:
    schema = json.loads((CHART / "values.schema.json").read_text(encoding="utf-8"))
    values = yaml.safe_load((CHART / "values.yaml").read_text(encoding="utf-8"))

    def missing(part: object, allowed: dict[str, object], path: str) -> Iterator[str]:
        properties = allowed.get("properties")
        if isinstance(part, dict) and isinstance(properties, dict):
            if allowed.get("additionalProperties") is not False:
                yield f"{path} is open"
            for key, value in part.items():
                if key in properties:
                    yield from missing(value, properties[key], f"{path}.{key}")
                else:
                    yield f"{path}.{key}"

    assert list(missing(values, schema, "")) == []


def test_pods_have_restricted_security_context() -> None:
    manifests = render(*ALL_ENABLED)
    for component in ("manager", "server"):
        pod = find_object(manifests, "Deployment", f"dns-api-{component}")["spec"]["template"]["spec"]
        assert pod["securityContext"]["runAsNonRoot"] is True
        assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        assert container(manifests, component)["securityContext"] == {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        }


def test_only_a_privileged_port_adds_a_capability() -> None:
    manifests = render(*only_providers("hosted"), "providers.hosted.server.port=53")
    security = container(manifests, "server")["securityContext"]
    assert security["capabilities"] == {"drop": ["ALL"], "add": ["NET_BIND_SERVICE"]}
    assert security["allowPrivilegeEscalation"] is False


def test_replicas_have_spread_constraints_and_disruption_budget() -> None:
    manifests = render(*only_providers("hosted"))
    for component in ("manager", "server"):
        deployment = find_object(manifests, "Deployment", f"dns-api-{component}")["spec"]
        pod = deployment["template"]["spec"]
        # A node without the label of one constraint is left out of all of them.
        assert [each["topologyKey"] for each in pod["topologySpreadConstraints"]] == ["kubernetes.io/hostname"]
        assert "podAntiAffinity" in pod["affinity"]
        assert deployment["strategy"]["rollingUpdate"]["maxUnavailable"] == 0
        budget = find_object(manifests, "PodDisruptionBudget", f"dns-api-{component}")["spec"]
        assert budget["selector"] == deployment["selector"]
    alone = render(*only_providers("hosted"), "manager.replicas=1")
    assert names(alone, "PodDisruptionBudget") == {"dns-api-server"}


def test_service_selectors_match_only_their_component() -> None:
    manifests = render(*ALL_ENABLED)
    labels = {
        component: find_object(manifests, "Deployment", f"dns-api-{component}")["spec"]["template"]["metadata"][
            "labels"
        ]
        for component in ("manager", "server")
    }
    for service, component in (
        ("dns-api-webhook-service", "manager"),
        ("dns-api-server", "server"),
        ("dns-api-server-metrics", "server"),
    ):
        selector = find_object(manifests, "Service", service)["spec"]["selector"]
        assert selector.items() <= labels[component].items()
        other = "server" if component == "manager" else "manager"
        assert not selector.items() <= labels[other].items()


def test_service_target_ports_exist_in_container() -> None:
    manifests = render(*ALL_ENABLED)
    ports = {(each["name"], each["protocol"]) for each in container(manifests, "server")["ports"]}
    for service in ("dns-api-server", "dns-api-server-metrics"):
        for port in find_object(manifests, "Service", service)["spec"]["ports"]:
            assert (port["targetPort"], port["protocol"]) in ports


def test_pods_listen_on_dual_stack_wildcard_address() -> None:
    manifests = render(*ALL_ENABLED)
    listeners = [
        each.partition("=")[2]
        for component in ("manager", "server")
        for each in container(manifests, component)["args"]
        if re.match(r"--(.*-)?(listen|http)=", each)
    ]
    assert sorted(listeners) == [":5353", ":8080", ":8080", ":8853", ":9443"]


@pytest.mark.parametrize(("settings", "port"), [((), "webhook"), (NO_WEBHOOK, "http")])
def test_manager_probes_use_a_listening_port(settings: tuple[str, ...], port: str) -> None:
    manager = container(render(*settings), "manager")
    probes = [manager[f"{name}Probe"]["httpGet"] for name in ("startup", "liveness", "readiness")]
    assert {each["port"] for each in probes} == {port}
    assert {each.get("scheme", "HTTP") for each in probes} == {"HTTPS" if port == "webhook" else "HTTP"}
    assert port in {each["name"] for each in manager["ports"]}


def test_custom_ports_propagate_to_all_objects() -> None:
    settings = ("manager.httpPort=8081", "manager.webhookPort=9444", "providers.hosted.server.httpPort=8082")
    manifests = render(*ALL_ENABLED, *settings)
    ports = set(numbers([each for each in manifests if each["kind"] in ("Deployment", "Service", "NetworkPolicy")]))
    assert ports & {8080, 8081, 8082, 9443, 9444} == {8080, 8081, 8082, 9444}
    assert {"--metrics-listen=:8081", "--webhook-listen=:9444"} <= set(container(manifests, "manager")["args"])
    assert "--http=:8082" in container(manifests, "server")["args"]
    assert find_object(manifests, "Service", "dns-api-webhook-service")["spec"]["ports"][0]["targetPort"] == 9444


def test_name_server_service_supports_load_balancer_settings() -> None:
    spec = find_object(render(*ALL_ENABLED, *REACHABLE), "Service", "dns-api-server")["spec"]
    assert {(each["protocol"], each["port"], each["nodePort"]) for each in spec["ports"]} == {
        ("UDP", 53, 30053),
        ("TCP", 53, 30053),
        ("TCP", 853, 30853),
    }
    assert spec["externalTrafficPolicy"] == "Local"
    assert spec["loadBalancerClass"] == "example.com/lb"
    assert spec["loadBalancerSourceRanges"] == ["192.0.2.0/24"]
    assert spec["allocateLoadBalancerNodePorts"] is False
    assert spec["ipFamilies"] == ["IPv4", "IPv6"]


def test_host_port_applies_to_udp_and_tcp() -> None:
    manifests = render(*only_providers("hosted"), "providers.hosted.server.hostPort=53")
    ports = {
        (each["protocol"], each["containerPort"], each.get("hostPort"))
        for each in container(manifests, "server")["ports"]
    }
    assert {("UDP", 5353, 53), ("TCP", 5353, 53)} <= ports
    assert strategy(manifests, "server") == (1, 0), "a surge pod would conflict on the host port"


def test_host_network_pods_use_cluster_dns_and_do_not_surge() -> None:
    manifests = render(*ALL_ENABLED, *ON_NODES)
    for component in ("manager", "server"):
        pod = find_object(manifests, "Deployment", f"dns-api-{component}")["spec"]["template"]["spec"]
        assert (pod["hostNetwork"], pod["dnsPolicy"]) == (True, "ClusterFirstWithHostNet")
        assert "sysctls" not in pod["securityContext"]
        assert strategy(manifests, component) == (1, 0)


def test_common_labels_apply_to_objects_and_pods_but_not_selectors() -> None:
    manifests = render(*ALL_ENABLED, *LABELLED)
    for each in manifests:
        assert each["metadata"]["labels"].get("team") == "dns", each["metadata"]["name"]
    for component, tier in (("manager", "control"), ("server", "data")):
        deployment = find_object(manifests, "Deployment", f"dns-api-{component}")["spec"]
        assert {"team": "dns", "tier": tier}.items() <= deployment["template"]["metadata"]["labels"].items()
        assert "team" not in deployment["selector"]["matchLabels"], "selectors are immutable"


def test_provider_specs_match_registrations_when_labels_are_set() -> None:
    manifests = render(*ALL_ENABLED, *LABELLED)
    for each in REGISTRATIONS:
        made = each.provider_manifest()
        assert find_object(manifests, "Provider", made["metadata"]["name"])["spec"] == made["spec"]


def test_disruption_budget_allows_evicting_unhealthy_pods() -> None:
    manifests = render(*only_providers("hosted"))
    for component in ("manager", "server"):
        budget = find_object(manifests, "PodDisruptionBudget", f"dns-api-{component}")["spec"]
        assert (budget["maxUnavailable"], budget["unhealthyPodEvictionPolicy"]) == (1, "AlwaysAllow")


def test_rendering_is_deterministic() -> None:
    """Random values or cluster lookups would cause spurious GitOps diffs."""
    again = template(*ALL_ENABLED)
    assert again.stdout == render_text(*ALL_ENABLED)


def test_selectors_exclude_release_specific_labels() -> None:
    manifests = render(*ALL_ENABLED)
    for each in manifests:
        if each["kind"] in ("Deployment", "PodDisruptionBudget"):
            assert set(each["spec"]["selector"]["matchLabels"]) == {
                "app.kubernetes.io/name",
                "app.kubernetes.io/component",
            }


def strategy(manifests: list[Manifest], component: str) -> tuple[int, int]:
    rolling = find_object(manifests, "Deployment", f"dns-api-{component}")["spec"]["strategy"]["rollingUpdate"]
    return rolling["maxUnavailable"], rolling["maxSurge"]


def numbers(value: object) -> Iterator[int]:
    if isinstance(value, int):
        yield value
    elif isinstance(value, dict):
        for each in value.values():
            yield from numbers(each)
    elif isinstance(value, list):
        for each in value:
            yield from numbers(each)
