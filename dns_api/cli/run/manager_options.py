"""Provider and source flags for `manager` and `up`, generated from the registrations."""

import functools
import inspect
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from operator import getitem
from typing import Annotated, Any, Final

import typer

from controllers.apps.endpoint.limit import MAX_HOSTNAMES_PER_NAMESPACE
from controllers.apps.registry import DEFAULT_SOURCES, SOURCES, AppsConfig
from controllers.apps.shared.context import SourceRegistration
from controllers.apps.shared.deletion_delay import DELETION_DELAY_S
from controllers.apps.shared.filters import parse_selector
from controllers.apps.shared.hostnames import split_list
from controllers.apps.shared.nodes import NodeSettings
from controllers.apps.source.node import NODE_SOURCE
from controllers.audit.resolver import DEFAULT_LOOKUP_LIMIT, AuditConfig
from controllers.probe.address import Address, parse_server
from controllers.providers.registration import (
    EnabledProvider,
    FlagError,
    MissingLibraryError,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
)
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.health.monitor import DEFAULT_NAMESPACE_LIMIT, HealthConfig
from controllers.providers.shared.health.networks import AllowedNetworks
from controllers.providers.shared.ownership import NAMESPACE_PATTERN
from controllers.registry import REGISTRATIONS
from dns_api.cli.flags import as_usage_error
from lib.zonemodel.name import validate_domain_name

CONVERSION: Final = "endpoint_conversion_enabled"
UP_DEFAULT_PROVIDERS: Final = frozenset(each.name for each in REGISTRATIONS if not each.libraries)
"""Providers that `dns-api up` enables by default. They do nothing until a ZoneClass uses them.

A provider with an optional SDK is left off. Such an SDK is large, and that of Route 53 would use the machine's own AWS credentials.
"""

type ProviderFactory = Callable[[str], tuple[EnabledProvider, ...]]
"""Builds the enabled providers for a manager namespace, or prints an error and exits."""
type OptionFactory = Callable[[ProviderRegistration], Iterator[inspect.Parameter]]


def with_manager_options[Result](command: Callable[..., Result]) -> Callable[..., Result]:
    """Return the command with the options of `dns-api manager` in place of its `providers` and `apps` parameters."""
    return _with_options(command, _manager_options, [*_app_options(SOURCES, DEFAULT_SOURCES), *_node_options()])


def with_up_options[Result](command: Callable[..., Result]) -> Callable[..., Result]:
    """Return the command with the options of `dns-api up` in place of its `providers` and `apps` parameters."""
    sources = [each for each in SOURCES if each is not NODE_SOURCE]  # The embedded API server has no Nodes.
    return _with_options(command, _up_options, _app_options(sources, DEFAULT_SOURCES | {"ingress"}))


def _with_options[Result](
    command: Callable[..., Result], build_options: OptionFactory, app_options: Iterable[inspect.Parameter]
) -> Callable[..., Result]:
    own = inspect.signature(command).parameters
    options = [option for each in REGISTRATIONS for option in build_options(each)]
    options += app_options
    options += _health_options()
    options += _audit_options()
    others = [
        each.replace(kind=inspect.Parameter.KEYWORD_ONLY)
        for name, each in own.items()
        if name not in {"providers", "apps", "health", "audit"}
    ]

    @functools.wraps(command)
    def with_providers(**kwargs: Any) -> Result:
        values = {each.name: kwargs.pop(each.name) for each in options}
        if "apps" in own:
            kwargs["apps"] = _build_apps_config(values, kwargs.get("namespace", ""))
        if "health" in own:
            kwargs["health"] = _build_health_config(values)
        if "audit" in own:
            kwargs["audit"] = _build_audit_config(values)
        return command(**kwargs, providers=functools.partial(_enable_providers, values))

    parameters = [*others, *options]
    with_providers.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]  # Read by Typer.
    with_providers.__annotations__ = {each.name: each.annotation for each in parameters}
    return with_providers


