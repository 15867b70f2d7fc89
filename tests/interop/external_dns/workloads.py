"""The objects that both programs read. Keyword arguments are external-dns annotations."""

from typing import Any

from lib.kube.objects import Manifest

DOMAIN = "example.com"
NAMESPACES = ("shop", "blog", "edge", "dns")
ALB = "web-1.eu-central-1.elb.amazonaws.com"
NLB = "tcp-0123456789abcdef.elb.us-east-1.amazonaws.com"
ISTIO = "networking.istio.io/v1"
GATEWAY_API = "gateway.networking.k8s.io/v1"


def hosts(*names: str) -> str:
    return ", ".join(f"{name}.{DOMAIN}" for name in names)


def build(version: str, kind: str, key: str, annotations: dict[str, str], **body: Any) -> Manifest:
    namespace, _, name = key.rpartition("/")
    prefixed = {
        f"external-dns.alpha.kubernetes.io/{each.replace('_', '-')}": text for each, text in annotations.items() if text
    }
    metadata = {"namespace": namespace or "shop", "name": name, "annotations": prefixed}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **body}


def with_metadata(manifest: Manifest, **fields: Any) -> Manifest:
    return manifest | {"metadata": manifest["metadata"] | fields}


def own_host(key: str) -> str:
    return hosts(key.rpartition("/")[2])


def balancer(targets: tuple[str, ...]) -> Manifest:
    points = [{"ip" if each[0].isdigit() else "hostname": each} for each in targets]
    return {"loadBalancer": {"ingress": points}} if points else {}


def service(key: str, *targets: str, spec: Manifest | None = None, **annotations: str) -> Manifest:
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}], **(spec or {})}
    return build("v1", "Service", key, {"hostname": own_host(key), **annotations}, spec=spec, status=balancer(targets))


def ingress(key: str, *targets: str, spec: Manifest | None = None, **annotations: str) -> Manifest:
    spec = {"rules": [{"host": own_host(key)}], **(spec or {})}
    return build("networking.k8s.io/v1", "Ingress", key, annotations, spec=spec, status=balancer(targets))


def gateway(key: str, address: str, listener: str = "", **annotations: str) -> Manifest:
    common = {"allowedRoutes": {"namespaces": {"from": "All"}}, **({"hostname": hosts(listener)} if listener else {})}
    listeners = [
        {"name": "http", "port": 80, "protocol": "HTTP", **common},
        {"name": "tls", "port": 443, "protocol": "TLS", "tls": {"mode": "Passthrough"}, **common},
    ]
    status = {"addresses": [{"type": "IPAddress" if address[0].isdigit() else "Hostname", "value": address}]}
    return build(
        GATEWAY_API,
        "Gateway",
        key,
        annotations,
        spec={"gatewayClassName": "test", "listeners": listeners},
        status=status,
    )


def route(
    key: str, *gateways: str, kind: str = "HTTPRoute", named: bool = True, rejected_by: str = "", **annotations: str
) -> Manifest:
    refs = [{"namespace": "edge", "name": each} for each in gateways]
    spec = {
        "parentRefs": refs,
        "hostnames": [own_host(key)] if named else [],
        "rules": [{"backendRefs": [{"name": "web", "port": 80}]}],
    }
    condition = {"type": "Accepted", "reason": "Test", "message": "", "lastTransitionTime": "2020-01-01T00:00:00Z"}
    parents = [
        {
            "parentRef": ref,
            "controllerName": "example.net/test",
            "conditions": [condition | {"status": str(ref["name"] != rejected_by)}],
        }
        for ref in refs
    ]
    return build(GATEWAY_API, kind, key, annotations, spec=spec, status={"parents": parents})


def endpoint(key: str, kind: str, *targets: str, **fields: Any) -> Manifest:
    spec = {"endpoints": [{"dnsName": own_host(key), "recordType": kind, "targets": targets, **fields}]}
    return build("externaldns.k8s.io/v1alpha1", "DNSEndpoint", key, {}, spec=spec)


def traefik(key: str, rule: str, kind: str = "IngressRoute", **annotations: str) -> Manifest:
    routes = [{"match": rule}] if rule else [{"services": [{"name": "web", "port": 53}]}]
    return build("traefik.io/v1alpha1", kind, key, annotations, spec={"routes": routes})


