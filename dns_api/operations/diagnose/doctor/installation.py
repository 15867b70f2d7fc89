"""Checks for CRDs, Providers, webhooks, certificates and the leader election Lease."""

import base64
import binascii
from collections.abc import AsyncIterator, Iterator, Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any, Final

from controllers.api.group import (
    API_VERSION,
    CRDS,
    ENDPOINT_SLICES,
    PROVIDERS,
    RESTORE_HOLDER,
    SECRETS,
    ZONE_CLASSES,
    ZONES,
)
from controllers.api.pause import BRIEF_PAUSE_S, LEASE_NAME, find_lasting_pause
from controllers.apps.endpoint.resources import KINDS as ENDPOINT_KINDS
from controllers.core.webhook.certificate_expiry import read_expiry_times
from controllers.core.webhook.claims import provider_ref
from controllers.core.webhook.handler import AdmissionHandlers, NullReader
from controllers.core.webhook.manifests import CONFIGURATION_NAME, SECRET_NAME, SERVICE_NAME
from controllers.manifests import definitions, manifests
from controllers.registry import REGISTRATIONS
from dns_api.operations.diagnose.doctor.rbac import DEPLOYMENTS
from dns_api.operations.diagnose.doctor.report import (
    INSTALL_HINT,
    failed,
    forbidden,
    from_api_error,
    ok,
    skipped,
    warning,
)
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.installation import installed_name
from lib.base.text import pluralize
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.errors import Forbidden, Invalid, KubeError, NotFound, ResourceNotServed
from lib.kube.leader_election import LEASES
from lib.kube.objects import ReadOnlyManifest, ResourceRef, has_condition

WEBHOOK_CONFIGURATIONS: Final = ResourceRef(
    "admissionregistration.k8s.io",
    "v1",
    "validatingwebhookconfigurations",
    "ValidatingWebhookConfiguration",
    namespaced=False,
)
ADMISSION_POLICIES: Final = ResourceRef(
    "admissionregistration.k8s.io", "v1", "validatingadmissionpolicies", "ValidatingAdmissionPolicy", namespaced=False
)
POLICY_BINDINGS: Final = replace(
    ADMISSION_POLICIES, plural="validatingadmissionpolicybindings", kind="ValidatingAdmissionPolicyBinding"
)
POLICY_NAME: Final = "dns-api-controller-objects"
API_SERVICES: Final = ResourceRef("apiregistration.k8s.io", "v1", "apiservices", "APIService", namespaced=False)
CERTIFICATE_VOLUME: Final = "webhook-certificate"
EXPIRY_WARNING: Final = timedelta(days=7)
_CA_HINT: Final = (
    "check that cert-manager's cainjector is running and the Certificate is Ready (dns-api get certificates -A); if you supply "
    "your own certificate, set its CA: helm upgrade … --set webhook.tls.caBundle=$(base64 -w0 < ca.crt)"
)
_RENEW_HINT: Final = (
    "check Certificate dns-api-webhook (dns-api get certificates -A) and the cert-manager logs; if you supply your own "
    "certificate, replace it in its Secret (no restart needed)"
)