def _enable_providers(values: Mapping[str, Any], namespace: str) -> tuple[EnabledProvider, ...]:
    enabled = []
    for registration in REGISTRATIONS:
        if not values[f"{registration.name}_controller_enabled"]:
            continue
        binding = ProviderBinding(
            controller_name=values.get(f"{registration.name}_controller_name", registration.binding.controller_name),
            provider_name=values.get(f"{registration.name}_provider_name", registration.binding.provider_name),
            provider_version=values.get(f"{registration.name}_provider_version", registration.binding.provider_version),
        )
        settings = {
            one.name: values.get(f"{registration.name}_{one.name}", one.up_value or one.default)
            for one in registration.flags
        }
        try:
            enabled.append(
                registration.enable(
                    ProviderOptions(namespace, binding, settings, _is_conversion_enabled(registration, values))
                )
            )
        except MissingLibraryError as error:
            typer.echo(f"error: {error}", err=True)
            raise typer.Exit(1) from error
        except FlagError as error:
            raise typer.BadParameter(str(error), param_hint=_flag(f"{registration.name}_{error.flag}")) from error
    return tuple(enabled)


def _is_conversion_enabled(registration: ProviderRegistration, values: Mapping[str, Any]) -> bool:
    return bool(values.get(f"{registration.name}_{CONVERSION}", True))


def _conversion_options(registration: ProviderRegistration) -> Iterator[inspect.Parameter]:
    if registration.endpoint is not None:
        text = f"Serve the endpoint conversion API of the {registration.title} provider. Sources work without it."
        yield _option(f"{registration.name}_{CONVERSION}", True, text)


def _manager_options(registration: ProviderRegistration) -> Iterator[inspect.Parameter]:
    name, title, binding = registration.name, registration.title, registration.binding
    yield _option(f"{name}_controller_enabled", registration.enabled, f"Run the {title} provider.")
    yield _option(
        f"{name}_controller_name",
        binding.controller_name,
        f"ZoneClass controllerName handled by the {title} controller.",
    )
    yield _option(f"{name}_provider_name", binding.provider_name, f"Provider that the {title} controller is bound to.")
    yield _option(
        f"{name}_provider_version",
        binding.provider_version,
        f"Storage version that the {title} controller is bound to.",
    )
    yield from _conversion_options(registration)
    yield from (_setting_option(registration, setting) for setting in registration.flags)


def _up_options(registration: ProviderRegistration) -> Iterator[inspect.Parameter]:
    name = registration.name
    switch = typer.Option(f"--{name}/--no-{name}", help=f"Run the {registration.title} provider.")
    yield _parameter(f"{name}_controller_enabled", name in UP_DEFAULT_PROVIDERS, switch)
    yield from _conversion_options(registration)
    yield from (_setting_option(registration, setting) for setting in registration.flags if not setting.manager_only)


def _setting_option(registration: ProviderRegistration, setting: ProviderFlag) -> inspect.Parameter:
    return _option(f"{registration.name}_{setting.name}", setting.default, setting.help)


def _option(name: str, default: Any, text: str, *, minimum: int | None = None) -> inspect.Parameter:
    flag = _flag(name)
    flags = f"{flag}/--no-{flag.removeprefix('--')}" if isinstance(default, bool) else flag
    return _parameter(name, default, typer.Option(flags, envvar=name.upper(), help=text, min=minimum))


def _parameter(name: str, default: Any, option: Any) -> inspect.Parameter:
    annotation = getitem(Annotated, (type(default), option))
    return inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=annotation)


def _flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"


def _app_options(sources: Iterable[SourceRegistration], default_sources: frozenset[str]) -> Iterator[inspect.Parameter]:
    text = "Namespace for generated RecordSets. Default: the namespace of each EndpointRecordSet."
    yield _option("endpoint_recordset_namespace", "", text)
    text = "Seconds to keep the records of a removed hostname, so that another source can take it over."
    yield _option("endpoint_deletion_delay", DELETION_DELAY_S, text)
    text = "Maximum number of hostnames that the sources of one namespace can publish. Lowering it deletes nothing."
    # Zero looks like "unlimited", but would refuse every new hostname.
    yield _option("endpoint_max_hostnames", MAX_HOSTNAMES_PER_NAMESPACE, text, minimum=1)
    yield from (
        _option(f"{source.name}_source_enabled", source.name in default_sources, source.help) for source in sources
    )
    text = "Namespace whose Services can supply the address of any Istio Gateway. Repeatable. Default: only its own."
    yield _list_option("istio_namespace", "NAME", text)