def istio_balancer(key: str, address: str) -> Manifest:
    return service(key, address, spec={"selector": {"istio": "ingressgateway", "app": "istio"}}, hostname="")


def istio_gateway(key: str, *names: str, **annotations: str) -> Manifest:
    server = {"port": {"number": 80, "name": "http", "protocol": "HTTP"}, "hosts": names}
    return build(
        ISTIO, "Gateway", key, annotations, spec={"selector": {"istio": "ingressgateway"}, "servers": [server]}
    )


def virtual_service(key: str, *gateways: str, export_to: str = "*", **annotations: str) -> Manifest:
    spec = {"hosts": [own_host(key)], "gateways": gateways, "exportTo": [export_to]}
    return build(ISTIO, "VirtualService", key, annotations, spec=spec)


def deployment(key: str, *containers: Manifest, **pod: Any) -> Manifest:
    labels = {"app": key.rpartition("/")[2]}
    template = {"metadata": {"labels": labels}, "spec": {"containers": list(containers), **pod}}
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    return build("apps/v1", "Deployment", key, {}, spec=spec)


def node(number: int, **spec: Any) -> Manifest:
    addresses = [
        {"type": "ExternalIP", "address": f"203.0.113.{number}"},
        {"type": "InternalIP", "address": f"10.1.0.{number}"},
    ]
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": f"node-{number}"},
        "spec": spec,
        "status": {"addresses": addresses},
    }


def pod(number: int) -> Manifest:
    spec = {"hostname": f"db-{number}", "nodeName": "node-1", "containers": [{"name": "db", "image": "db"}]}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    return with_metadata(build("v1", "Pod", f"db-{number}", {}, spec=spec, status=status), labels={"app": "db"})


def headless(name: str, **spec: Any) -> list[Manifest]:
    backends = [
        {
            "addresses": [f"10.2.0.{each}"],
            "conditions": {"ready": each != 3},
            "targetRef": {"kind": "Pod", "name": f"db-{each}"},
        }
        for each in (1, 2, 3)
    ]
    endpoints = build("discovery.k8s.io/v1", "EndpointSlice", name, {}, addressType="IPv4", endpoints=backends)
    return [
        service(name, spec={"type": "ClusterIP", "clusterIP": "None", "selector": {"app": "db"}, **spec}),
        with_metadata(endpoints, labels={"kubernetes.io/service-name": name}),
    ]


