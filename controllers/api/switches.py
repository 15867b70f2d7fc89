"""The features that an operator can turn off, and the Helm value or `dns-api up` option that turns each on."""

from dataclasses import dataclass
from typing import Final

from controllers.api.group import GROUP

UP_SETTINGS_ANNOTATION: Final = f"{GROUP}/up-settings"
"""The annotation in which `dns-api up` publishes its settings for other commands, on its system namespace.

The value is a JSON object. `configFile` is the configuration file, `off` lists the keys of the features that are turned
off, and `values` has the options that other commands need too.
"""
UPDATE_URL_ANNOTATION: Final = f"{GROUP}/update-url"
"""The annotation with the URL at which the update gateway accepts dyndns2 and PowerDNS API requests.

It is set on the gateway's Deployment, or on the system namespace of `dns-api up`.
"""
DISABLED_ANNOTATION: Final = f"{GROUP}/disabled"
"""The annotation that `dns-api up` sets on a Provider that is turned off. The value says how to turn it on."""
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
    """A feature that can be turned off, and the setting that turns it on.

    Attributes:
        title: The name of the feature in messages.
        key: The option of `dns-api up`, without the leading dashes.
        chart_value: The path of the equivalent value in the Helm chart.
        value: What to set the option or the Helm value to.
    """

    title: str
    key: str
    chart_value: str
    value: str = "true"
    up_value: str = ""
    """What to set the option of `dns-api up` to, if that differs from `value`."""
    names_flag: bool = False
    """Whether the advice starts with the flag, because that is how users usually turn the feature on."""

    def advice(self, config_file: str | None) -> str:
        """Return instructions for turning the feature on.

        `config_file` is the configuration file of `dns-api up`, or None if dns-api was installed with the Helm chart.
        """
        if config_file is None:
            return f"set the chart value {self.chart_value} to {self.value}"
        setting = f"in {config_file}, set {self.key} to {self.up_value or self.value}"
        if self.names_flag:
            return f"restart with `dns-api up --{self.key}`, or {setting} and send SIGHUP"
        return f"{setting}, and reload `dns-api up` with SIGHUP"


HEALTH_CHECKS: Final = Switch(
    "health checking", "health-check-networks", "healthChecks.networks", "the networks of the checked servers"
)
HEALTH_CHECK_LIMIT: Final = Switch("the health check limit", "health-check-limit", "healthChecks.limit", "more")
AUDIT_RESOLVER: Final = Switch("the audit of outside names", "audit-resolver", "audit.resolver", "a resolver's address")
AUDIT_LOOKUP_LIMIT: Final = "audit-lookup-limit"
SUGGESTED_HTTP_ADDRESS: Final = "127.0.0.1:8081"
"""The listen address that messages suggest for turning on `DYNDNS` in `dns-api up`."""
DYNDNS: Final = Switch(
    "the listener for dyndns2 and the PowerDNS API",
    "dyndns",
    "updateGateway.dyndns.enabled",
    up_value=f'"{SUGGESTED_HTTP_ADDRESS}" (other machines need another address, dyndns-certificate and dyndns-key)',
)
DYNAMIC_UPDATES: Final = Switch("the gateway for dynamic updates", "update-gateway", "updateGateway.enabled")
"""The update gateway. It can be turned off in the Helm chart, but not in `dns-api up`."""


def provider_switch(provider_name: str) -> Switch:
    """Return the setting that turns on a built-in provider, named like `route53` or `route53.dns.appthrust.io`."""
    name = provider_name.removesuffix(f".{GROUP}")
    return Switch(f"the {name} provider", name, f"providers.{name}.enabled", names_flag=True)


def source_switch(name: str) -> Switch:
    chart_name = _CHART_SOURCE_NAMES.get(name, name)
    return Switch(f"the {name} source", f"{name}-source-enabled", f"endpoint.{chart_name}Source.enabled")