def _node_options() -> Iterator[inspect.Parameter]:
    yield _option("node_source_domain", "", "Domain below which Nodes get their names, such as nodes.example.com.")
    yield _option("node_source_namespace", "", "Namespace from which Nodes publish. Default: that of the manager.")
    yield _option("node_source_label_selector", "", "Label selector of the Nodes to publish. Default: all Nodes.")


def _build_node_settings(values: Mapping[str, Any], manager_namespace: str) -> NodeSettings:
    domain = values["node_source_domain"].lower().removesuffix(".")
    if not domain:
        problem = "is required with --node-source-enabled; set it to a domain such as nodes.example.com"
        raise typer.BadParameter(problem, param_hint="--node-source-domain")
    if error := validate_domain_name(domain):
        raise typer.BadParameter(f'"{domain}" {error}', param_hint="--node-source-domain")
    namespace = values["node_source_namespace"] or manager_namespace
    if not re.fullmatch(NAMESPACE_PATTERN, namespace):
        raise typer.BadParameter(f'"{namespace}" must be the name of a namespace', param_hint="--node-source-namespace")
    with as_usage_error("--node-source-label-selector"):
        return NodeSettings(domain, namespace, parse_selector(values["node_source_label_selector"]))


def _build_apps_config(values: Mapping[str, Any], manager_namespace: str) -> AppsConfig:
    sources = frozenset(source.name for source in SOURCES if values.get(f"{source.name}_source_enabled"))
    return AppsConfig(
        record_set_namespace=values["endpoint_recordset_namespace"] or None,
        sources=sources,
        istio_namespaces=frozenset(name for each in values["istio_namespace"] or () for name in split_list(each)),
        nodes=_build_node_settings(values, manager_namespace) if NODE_SOURCE.name in sources else None,
        deletion_delay_s=values["endpoint_deletion_delay"],
        max_hostnames=values["endpoint_max_hostnames"],
    )


def _list_option(name: str, metavar: str, text: str) -> inspect.Parameter:
    option = typer.Option(_flag(name), envvar=name.upper(), metavar=metavar, help=text)
    return _parameter(name, None, option).replace(annotation=Annotated[list[str] | None, option])


def _health_options() -> Iterator[inspect.Parameter]:
    text = (
        "Networks that health checks may connect to, or the word public. Comma-separated or repeated. "
        "Loopback and link-local networks must be listed themselves. Default: none, which disables checks."
    )
    yield _list_option("health_check_networks", "CIDR", text)
    text = "Resolvers for the CNAME targets that health checks connect to. Default: the system resolvers."
    yield _list_option("health_check_resolvers", "IP[:PORT]", text)
    yield _option(
        "health_check_limit", DEFAULT_NAMESPACE_LIMIT, "Maximum number of health check targets per namespace."
    )


def _build_health_config(values: Mapping[str, Any]) -> HealthConfig:
    def entries(name: str) -> list[str]:
        return [entry for each in values[name] or () for entry in split_list(each)]

    with as_usage_error("--health-check-networks"):
        allowed = AllowedNetworks.parse(entries("health_check_networks"))
    if values["health_check_limit"] < 1:
        raise typer.BadParameter("must be at least 1", param_hint="--health-check-limit")
    resolvers = tuple(_parse_resolver(each, "--health-check-resolvers") for each in entries("health_check_resolvers"))
    return HealthConfig(allowed, values["health_check_limit"], resolvers)


def _audit_options() -> Iterator[inspect.Parameter]:
    text = "Resolver, as IP[:PORT], through which the audit checks names outside your zones. Default: none."
    yield _option("audit_resolver", "", text)
    yield _option("audit_lookup_limit", DEFAULT_LOOKUP_LIMIT, "Maximum number of its lookups per namespace and hour.")


def _build_audit_config(values: Mapping[str, Any]) -> AuditConfig:
    if values["audit_lookup_limit"] < 1:
        raise typer.BadParameter("must be at least 1", param_hint="--audit-lookup-limit")
    resolver = _parse_resolver(values["audit_resolver"], "--audit-resolver") if values["audit_resolver"] else None
    return AuditConfig(resolver, values["audit_lookup_limit"])


def _parse_resolver(text: str, flag: str) -> Address:
    with suppress(ValueError):
        if isinstance(server := parse_server(text), Address):
            return server
    raise typer.BadParameter(f'"{text}" must be an IP address with an optional port', param_hint=flag)
