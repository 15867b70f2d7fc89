"""Features that an operator can switch off, and how to say which setting turns each on."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from controllers.api.group import GROUP

UP_SETTINGS_ANNOTATION: Final = f"{GROUP}/up-settings"
"""On the system namespace of `dns-api up`: JSON with `configFile`, in `off` the keys of the features that are off,
and in `values` the options that commands use too.
"""
UPDATE_URL_ANNOTATION: Final = f"{GROUP}/update-url"
"""On that namespace, or on the gateway's Deployment: the URL of the listener for dyndns2 and the PowerDNS API."""
DISABLED_ANNOTATION: Final = f"{GROUP}/disabled"
"""On a Provider whose controller `dns-api up` does not run: how to turn it on."""
_CHART_SOURCE_NAMES: Final = {
    "externalname": "externalName",
    "clusterip": "clusterIP",
    "nodeport": "nodePort",
    "dnsendpoint": "dnsEndpoint",
    "grpcroute": "grpcRoute",
    "tlsroute": "tlsRoute",
    "tcproute": "tcpRoute",
    "udproute": "udpRoute",
    "listenerset": "listenerSet",
    "istiogateway": "istioGateway",
    "istiovirtualservice": "istioVirtualService",
}


@dataclass(frozen=True, slots=True)
class Switch:
    """A feature and its setting.

    Attributes:
        key: The option of `dns-api up`, without dashes.
        chart_value: The path of the chart's value.
        value: What to set either of them to.
    """

    title: str
    key: str
    chart_value: str
    value: str = "true"
    up_value: str = ""
    """Replaces `value` for `dns-api up`."""

    def advice(self, config_file: str | None) -> str:
        """Say how to turn the feature on. `config_file` is that of `dns-api up`, or None for the chart."""
        if config_file is None:
            return f"set the chart value {self.chart_value} to {self.value}"
        return f"in {config_file}, set {self.key} to {self.up_value or self.value}, and reload `dns-api up` with SIGHUP"


HEALTH_CHECKS: Final = Switch(
    "health checking", "health-check-networks", "healthChecks.networks", "the networks of the checked servers"
)
HEALTH_CHECK_LIMIT: Final = Switch("the health check limit", "health-check-limit", "healthChecks.limit", "more")
AUDIT_RESOLVER: Final = Switch("the audit of outside names", "audit-resolver", "audit.resolver", "a resolver's address")
AUDIT_LOOKUP_LIMIT: Final = "audit-lookup-limit"
SUGGESTED_HTTP_ADDRESS: Final = "127.0.0.1:8081"
"""The address that the advice for `DYNDNS` names."""
DYNDNS: Final = Switch(
    "the listener for dyndns2 and the PowerDNS API",
    "dyndns",
    "updateGateway.dyndns.enabled",
    up_value=f'"{SUGGESTED_HTTP_ADDRESS}" (other machines need another address, dyndns-certificate and dyndns-key)',
)
DYNAMIC_UPDATES: Final = Switch("the gateway for dynamic updates", "update-gateway", "updateGateway.enabled")
"""Only the chart can switch this off."""


def provider_switch(provider_name: str) -> Switch:
    """Return the switch of a built-in provider, given its short name or that of its Provider object."""
    name = provider_name.removesuffix(f".{GROUP}")
    return Switch(f"the {name} provider", name, f"providers.{name}.enabled")


def source_switch(name: str) -> Switch:
    chart_name = _CHART_SOURCE_NAMES.get(name, name)
    return Switch(f"the {name} source", f"{name}-source-enabled", f"endpoint.{chart_name}Source.enabled")