SAME = [
    *(node(1), node(2), node(3, unschedulable=True), pod(1), pod(2), pod(3)),
    service("v4", "192.0.2.1"),
    service("blog/v6", "2001:db8::1"),
    service("dns/dual", "192.0.2.2", "192.0.2.3", "2001:db8::2"),
    service("alb", ALB),
    service("blog/nlb", NLB, ttl="60"),
    service("dualstack", f"dualstack.{ALB}"),
    service("no-health", ALB, aws_evaluate_target_health="false"),
    service("alias-off", ALB, alias="false"),
    service("accelerator", "a1.awsglobalaccelerator.com"),
    service("other-cloud", "lb.example.org"),
    service("apex", ALB, hostname=DOMAIN),
    service("wildcard", "192.0.2.4", hostname=hosts("*.apps")),
    service("several", "192.0.2.5", hostname=hosts("one", "two.deep") + "."),
    service("uppercase", "192.0.2.5", hostname=hosts("Upper")),
    service("a-prefixed", "192.0.2.5"),
    service("seconds", "192.0.2.6", ttl="60"),
    service("duration", "192.0.2.7", ttl="1h30m"),
    service("invalid-ttl", "192.0.2.7", ttl="soon"),
    service("target", "192.0.2.8", target="198.51.100.1,2001:db8::8"),
    service("tunnel", "192.0.2.9", target="tunnel.example.org."),
    service("local-alias", target=hosts("dual"), alias="true"),
    service("public", "192.0.2.10", internal_hostname=hosts("private")),
    service("external-ips", "192.0.2.11", spec={"externalIPs": ["198.51.100.2"]}),
    service("blue", "192.0.2.12", hostname=hosts("merged")),
    service("green", "192.0.2.13", hostname=hosts("merged")),
    service("controlled", "192.0.2.14", controller="dns-controller"),
    service("excluded", "192.0.2.15", controller="none"),
    service("proxied", "192.0.2.16", cloudflare_proxied="false"),
    service("unnamed", "192.0.2.17", hostname=""),
    service("elsewhere", "192.0.2.18", hostname="www.example.org"),
    service("pending"),
    service("external-name", spec={"type": "ExternalName", "externalName": "db.example.org"}),
    service("external-address", spec={"type": "ExternalName", "externalName": "198.51.100.3"}),
    service("cluster-ip", spec={"type": "ClusterIP"}, internal_hostname=hosts("internal")),
    service("node-port", spec={"type": "NodePort"}),
    service("node-local", spec={"type": "NodePort", "externalTrafficPolicy": "Local", "selector": {"app": "db"}}),
    *headless("db"),
    *headless("peers", publishNotReadyAddresses=True),
    ingress("blog/www", ALB),
    ingress("blog/www-api", ALB, spec={"rules": [{"host": hosts("www")}, {}]}),
    ingress("secure", "192.0.2.20", spec={"tls": [{"hosts": [hosts("certificate")]}]}, ttl="120"),
    ingress("both", "192.0.2.21", hostname=hosts("both-extra")),
    ingress("hidden", "192.0.2.22", hostname=hosts("shown"), ingress_hostname_source="annotation-only"),
    ingress("defined", "192.0.2.23", hostname=hosts("unused"), ingress_hostname_source="defined-hosts-only"),
    ingress("fronted", "192.0.2.24", target="cdn.example.org"),
    ingress("unmanaged", "192.0.2.25", controller="other"),
    gateway("edge/east", "192.0.2.30"),
    gateway("edge/west", "192.0.2.31"),
    gateway("edge/aws", NLB, "*.aws"),
    gateway("edge/tunnel", "10.0.0.7", "*.t", target="tunnel.example.org"),
    route("http", "east", ttl="30"),
    route("blog/redundant", "east", "west"),
    route("edge/annotated", "west", hostname=hosts("annotated-extra")),
    route("route-hidden", "west", hostname=hosts("route-shown"), gateway_hostname_source="annotation-only"),
    route("inherited", "aws", named=False),
    route("unmatched", "aws"),
    route("app.t", "tunnel"),
    route("redirect", "tunnel", named=False, controller="none"),
    route("rejected", "east", rejected_by="east"),
    route("partly", "east", "west", rejected_by="west"),
    route("grpc.aws", "aws", kind="GRPCRoute"),
    route("passthrough", "east", kind="TLSRoute"),
    traefik("rules", f"(Host(`{hosts('t1')}`) || Host(`{hosts('t2')}`)) && Path(`/`)", target="192.0.2.70", ttl="60"),
    traefik("blog/listed", f"Host(`{hosts('t3')}`, `{hosts('t4')}`)", target=ALB, hostname=hosts("t5")),
    traefik("no-target", f"Host(`{hosts('t6')}`)"),
    traefik("sni", f"HostSNI(`{hosts('t7')}`) || HostSNI(`*`)", "IngressRouteTCP", target="192.0.2.71"),
    traefik("udp", "", "IngressRouteUDP", target="192.0.2.72", hostname=hosts("t8")),
    istio_balancer("dns/istio", "192.0.2.80"),
    istio_gateway("edge/east", f"shop/{hosts('*.mesh')}", hosts("istio"), ttl="60"),
    istio_gateway("edge/any", "*", target="192.0.2.81"),
    with_metadata(
        istio_gateway("behind", hosts("behind")),
        # For this key, external-dns uses the default prefix of its version whatever --annotation-prefix says.
        annotations={f"external-dns.{each}kubernetes.io/ingress": "blog/www" for each in ("", "alpha.")},
    ),
    istio_gateway("blog/own", hosts("own")),
    virtual_service("blog/own", "own"),
    virtual_service("a.mesh", "edge/east", "mesh", hostname=hosts("b.mesh")),
    virtual_service("two.mesh", "edge/east", "edge/any"),
    virtual_service("blog/foreign.mesh", "edge/east"),
    virtual_service("unexported.mesh", "edge/east", export_to="."),
    virtual_service("sidecars", "mesh"),
    virtual_service("declared", target="192.0.2.82"),
    endpoint("static", "A", "192.0.2.40", "192.0.2.41", recordTTL=180),
    endpoint("blog/static6", "AAAA", "2001:db8::40"),
    endpoint("docs", "CNAME", "pages.example.org"),
    endpoint("static-alias", "CNAME", ALB),
    endpoint("static-cname", "CNAME", ALB, providerSpecific=[{"name": "alias", "value": "false"}]),
]

