"""CRD definitions, admission validation and APIService manifests for the endpoint API group."""

from collections.abc import Iterable, Iterator, Set
from typing import Any, Final

from controllers.api.condition import MAX_MESSAGE_CHARS, ConditionStatus, is_health_condition
from controllers.api.crd import AGE, KindDefinition, PrinterColumn
from controllers.api.endpoint import (
    EXPECTED_RECORDS_SIZE,
    MAX_HOSTNAMES,
    MAX_LABEL_CHARS,
    MAX_TARGETS,
    RESOLVED,
    UNKNOWN_REASONS,
    EndpointConversion,
    EndpointProviderCapabilitySpec,
    EndpointReason,
    EndpointRecordSetSpec,
    EndpointRecordSetStatus,
    TargetType,
)
from controllers.api.endpoint_group import (
    ENDPOINT_PROVIDER_CAPABILITIES,
    ENDPOINT_RECORD_SETS,
    OMITTED_HOSTNAMES_ANNOTATION,
)
from controllers.api.record_withdrawal import is_canonical_address
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.core.providercontract.field import (
    generation_of,
    require_object_name,
    validate_integer,
    validate_observed_generation,
)
from lib.base.address import is_address
from lib.base.field import (
    Field,
    FieldError,
    FieldErrorType,
    require_list,
    require_object,
    require_string,
    validate_enum,
    validate_unique,
)
from lib.kube.objects import ReadOnlyManifest
from lib.zonemodel.name import validate_absolute_name, validate_domain_name
from lib.zonemodel.records.rdata import is_too_large

MAX_OVERRIDE_TARGETS: Final = 10_000
"""The most targets in all `spec.overrides` of an EndpointRecordSet, which bounds the time that admission takes.

The limit is high because a headless Service needs two targets for each Pod.
"""
EXPECTED_HOSTNAME: Final = "an absolute name: lowercase, no trailing dot, xn-- for IDN; the first label may be *"
EXPECTED_ADDRESS: Final = "an IPv4 or IPv6 address in canonical form (RFC 5952 for IPv6), without a scope ID"
EXPECTED_TARGET_NAME: Final = "an absolute name: lowercase, no trailing dot"
EXPECTED_NAME: Final = f"a name of at most {MAX_LABEL_CHARS} characters, because it is used as a label value"

ENDPOINT_KIND: Final = KindDefinition(
    ENDPOINT_RECORD_SETS,
    "An EndpointRecordSet publishes hostnames that point to a set of targets. Each hostname is matched to a Zone by domain.",
    EndpointRecordSetSpec,
    EndpointRecordSetStatus,
    (
        PrinterColumn("Hostnames", ".status.hostnameCount", "integer"),
        PrinterColumn("State", ".status.state"),
        PrinterColumn("Reason", ".status.reason"),
        # While Generation and Observed differ, a change is in progress, and State describes the time before the change.
        PrinterColumn("Generation", ".metadata.generation", "integer"),
        PrinterColumn("Observed", ".status.observedGeneration", "integer"),
        AGE,
        PrinterColumn("Message", ".status.message", wide=True),
    ),
    short_names=("ers",),
    strict=False,
)
CAPABILITY_KIND: Final = KindDefinition(
    ENDPOINT_PROVIDER_CAPABILITIES,
    "An EndpointProviderCapability names the API that converts endpoints to RecordSets for a provider version.",
    EndpointProviderCapabilitySpec,
    None,
    (
        PrinterColumn("Provider", ".spec.provider.name"),
        PrinterColumn("Version", ".spec.provider.version"),
        PrinterColumn("Group", ".spec.conversion.group"),
        AGE,
    ),
)


