"""What the migration does with each flag of external-dns 0.24, and with those that earlier releases had."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from controllers.providers.shared.account import ExternalDnsFlags


class Support(Enum):
    TRANSLATED = auto()
    """The values express it. `settings` reports the values of such a flag that they cannot express."""
    HARMLESS = auto()
    """It changes no answer, or only together with a flag or source that is unsupported itself."""
    UNSUPPORTED = auto()


@dataclass(frozen=True, slots=True)
class Rule:
    """The treatment of a flag.

    Attributes:
        consequence: What happens without an unsupported flag.
        default: The value with which an unsupported flag has no effect.
        provider: The only provider on which an unsupported flag has an effect.
        for_sidecar: Whether external-dns needs the flag when it serves its provider as a webhook.
    """

    support: Support
    consequence: str = ""
    default: str = "false"
    provider: str = ""
    for_sidecar: bool = False


def _unsupported(consequence: str, *, default: str = "false", provider: str = "") -> Rule:
    return Rule(Support.UNSUPPORTED, consequence, default, provider)


_TABLE: Final[Mapping[Rule, str]] = {
    Rule(Support.TRANSLATED): """
        source namespace label-filter annotation-filter annotation-prefix enable-legacy-annotation-prefix
        ingress-class ignore-ingress-tls-spec service-type-filter publish-internal-services
        gateway-name gateway-namespace gateway-label-filter gateway-listener-sets
        default-targets force-default-targets exclude-target-net target-net-filter min-ttl
        managed-record-types exclude-record-types
        registry txt-prefix txt-suffix txt-wildcard-replacement migrate-from-txt-owner
        aws-zone-type aws-zone-tags aws-assume-role aws-assume-role-external-id aws-prefer-cname cloudflare-proxied
        rfc2136-host rfc2136-port rfc2136-zone rfc2136-insecure rfc2136-min-ttl
        rfc2136-tsig-keyname rfc2136-tsig-secret rfc2136-tsig-secret-alg webhook-provider-url webhook-server
    """,
    Rule(Support.TRANSLATED, for_sidecar=True): """
        provider policy txt-owner-id domain-filter exclude-domains regex-domain-filter regex-domain-exclusion
        zone-id-filter zone-name-filter tls-ca tls-client-cert tls-client-cert-key
        alibaba-cloud-config-file alibaba-cloud-zone-type aws-sd-service-cleanup aws-sd-create-tag
        azure-config-file azure-resource-group azure-subscription-id azure-user-assigned-identity-client-id
        azure-zones-cache-duration azure-maxretries-count coredns-prefix coredns-strictly-owned
        exoscale-apienv exoscale-apizone exoscale-apikey exoscale-apisecret exoscale-zones-cache-duration
        godaddy-api-key godaddy-api-secret godaddy-api-ttl godaddy-api-ote
        google-project google-batch-change-size google-batch-change-interval google-zone-visibility inmemory-zone
        ns1-endpoint ns1-ignoressl ns1-min-ttl
        oci-config-file oci-compartment-ocid oci-zone-scope oci-auth-instance-principal oci-zones-cache-duration
        ovh-endpoint ovh-api-rate-limit ovh-enable-cname-relative
        pdns-server pdns-server-id pdns-api-key pdns-skip-tls-verify
        pihole-server pihole-password pihole-tls-skip-verify scaleway-zones-cache-duration
    """,
    Rule(Support.HARMLESS, for_sidecar=True): "log-format log-level batch-change-size batch-change-interval",
    Rule(Support.HARMLESS): """
        help version once interval events events-emit min-event-sync-interval listen-endpoint-events metrics-address
        request-timeout kube-api-request-timeout kube-api-qps kube-api-burst server kubeconfig
        provider-cache-time txt-cache-interval
        aws-api-retries aws-zones-cache-duration aws-zone-match-parent
        aws-batch-change-size aws-batch-change-size-bytes aws-batch-change-size-values aws-batch-change-interval
        cloudflare-dns-records-per-page cloudflare-record-comment
        rfc2136-axfr rfc2136-tsig-axfr rfc2136-batch-change-size rfc2136-load-balancing-strategy
        webhook-provider-read-timeout webhook-provider-write-timeout webhook-provider-read-header-timeout
        webhook-provider-idle-timeout webhook-provider-max-body-size

        combine-fqdn-annotation connector-source-server gloo-namespace openshift-router-name unstructured-resource
        pod-source-domain ignore-non-host-network-pods
        txt-encrypt-aes-key crd-registry-namespace dynamodb-region dynamodb-table
        cloudflare-custom-hostnames-min-tls-version cloudflare-custom-hostnames-certificate-authority
        rfc2136-kerberos-username rfc2136-kerberos-password rfc2136-kerberos-realm rfc2136-skip-tls-verify
    """,
    _unsupported(
        "dns-api has no templates, so annotate the objects"
    ): "fqdn-template target-template fqdn-target-template",
    _unsupported("dns-api would write the records"): "dry-run",
    _unsupported("dns-api would publish the hostnames that it hides"): """
        ignore-hostname-annotation ignore-ingress-rules-spec traefik-disable-new
    """,
    _unsupported("dns-api would publish other addresses"): """
        always-publish-not-ready-addresses publish-host-ip expose-internal-ipv6 nat64-networks
        resolve-service-load-balancer-hostname
    """,
    _unsupported("dns-api leaves out unschedulable Nodes", default="true"): "exclude-unschedulable",
    _unsupported("dns-api does not read the annotations of other controllers"): "compatibility",
    _unsupported("dns-api reads only the group traefik.io"): "traefik-enable-legacy",
    _unsupported("dns-api reads DNSEndpoints instead", default="DNSEndpoint"): "crd-source-kind",
    _unsupported("dns-api reads DNSEndpoints instead", default="externaldns.k8s.io/v1alpha1"): "crd-source-apiversion",
    _unsupported("PTR records need a reverse Zone"): "create-ptr",
    _unsupported("only load balancers and annotated objects get aliases"): "prefer-alias",
    _unsupported("dns-api cannot read the registry, so name your records with --adopt"): "txt-encrypt-enabled",
    _unsupported("only the account of your credentials is migrated", default="default", provider="aws"): "aws-profile",
    _unsupported("aliases would evaluate the health of their targets", default="true", provider="aws"): """
        aws-evaluate-target-health
    """,
    _unsupported("dns-api manages only DNS records at Cloudflare", provider="cloudflare"): """
        cloudflare-custom-hostnames cloudflare-regional-services cloudflare-region-key
    """,
    _unsupported("dns-api uses one TSIG key for all requests, over plain TCP", provider="rfc2136"): """
        rfc2136-gss-tsig rfc2136-use-tls rfc2136-axfr-insecure
    """,
}
_REMOVED: Final[Mapping[Rule, str]] = {
    Rule(Support.TRANSLATED, for_sidecar=True): """
        akamai-serviceconsumerdomain akamai-client-token akamai-client-secret akamai-access-token
        akamai-edgerc-path akamai-edgerc-section digitalocean-api-page-size ibmcloud-config-file ibmcloud-proxied
        pdns-tls-enabled pihole-api-version plural-cluster plural-provider
        tencent-cloud-config-file tencent-cloud-zone-type transip-account transip-keyfile
    """,
    Rule(Support.HARMLESS): """
        txt-new-format-only traefik-disable-legacy skipper-routegroup-groupversion contour-load-balancer
        cf-api-endpoint cf-username cf-password
    """,
    _unsupported("PTR records need a reverse Zone", provider="rfc2136"): "rfc2136-create-ptr",
}
CURRENT_FLAGS: Final = {name: rule for rule, names in _TABLE.items() for name in names.split()}
FLAGS: Final = CURRENT_FLAGS | {name: rule for rule, names in _REMOVED.items() for name in names.split()}
_BOOLEANS: Final = {"1": "true", "t": "true", "0": "false", "f": "false"}


@dataclass(frozen=True, slots=True)
class Gap:
    """A setting that the values do not express. They are withheld until the user waives it by its `name`."""

    name: str
    consequence: str
    description: str = ""
    """What is unsupported, unless it is the flag with this name."""

    @property
    def subject(self) -> str:
        return self.description or f"--{self.name}"


def find_unsupported_flags(flags: ExternalDnsFlags) -> Iterator[Gap]:
    """Yield the flags that are unknown, or unsupported and in effect. Their values are left out: any can be a secret."""
    for name, values in sorted(flags.values.items()):
        rule = FLAGS.get(name)
        if rule is None:
            yield Gap(name, "the trial does not know this flag, which may limit what is published")
            continue
        applies = rule.support is Support.UNSUPPORTED and rule.provider in ("", flags.get("provider"))
        if applies and not all(_is_default(each, rule) for each in values):
            yield Gap(name, rule.consequence)


def _is_default(value: str | None, rule: Rule) -> bool:
    if value is None:
        return False
    text = value.lower()
    return _BOOLEANS.get(text, text) in ("", rule.default.lower())