ROUTED = [
    service("stable", "192.0.2.60", hostname=hosts("weighted"), set_identifier="stable", aws_weight="80"),
    service("canary", "192.0.2.61", hostname=hosts("weighted"), set_identifier="canary", aws_weight="20"),
    service("drained", "192.0.2.62", set_identifier="drained", aws_weight="0", ttl="60"),
    ingress("weighted-alias", ALB, set_identifier="eu", aws_weight="1"),
    service("first", ALB, hostname=hosts("failover"), set_identifier="first", aws_failover="PRIMARY"),
    service("second", NLB, hostname=hosts("failover"), set_identifier="second", aws_failover="SECONDARY"),
    service("latency", "lb.example.org", set_identifier="frankfurt", aws_region="eu-central-1"),
    service("continent", "192.0.2.63", set_identifier="europe", aws_geolocation_continent_code="EU"),
    service(
        "state",
        "192.0.2.64",
        set_identifier="texas",
        aws_geolocation_country_code="US",
        aws_geolocation_subdivision_code="TX",
    ),
    endpoint(
        "static-weight", "A", "192.0.2.65", setIdentifier="one", providerSpecific=[{"name": "aws/weight", "value": "5"}]
    ),
]

CHANGED = [
    service("v4", "192.0.2.101"),
    service("alb", NLB),
    service("apex", NLB),
    service("blog/nlb", "192.0.2.102"),
    service("other-cloud", ALB),
    service("seconds", "lb.example.org"),
    service("wildcard", "192.0.2.103"),
    service("green", "192.0.2.104"),
    ingress("blog/www", NLB),
    ingress("blog/www-api", NLB),
    gateway("edge/east", "192.0.2.105"),
    gateway("edge/aws", ALB),
    istio_balancer("dns/istio", "192.0.2.106"),
]
"""Load balancer changes after the migration. Only the status is applied."""

_TWO_TTLS = endpoint("ttls", "A", "192.0.2.58", recordTTL=60)
_TWO_TTLS["spec"]["endpoints"] += endpoint("ttls", "AAAA", "2001:db8::58", recordTTL=90)["spec"]["endpoints"]

DIFFERENT: dict[str, tuple[Manifest, set[str]]] = {
    "Newer annotation prefix": (
        with_metadata(
            service("newer", "192.0.2.50"), annotations={"external-dns.kubernetes.io/hostname": hosts("newer")}
        ),
        {"A 300 192.0.2.50"},
    ),
    "Other unsupported annotations": (service("access", spec={"type": "NodePort"}, access="private"), set()),
    "One name on several kinds": (ingress("controlled", "192.0.2.52"), {"A 300 192.0.2.14 192.0.2.52"}),
    "Several hostname targets": (service("two-balancers", ALB, NLB), set()),
    "Other DNSEndpoint types": (endpoint("mail", "MX", "10 mx.example.org"), {"MX 300 10 mx.example.org"}),
    "Different TTLs for A and AAAA": (_TWO_TTLS, {"A 60 192.0.2.58", "AAAA 60 2001:db8::58"}),
    "Negated Traefik hosts": (traefik("negated", f"!Host(`{hosts('negated')}`)", target="192.0.2.59"), set()),
    "CloudFront aliases": (
        service("cloudfront", target="d1.cloudfront.net"),
        {f"{kind} d1.cloudfront.net Z2FDTNDATAQYW2 False" for kind in ("A", "AAAA")},
    ),
}
"""For rows in the documented table of differences: an example, and the records that dns-api publishes at its name."""