def validate_endpoint(new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> list[FieldError]:
    """Validate the name and spec of an EndpointRecordSet."""
    root = Field("", new)
    spec = root.child("spec")
    errors = list(_validate_name(root.at("metadata.name"))) if old is None else []
    hostnames, targets = spec.child("hostnames"), spec.child("targets")
    # Allow an empty spec if the source controller has skipped all hostnames. The object exists so that its status can
    # say why nothing is published.
    has_skipped_hostnames = root.at("metadata.annotations").child(OMITTED_HOSTNAMES_ANNOTATION).present
    if has_skipped_hostnames and hostnames.value == [] and not targets.value and not spec.child("overrides").value:
        return errors
    errors += require_list(hostnames, "1 or more hostnames", MAX_HOSTNAMES)
    for item in hostnames.items():
        errors += _validate_hostname_field(item)
    errors += validate_unique(list(hostnames.items()), lambda item: item.text, "hostname")
    names = {item.text for item in hostnames.items()}
    overrides = spec.child("overrides")
    # An object with origins may lack targets, because a source without an address can get a Zone's default targets.
    needs_targets = not spec.child("origins").value
    errors += _validate_overrides(overrides, names, needs_targets=needs_targets)
    errors += _validate_targets(targets, required=needs_targets and _needs_shared_targets(overrides, names))
    return errors


def _validate_overrides(overrides: Field, hostnames: Set[str | None], *, needs_targets: bool) -> Iterator[FieldError]:
    if overrides.size > MAX_HOSTNAMES:
        yield overrides.error(f"at most {MAX_HOSTNAMES} overrides", FieldErrorType.TOO_MANY)
        return
    items = list(overrides.items())
    yield from validate_unique(items, lambda item: item.child("hostname").text, "hostname")
    if sum(item.child("targets").size for item in items) > MAX_OVERRIDE_TARGETS:
        yield overrides.error(f"at most {MAX_OVERRIDE_TARGETS} targets in total", FieldErrorType.TOO_MANY)
        return
    for item in items:
        if item.child("hostname").text not in hostnames:
            yield item.child("hostname").error("an item of spec.hostnames")
        if item.child("targets").present:
            yield from _validate_targets(
                item.child("targets"), required=needs_targets and not item.child("records").value
            )
    if is_too_large(_rdata_texts(items)):
        yield overrides.error(f"{EXPECTED_RECORDS_SIZE}; split the object", FieldErrorType.TOO_LONG)


def _rdata_texts(overrides: Iterable[Field]) -> list[str]:
    texts = []
    for override in overrides:
        for records in override.child("records").items():
            texts += [item.text or "" for item in records.child("rdata").items()]
    return texts


def _needs_shared_targets(overrides: Field, hostnames: Set[str | None]) -> bool:
    """Return whether `spec.targets` is needed, because some hostname has no override with targets or records."""
    self_contained = {
        item.child("hostname").text
        for item in overrides.items()
        if item.child("targets").present or item.child("records").value
    }
    return not self_contained or not hostnames <= self_contained


def _validate_targets(targets: Field, *, required: bool) -> Iterator[FieldError]:
    if required:
        yield from require_list(targets, "1 or more targets", MAX_TARGETS)
    for item in targets.items():
        yield from _validate_target(item)
    yield from validate_unique(list(targets.items()), _target_identity, "target")


def validate_endpoint_status(new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> list[FieldError]:
    """Validate the status of an EndpointRecordSet."""
    status, generation = Field("", new).child("status"), generation_of(new)
    errors = list(validate_observed_generation(new))
    parents = [status, *status.child("hostnames").items()]
    errors += validate_unique(parents[1:], lambda item: item.child("hostname").text, "hostname")
    for parent in parents:
        conditions = list(parent.child("conditions").items())
        for condition in conditions:
            if parent is not status or not is_health_condition(condition.value):
                errors += _validate_condition(condition, generation)
        errors += validate_unique(conditions, lambda item: item.child("type").text, "condition type")
    return errors


def validate_capability(new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> list[FieldError]:
    """Validate an EndpointProviderCapability. The endpoint controller detects if two of them name the same provider."""
    spec = Field("", new).child("spec")
    errors = list(require_object(spec.child("provider"), "an object with the name and version of a Provider"))
    errors += require_object_name(spec.at("provider.name"))
    errors += require_string(spec.at("provider.version"), "a version of the Provider")
    errors += require_object_name(spec.at("conversion.group"))
    errors += require_string(spec.at("conversion.resource"), "the plural name of a resource")
    return errors


KINDS: Final = (
    ExtensionKind(ENDPOINT_KIND, validate_endpoint, validate_endpoint_status),
    ExtensionKind(CAPABILITY_KIND, validate_capability),
)


def _validate_name(name: Field) -> Iterator[FieldError]:
    if name.text is not None and len(name.text) > MAX_LABEL_CHARS:
        yield name.error(EXPECTED_NAME, FieldErrorType.TOO_LONG)


def _validate_hostname_field(hostname: Field) -> Iterator[FieldError]:
    if hostname.text is None:
        yield hostname.error(EXPECTED_HOSTNAME, FieldErrorType.TYPE_INVALID)
    elif error := validate_absolute_name(hostname.text):
        yield hostname.error(f"{EXPECTED_HOSTNAME}; it {error}")


def _validate_target(target: Field) -> Iterator[FieldError]:
    absent = list(require_object(target, "an object with type and value"))
    if absent:
        yield from absent
        return
    kind, value = target.child("type"), target.child("value")
    yield from require_string(kind, f"one of {', '.join(TargetType)}")
    yield from validate_enum(kind, [each.value for each in TargetType])
    yield from require_string(value, EXPECTED_ADDRESS if kind.text == TargetType.IP_ADDRESS else EXPECTED_TARGET_NAME)
    if not value.text:
        return
    if kind.text == TargetType.IP_ADDRESS and not is_canonical_address(value.text):
        yield value.error(EXPECTED_ADDRESS)
    if kind.text == TargetType.HOSTNAME and (error := _validate_target_name(value.text)):
        yield value.error(f"{EXPECTED_TARGET_NAME}; it {error}")


def _target_identity(target: Field) -> tuple[str | None, str | None]:
    return target.child("type").text, target.child("value").text


def _validate_target_name(text: str) -> str | None:
    return "is an IP address, so use type IPAddress" if is_address(text) else validate_domain_name(text)


def _validate_condition(condition: Field, generation: int) -> Iterator[FieldError]:
    kind, status, reason = (condition.child(name) for name in ("type", "status", "reason"))
    if kind.text != RESOLVED:
        yield kind.error(RESOLVED, FieldErrorType.NOT_SUPPORTED)
        return
    allowed = _allowed_reasons(status.text)
    if not allowed:
        yield status.error("True, False or Unknown", FieldErrorType.NOT_SUPPORTED)
    elif reason.text not in allowed:
        expected = f"one of {', '.join(sorted(allowed))} when {RESOLVED}={status.text}"
        yield reason.error(expected, FieldErrorType.NOT_SUPPORTED)
    yield from validate_integer(condition.child("observedGeneration"), 0, generation)
    message = condition.child("message")
    if message.text is not None and len(message.text) > MAX_MESSAGE_CHARS:
        yield message.error(f"at most {MAX_MESSAGE_CHARS} characters", FieldErrorType.TOO_LONG)


def _allowed_reasons(status: str | None) -> frozenset[str]:
    match status:
        case ConditionStatus.TRUE:
            return frozenset({EndpointReason.RESOLVED})
        case ConditionStatus.UNKNOWN:
            return frozenset(UNKNOWN_REASONS)
        case ConditionStatus.FALSE:
            return frozenset(EndpointReason) - UNKNOWN_REASONS - {EndpointReason.RESOLVED}
        case _:
            return frozenset()


NAMESPACE: Final = "dns-api-system"
SERVICE: Final = "dns-api-webhook-service"
SERVICE_PORT: Final = 443
CERTIFICATE: Final = "dns-api-webhook"
GROUP_PRIORITY: Final = 1000
VERSION_PRIORITY: Final = 15


def build_api_service(conversion: EndpointConversion) -> dict[str, Any]:
    """Build the APIService for a conversion API. cert-manager injects the CA bundle."""
    ref = conversion.resource
    return {
        "apiVersion": "apiregistration.k8s.io/v1",
        "kind": "APIService",
        "metadata": {
            "name": f"{ref.version}.{ref.group}",
            "annotations": {"cert-manager.io/inject-ca-from": f"{NAMESPACE}/{CERTIFICATE}"},
        },
        "spec": {
            "group": ref.group,
            "version": ref.version,
            "groupPriorityMinimum": GROUP_PRIORITY,
            "versionPriority": VERSION_PRIORITY,
            "service": {"namespace": NAMESPACE, "name": SERVICE, "port": SERVICE_PORT},
        },
    }