async def check_webhook(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Check the webhook configuration, Service endpoints, serving certificate and APIServices.

    Yields nothing if the webhook is not installed; `check_admission` reports that case.
    """
    name = await installed_name(client, CONFIGURATION_NAME)
    try:
        configuration = await client.get(WEBHOOK_CONFIGURATIONS, name=name)
    except NotFound, ResourceNotServed:
        return
    except KubeError as error:
        yield from_api_error("webhook", name, error)
    else:
        for finding in check_webhook_configuration(configuration, utc_now()):
            yield finding
    parts = (
        (f"{namespace}/{SERVICE_NAME}", _check_endpoints),
        (f"{namespace}/secrets", _check_serving_certificate),
        ("apiservices", _check_api_services),
    )
    for subject, part in parts:
        try:
            async for finding in part(client, namespace):
                yield finding
        except KubeError as error:
            yield from_api_error("webhook", subject, error)


def check_webhook_configuration(configuration: ReadOnlyManifest, now: datetime) -> Iterator[Finding]:
    """Check that the CA bundles are valid and that every core webhook is registered."""
    labels = ("webhook", CONFIGURATION_NAME)
    # The chart keeps the entries of providers that are off, without rules.
    hooks = [each for each in configuration.get("webhooks") or () if each.get("rules")]
    bundles = {str((each.get("clientConfig") or {}).get("caBundle") or "") for each in hooks}
    findings = [finding for each in sorted(bundles) for finding in check_ca_bundle(*labels, each, now)]
    paths = {str(((each.get("clientConfig") or {}).get("service") or {}).get("path")) for each in hooks}
    core = {hook.path for hook in AdmissionHandlers(NullReader(), ENDPOINT_KINDS).hooks()}
    if missing := sorted(core - paths):
        remedy = "update the ValidatingWebhookConfiguration: helm upgrade dns-api CHART"
        findings.append(warning(*labels, f"no webhook is registered for {', '.join(missing)}", remedy))
    yield from findings or [ok(*labels, f"{pluralize(len(hooks), 'webhook')} with a valid CA bundle")]


def check_ca_bundle(check: str, subject: str, bundle: str, now: datetime) -> Iterator[Finding]:
    """Check a base64-encoded PEM bundle. Only the latest expiry matters, because old CAs remain during rotation."""
    if not bundle:
        yield failed(check, subject, "caBundle is empty, so the API server cannot verify the webhook", _CA_HINT)
        return
    try:
        expiries = read_expiry_times(base64.b64decode(bundle, validate=True))
    except (ValueError, binascii.Error) as error:
        yield failed(check, subject, f"caBundle contains no valid certificates: {error}", _CA_HINT)
        return
    yield from _check_expiry(check, subject, "the CA certificate", max(expiries), now, _CA_HINT)


def _check_expiry(
    check: str, subject: str, label: str, expiry: datetime, now: datetime, remedy: str
) -> Iterator[Finding]:
    if expiry <= now:
        yield failed(check, subject, f"{label} expired on {expiry:%Y-%m-%d}", remedy)
    elif expiry <= now + EXPIRY_WARNING:
        yield warning(check, subject, f"{label} expires on {expiry:%Y-%m-%d}", remedy)


async def _check_endpoints(client: Client, namespace: str) -> AsyncIterator[Finding]:
    service = await installed_name(client, SERVICE_NAME)
    labels = ("webhook", f"{namespace}/{service}")
    slices = await client.list(
        ENDPOINT_SLICES, namespace=namespace, label_selector=f"kubernetes.io/service-name={service}"
    )
    endpoints = [each for part in slices.items for each in part.get("endpoints") or ()]
    ready = sum((each.get("conditions") or {}).get("ready") is not False for each in endpoints)
    if ready:
        yield ok(*labels, f"{pluralize(ready, 'manager')} ready")
        return
    remedy = f"check the manager pods: dns-api get -n {namespace} pods -l app.kubernetes.io/component=manager"
    yield failed(*labels, "no manager is ready", remedy)


async def _check_serving_certificate(client: Client, namespace: str) -> AsyncIterator[Finding]:
    name = await _secret_name(client, namespace)
    labels = ("webhook", f"{namespace}/{name}")
    try:
        data = (await client.get(SECRETS, namespace=namespace, name=name)).get("data") or {}
        expiry = read_expiry_times(base64.b64decode(data.get("tls.crt", "")))[0]
    except NotFound:
        yield failed(*labels, "Secret not found; the manager cannot start without it", _RENEW_HINT)
        return
    except Forbidden as error:
        yield from_api_error(*labels, error)
        return
    except ValueError as error:
        yield failed(*labels, f"tls.crt contains no valid certificate: {error}", _RENEW_HINT)
        return
    findings = list(_check_expiry(*labels, "the serving certificate", expiry, utc_now(), _RENEW_HINT))
    for each in findings or [ok(*labels, f"the serving certificate is valid until {expiry:%Y-%m-%d}")]:
        yield each


async def _secret_name(client: Client, namespace: str) -> str:
    """Return the certificate Secret that the manager mounts, or the default name if the Deployment is unreadable."""
    try:
        found = await client.get(DEPLOYMENTS, namespace=namespace, name=await installed_name(client, "dns-api-manager"))
    except NotFound, Forbidden, ResourceNotServed:
        return await installed_name(client, SECRET_NAME)
    volumes = found["spec"]["template"]["spec"].get("volumes") or ()
    return next(
        (
            volume["secret"]["secretName"]
            for volume in volumes
            if volume["name"] == CERTIFICATE_VOLUME and "secret" in volume
        ),
        SECRET_NAME,
    )


async def _check_api_services(client: Client, _: str) -> AsyncIterator[Finding]:
    """Check the APIServices for endpoint conversion."""
    groups = {each.endpoint.resource.group for each in REGISTRATIONS if each.endpoint is not None}
    for each in (await client.list(API_SERVICES)).items:
        if each["spec"].get("group") in groups and each["spec"].get("service"):
            yield check_api_service(each)


def check_api_service(service: ReadOnlyManifest) -> Finding:
    """Report the Available condition of an APIService."""
    labels = ("webhook", f"apiservices/{service['metadata']['name']}")
    conditions = {each["type"]: each for each in (service.get("status") or {}).get("conditions") or ()}
    available = conditions.get("Available", {})
    if available.get("status") == "True":
        return ok(*labels, "available")
    message = available.get("message") or available.get("reason") or "the APIService is not Available"
    remedy = (
        "check that the managers are ready and that the API server can reach their webhook port "
        f"(dns-api describe apiservice {service['metadata']['name']}); {_CA_HINT}"
    )
    return failed(*labels, str(message), remedy)


PROBE_NAME: Final = "dns-api-doctor"
MAX_CLOCK_SKEW_S: Final = 45.0


async def check_crds(client: Client) -> AsyncIterator[Finding]:
    """Compare the installed CRDs with the ones bundled in this release."""
    try:
        listed = {item["metadata"]["name"]: item for item in (await client.list(CRDS)).items}
    except Forbidden as error:
        yield forbidden("definitions", "all", error)
        return
    for expected in definitions():
        name = expected["metadata"]["name"]
        found = listed.get(name)
        if found is None:
            yield failed("definitions", name, "CRD is not installed", INSTALL_HINT)
        elif not has_condition(found, "Established"):
            yield failed("definitions", name, "CRD is not Established", f"dns-api describe crd {name}")
        elif missing := _served_versions(expected) - _served_versions(found):
            yield failed("definitions", name, f"CRD does not serve {', '.join(sorted(missing))}", INSTALL_HINT)
        elif _schemas(found, _served_versions(expected)) != _schemas(expected, _served_versions(expected)):
            yield warning("definitions", name, "CRD schema does not match this version of dns-api", INSTALL_HINT)
        else:
            yield ok("definitions", name, f"{', '.join(sorted(_served_versions(expected)))}, up to date")


async def check_providers(client: Client) -> AsyncIterator[Finding]:
    """Check that every Provider referenced by a ZoneClass is installed."""
    existing = {each["metadata"]["name"] for each in (await client.list(PROVIDERS)).items}
    referenced: set[str] = set()
    try:
        classes = (await client.list(ZONE_CLASSES)).items
        referenced = {ref.name for each in classes if (ref := provider_ref(each))}
    except KubeError as error:
        yield from_api_error("providers", "zoneclasses", error)
    shipped = {each["metadata"]["name"] for each in manifests() if each["kind"] == PROVIDERS.kind}
    for name in sorted(shipped | existing | referenced):
        if name in existing:
            yield ok("providers", name, "installed")
        elif name in referenced:
            remedy = "enable it (helm upgrade … --set providers.NAME.enabled=true), or correct spec.provider: dns-api get zoneclasses -A"
            yield failed("providers", name, "referenced by a ZoneClass but not installed", remedy)
        else:
            yield skipped("providers", name, "not installed and not in use", "")


async def check_admission(client: Client, namespace: str) -> Finding:
    """Check that admission rejects an invalid Zone, using a dry-run request."""
    labels = ("admission", "webhook")
    metadata = {"name": PROBE_NAME, "namespace": namespace}
    bad = {"apiVersion": API_VERSION, "kind": ZONES.kind, "metadata": metadata, "spec": _INVALID_ZONE_SPEC}
    try:
        await client.create(ZONES, bad, dry_run=True)
    except Forbidden as error:
        if "domainName" in error.message:
            return ok(*labels, "invalid objects are rejected")
        return forbidden(*labels, error)
    except Invalid:
        return ok(*labels, "invalid objects are rejected")
    except NotFound as error:
        return skipped(*labels, error.message, "specify an existing namespace with -n")
    except KubeError as error:
        remedy = (
            "check that the managers are ready (dns-api get endpointslices -A -l kubernetes.io/service-name=dns-api-webhook-service) "
            "and that caBundle matches their serving certificate: dns-api get validatingwebhookconfiguration dns-api -o yaml"
        )
        return failed(*labels, error.message, remedy)
    if await _policy_keeps_tenants_out(client):
        return ok(*labels, "not installed; only users with cluster-wide permission can write DNS objects")
    remedy = "enable the chart's ValidatingWebhookConfiguration (webhook.service.enabled); otherwise errors appear only in conditions"
    return warning(*labels, "an invalid Zone was admitted in a dry run: the validating webhook is not active", remedy)


async def _policy_keeps_tenants_out(client: Client) -> bool:
    """Return whether the chart's policy is enforced for all kinds, as in an installation without webhooks."""
    name = await installed_name(client, POLICY_NAME)
    try:
        policy = await client.get(ADMISSION_POLICIES, name=name)
        binding = await client.get(POLICY_BINDINGS, name=name)
    except NotFound, ResourceNotServed:
        return False
    covers_all_kinds = any("*/*" in each["resources"] for each in policy["spec"]["matchConstraints"]["resourceRules"])
    return covers_all_kinds and "Deny" in binding["spec"]["validationActions"]


async def check_lease(client: Client, namespace: str) -> Finding:
    """Check that a manager holds and renews the leader election Lease."""
    labels = ("manager", f"{namespace}/{LEASE_NAME}")
    remedy = f"check the manager pods and their logs: dns-api get -n {namespace} pods,leases"
    try:
        lease = await client.get(LEASES, namespace=namespace, name=LEASE_NAME)
    except NotFound:
        return failed(*labels, "Lease not found; no manager has been elected leader", remedy)
    except Forbidden as error:
        return forbidden(*labels, error)
    if pause := find_lasting_pause(lease):
        return failed(*labels, pause.problem, pause.fix)
    spec = lease.get("spec") or {}
    holder, renewed = spec.get("holderIdentity"), spec.get("renewTime")
    if not holder or not renewed:
        return failed(*labels, "the Lease has no holder", remedy)
    age = utc_now() - datetime.fromisoformat(renewed)
    if age > timedelta(seconds=spec.get("leaseDurationSeconds", 0) + MAX_CLOCK_SKEW_S):
        remedy += "; if it is running, compare its clock with this machine's"
        return failed(*labels, f"{holder} has not renewed the Lease for {age.total_seconds():.0f}s", remedy)
    if -age > timedelta(seconds=MAX_CLOCK_SKEW_S):
        problem = f"the clock of {holder} is {-age.total_seconds():.0f}s ahead of this machine's"
        return failed(*labels, problem, "correct the wrong clock; DNSSEC signatures depend on the manager's")
    if holder == RESTORE_HOLDER:
        fix = f"wait; if the restore was interrupted, the controllers resume within {BRIEF_PAUSE_S} seconds"
        return warning(*labels, "a restore has paused the controllers, and has written nothing yet", fix)
    return ok(*labels, f"{holder} is the leader")


_INVALID_ZONE_SPEC: Final = {
    "domainName": "Not-A-Name.",
    "zoneClassRef": {"name": PROBE_NAME},
    "provider": {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"},
}


def _served_versions(definition: Mapping[str, Any]) -> set[str]:
    return {each["name"] for each in definition["spec"]["versions"] if each.get("served")}


def _schemas(definition: Mapping[str, Any], names: set[str]) -> dict[str, object]:
    versions = definition["spec"]["versions"]
    return {version["name"]: version.get("schema") for version in versions if version["name"] in names}
