"""Is the way from the API server to the managers whole: who is trusted, how long certificates last, who answers, what is passed on.

Owns the ValidatingWebhookConfiguration, the Service behind it, the serving certificate and the APIServices. Changes nothing. What is
not installed is not told of here: that claims are not judged shows when a claim is made.

Is the installation whole: definitions, Providers, admission and the manager's Lease.

Owns what belongs to an installation and what to do when it is not there. Writes nothing: admission is asked by a dry run.
"""

from __future__ import annotations

import base64
import binascii
from collections.abc import AsyncIterator, Iterator, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from cli.doctor.finding import INSTALL_HINT, Finding, failed, from_api_error, ok, skipped, warning
from cli.doctor.rbac import DEPLOYMENTS
from controllers.api.group import API_VERSION, ENDPOINT_SLICES, PROVIDERS, SECRETS, ZONE_CLASSES, ZONES
from controllers.apps.endpoint.resources import KINDS as ENDPOINT_KINDS
from controllers.core.webhook.certificate_expiry import read_expiry_times
from controllers.core.webhook.handler import AdmissionHandlers, NullReader
from controllers.core.webhook.manifests import CONFIGURATION_NAME, SECRET_NAME, SERVICE_NAME
from controllers.manager import LEASE_NAME
from controllers.manifests import definitions, manifests
from controllers.registry import REGISTRATIONS
from kube.client import Client
from kube.errors import Forbidden, Invalid, KubeError, NotFound, ResourceNotServed
from kube.leader_election import LEASES
from kube.objects import ResourceRef
from kube.text import pluralize

WEBHOOK_CONFIGURATIONS: Final = ResourceRef(
    "admissionregistration.k8s.io",
    "v1",
    "validatingwebhookconfigurations",
    "ValidatingWebhookConfiguration",
    namespaced=False,
)
API_SERVICES: Final = ResourceRef("apiregistration.k8s.io", "v1", "apiservices", "APIService", namespaced=False)
CERTIFICATE_VOLUME: Final = "webhook-certificate"
EXPIRY_WARNING: Final = timedelta(days=7)
_CA_HINT: Final = (
    "see that cert-manager's cainjector runs and that the Certificate is Ready (kubectl get certificates -A); with a certificate of your "
    "own, have it trusted: helm upgrade … --set webhook.tls.caBundle=$(base64 -w0 < ca.crt)"
)
_RENEW_HINT: Final = (
    "see the Certificate dns-api-webhook and cert-manager's log (kubectl get certificates -A); replace one of your own, which managers "
    "read again by themselves: kubectl create secret tls NAME --cert=tls.crt --key=tls.key --dry-run=client -o yaml | kubectl apply -f -"
)

Object = Mapping[str, Any]


async def check_webhook(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Yield what is wrong between API server and managers in a namespace, or one line for each part that is well.

    What cannot be seen of one part keeps no other back.
    """
    try:
        configuration = await client.get(WEBHOOK_CONFIGURATIONS, name=CONFIGURATION_NAME)
    except (NotFound, ResourceNotServed):
        return
    except KubeError as error:
        yield from_api_error("webhook", CONFIGURATION_NAME, error)
    else:
        for finding in check_webhook_configuration(configuration, datetime.now(UTC)):
            yield finding
    parts = (
        (f"{namespace}/{SERVICE_NAME}", _check_endpoints),
        (f"{namespace}/secrets", _check_serving_certificate),
        ("apiservices", _check_api_services),
    )
    for what, part in parts:
        try:
            async for finding in part(client, namespace):
                yield finding
        except KubeError as error:
            yield from_api_error("webhook", what, error)


def check_webhook_configuration(configuration: Object, now: datetime) -> Iterator[Finding]:
    """Yield what is wrong with the configuration, or that it is well: whom the API server trusts, and what it asks about."""
    about = ("webhook", CONFIGURATION_NAME)
    hooks = configuration.get("webhooks") or ()
    bundles = {str((each.get("clientConfig") or {}).get("caBundle") or "") for each in hooks}
    findings = [finding for each in sorted(bundles) for finding in check_ca_bundle(*about, each, now)]
    paths = {str(((each.get("clientConfig") or {}).get("service") or {}).get("path")) for each in hooks}
    core = {hook.path for hook in AdmissionHandlers(NullReader(), ENDPOINT_KINDS).hooks()}
    if missing := sorted(core - paths):
        remedy = "install the ValidatingWebhookConfiguration of this version: helm upgrade dns-api CHART"
        findings.append(warning(*about, f"nobody is asked about {', '.join(missing)}", remedy))
    yield from findings or [ok(*about, f"{pluralize(len(hooks), 'webhook')}, of an authority that is trusted")]


def check_ca_bundle(check: str, subject: str, bundle: str, now: datetime) -> Iterator[Finding]:
    """Yield what is wrong with a caBundle, PEM in base64; the last of its certificates counts, others may be on their way out."""
    if not bundle:
        yield failed(check, subject, "it has no caBundle, so the API server trusts nobody there", _CA_HINT)
        return
    try:
        expiries = read_expiry_times(base64.b64decode(bundle, validate=True))
    except (ValueError, binascii.Error) as error:
        yield failed(check, subject, f"its caBundle holds no certificates: {error}", _CA_HINT)
        return
    yield from _check_expiry(check, subject, "the authority", max(expiries), now, _CA_HINT)


def _check_expiry(
    check: str, subject: str, what: str, expiry: datetime, now: datetime, remedy: str
) -> Iterator[Finding]:
    if expiry <= now:
        yield failed(check, subject, f"{what} has expired on {expiry:%Y-%m-%d}", remedy)
    elif expiry <= now + EXPIRY_WARNING:
        yield warning(check, subject, f"{what} expires on {expiry:%Y-%m-%d}", remedy)


async def _check_endpoints(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Yield how many managers are ready behind the Service."""
    about = ("webhook", f"{namespace}/{SERVICE_NAME}")
    slices = await client.list(
        ENDPOINT_SLICES, namespace=namespace, label_selector=f"kubernetes.io/service-name={SERVICE_NAME}"
    )
    endpoints = [each for part in slices.items for each in part.get("endpoints") or ()]
    ready = sum((each.get("conditions") or {}).get("ready") is not False for each in endpoints)
    if ready:
        yield ok(*about, f"{pluralize(ready, 'manager')} ready to answer")
        return
    remedy = f"see the managers' pods: kubectl -n {namespace} get pods -l app.kubernetes.io/component=manager"
    yield failed(*about, "no manager is ready to answer", remedy)


async def _check_serving_certificate(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Yield how long the certificate lasts that managers are given, for those who may see it; its key is not looked at."""
    name = await _secret_name(client, namespace)
    about = ("webhook", f"{namespace}/{name}")
    try:
        data = (await client.get(SECRETS, namespace=namespace, name=name)).get("data") or {}
        expiry = read_expiry_times(base64.b64decode(data.get("tls.crt", "")))[0]
    except NotFound:
        yield failed(*about, "there is no such Secret, so no manager can start", _RENEW_HINT)
        return
    except Forbidden as error:
        yield from_api_error(*about, error)
        return
    except ValueError as error:
        yield failed(*about, f"tls.crt holds no certificate: {error}", _RENEW_HINT)
        return
    findings = list(_check_expiry(*about, "the serving certificate", expiry, datetime.now(UTC), _RENEW_HINT))
    for each in findings or [ok(*about, f"the serving certificate lasts until {expiry:%Y-%m-%d}")]:
        yield each


async def _secret_name(client: Client, namespace: str) -> str:
    """Return which Secret the managers' pods mount, the one of cert-manager where nobody can see it."""
    try:
        found = await client.get(DEPLOYMENTS, namespace=namespace, name="dns-api-manager")
    except (NotFound, Forbidden, ResourceNotServed):
        return SECRET_NAME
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
    """Yield whether the API server passes questions of conversion on to the managers."""
    groups = {each.endpoint.resource.group for each in REGISTRATIONS if each.endpoint is not None}
    for each in (await client.list(API_SERVICES)).items:
        if each["spec"].get("group") in groups and each["spec"].get("service"):
            yield check_api_service(each)


def check_api_service(service: Object) -> Finding:
    """Return how an APIService stands, by the API server's own word."""
    about = ("webhook", f"apiservices/{service['metadata']['name']}")
    conditions = {each["type"]: each for each in (service.get("status") or {}).get("conditions") or ()}
    available = conditions.get("Available", {})
    if available.get("status") == "True":
        return ok(*about, "questions are passed on")
    message = available.get("message") or available.get("reason") or "the API server has not said that it is available"
    remedy = (
        f"see that managers are ready and that the API server reaches the port of their webhook (kubectl describe apiservice "
        f"{service['metadata']['name']}); {_CA_HINT}"
    )
    return failed(*about, str(message), remedy)


CRDS: Final = ResourceRef(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
PROBE_NAME: Final = "dns-api-doctor"
MAX_CLOCK_SKEW_S: Final = 45.0
"""What clocks of different machines may differ by."""


async def check_crds(client: Client) -> AsyncIterator[Finding]:
    """Yield how the served definitions compare with those that this program was made with."""
    try:
        listed = {item["metadata"]["name"]: item for item in (await client.list(CRDS)).items}
    except Forbidden as error:
        yield skipped("definitions", "all", error.message, "run it as somebody who may list CustomResourceDefinitions")
        return
    for expected in definitions():
        name = expected["metadata"]["name"]
        found = listed.get(name)
        if found is None:
            yield failed("definitions", name, "it is not there", INSTALL_HINT)
        elif not _is_established(found):
            yield failed("definitions", name, "the API server has not established it", f"kubectl describe crd {name}")
        elif missing := _served_versions(expected) - _served_versions(found):
            yield failed("definitions", name, f"it lacks {', '.join(sorted(missing))}", INSTALL_HINT)
        elif _schemas(found, _served_versions(expected)) != _schemas(expected, _served_versions(expected)):
            yield warning(
                "definitions", name, "its schema is not the one that this program was made with", INSTALL_HINT
            )
        else:
            yield ok("definitions", name, f"{', '.join(sorted(_served_versions(expected)))}, as this program has it")


async def check_providers(client: Client) -> AsyncIterator[Finding]:
    """Yield which Providers are there, and those that classes name in vain."""
    existing = {each["metadata"]["name"] for each in (await client.list(PROVIDERS)).items}
    referenced: set[str] = set()
    try:
        referenced = {each["spec"]["provider"]["name"] for each in (await client.list(ZONE_CLASSES)).items}
    except KubeError as error:
        yield from_api_error("providers", "zoneclasses", error)
    shipped = {each["metadata"]["name"] for each in manifests() if each["kind"] == PROVIDERS.kind}
    for name in sorted(shipped | existing | referenced):
        if name in existing:
            yield ok("providers", name, "it is there")
        elif name in referenced:
            remedy = "enable it (helm upgrade … --set providers.NAME.enabled=true), or correct spec.provider: kubectl get zoneclasses -A"
            yield failed("providers", name, "a ZoneClass names it and it is not there", remedy)
        else:
            yield skipped("providers", name, "it is not installed, and nobody names it", "")


async def check_admission(client: Client, namespace: str) -> Finding:
    """Say whether claims are judged: a Zone that no rule allows is created in a dry run, which must be refused."""
    about = ("admission", "webhook")
    metadata = {"name": PROBE_NAME, "namespace": namespace}
    bad = {"apiVersion": API_VERSION, "kind": ZONES.kind, "metadata": metadata, "spec": _INVALID_ZONE_SPEC}
    try:
        await client.create(ZONES, bad, dry_run=True)
    except Forbidden as error:
        if "domainName" in error.message:
            return ok(*about, "it answers, and refuses what is wrong")
        return skipped(*about, error.message, f"run it as somebody who may create zones in {namespace}")
    except Invalid:
        return ok(*about, "it answers, and refuses what is wrong")
    except NotFound as error:
        return skipped(*about, error.message, "name a namespace that is there with -n")
    except KubeError as error:
        remedy = (
            "see that managers are ready (kubectl get endpointslices -A -l kubernetes.io/service-name=dns-api-webhook-service), and that "
            "caBundle is the authority of the certificate that they serve: kubectl get validatingwebhookconfiguration dns-api -o yaml"
        )
        return failed(*about, error.message, remedy)
    remedy = "install the ValidatingWebhookConfiguration of the chart (webhook.service.enabled); without it faults show in conditions only"
    return warning(
        *about, "a Zone that no rule allows would be taken: nobody judges claims when they are written", remedy
    )


async def check_lease(client: Client, namespace: str) -> Finding:
    """Say whether a manager leads."""
    about = ("manager", f"{namespace}/{LEASE_NAME}")
    remedy = f"see the manager's pods and logs: kubectl -n {namespace} get pods,leases"
    try:
        spec = (await client.get(LEASES, namespace=namespace, name=LEASE_NAME)).get("spec") or {}
    except NotFound:
        return failed(*about, "no manager has ever led here", remedy)
    except Forbidden as error:
        return skipped(*about, error.message, "run it as somebody who may read Leases there")
    holder, renewed = spec.get("holderIdentity"), spec.get("renewTime")
    if not holder or not renewed:
        return failed(*about, "no manager leads", remedy)
    age = datetime.now(UTC) - datetime.fromisoformat(renewed)
    if age > timedelta(seconds=spec.get("leaseDurationSeconds", 0) + MAX_CLOCK_SKEW_S):
        return failed(*about, f"{holder} has not renewed it for {age.total_seconds():.0f} s", remedy)
    return ok(*about, f"{holder} leads")


_INVALID_ZONE_SPEC: Final = {
    "domainName": "Not-A-Name.",
    "zoneClassRef": {"name": PROBE_NAME},
    "provider": {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"},
}


def _is_established(definition: Mapping[str, Any]) -> bool:
    conditions = (definition.get("status") or {}).get("conditions") or ()
    return any((condition["type"], condition["status"]) == ("Established", "True") for condition in conditions)


def _served_versions(definition: Mapping[str, Any]) -> set[str]:
    return {each["name"] for each in definition["spec"]["versions"] if each.get("served")}


def _schemas(definition: Mapping[str, Any], names: set[str]) -> dict[str, object]:
    versions = definition["spec"]["versions"]
    return {version["name"]: version.get("schema") for version in versions if version["name"] in names}
