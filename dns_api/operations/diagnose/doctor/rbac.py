"""RBAC checks for the manager and the name server."""

from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from controllers.api.endpoint_group import ENDPOINT_PROVIDER_CAPABILITIES
from controllers.api.group import PROVIDERS, SECRETS
from controllers.apps.registry import SOURCES
from controllers.rbac import ManagerFeatures, manager_permissions, server_permissions
from controllers.registry import REGISTRATIONS
from controllers.runtime.rbac import Permission, allow
from dns_api.operations.diagnose.doctor.report import failed, forbidden, ok, warning
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.input.arguments import read_bool_flag
from dns_api.operations.read.installation import installed_name
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound, ResourceNotServed
from lib.kube.objects import ResourceRef

DEPLOYMENTS: Final = ResourceRef("apps", "v1", "deployments", "Deployment")
_GROUP: Final = "authorization.k8s.io"
SUBJECT_ACCESS_REVIEWS: Final = ResourceRef(
    _GROUP, "v1", "subjectaccessreviews", "SubjectAccessReview", namespaced=False
)
SELF_SUBJECT_ACCESS_REVIEWS: Final = ResourceRef(
    _GROUP, "v1", "selfsubjectaccessreviews", "SelfSubjectAccessReview", namespaced=False
)
MAX_CONCURRENT_REVIEWS: Final = 8
_ROLES_HINT: Final = (
    "reinstall the chart's ClusterRoles, Roles and bindings with the same providers enabled: "
    "helm upgrade dns-api CHART --reuse-values"
)
_CREDENTIALS_HINT: Final = (
    "if the manager uses these credentials, bind them to the chart's ClusterRole; otherwise ignore this warning"
)


@dataclass(frozen=True, slots=True)
class Workload:
    """The ServiceAccount and container arguments of a Deployment."""

    service_account: str
    args: tuple[str, ...]


async def check_rbac(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Check the permissions of each Deployment's ServiceAccount.

    Checks the current user instead if the manager Deployment cannot be read.
    """
    manager = await _get_workload(client, namespace, "dns-api-manager")
    if manager is None:
        features = await _infer_features(client)
        async for finding in _check_current_user(client, _required_by_manager(features, namespace)):
            yield finding
        return
    async for finding in _check_service_account(
        client, namespace, manager, _required_by_manager(parse_manager_flags(manager.args), namespace)
    ):
        yield finding
    server = await _get_workload(client, namespace, "dns-api-server")
    if server is not None:
        async for finding in _check_service_account(
            client, namespace, server, server_permissions(_flag_value(server.args, "--namespace="))
        ):
            yield finding


def _required_by_manager(features: ManagerFeatures, namespace: str) -> frozenset[Permission]:
    # The chart can grant single Secrets instead of all. An identity that cannot read its own reports that itself.
    return manager_permissions(features, namespace).difference(allow(SECRETS, ("get",)))


def parse_manager_flags(args: Sequence[str]) -> ManagerFeatures:
    """Return the features enabled by a manager's command-line arguments."""
    providers = frozenset(
        registration.name
        for registration in REGISTRATIONS
        if read_bool_flag(args, f"{registration.name}-controller-enabled", registration.enabled)
    )
    converting = frozenset(
        name for name in providers if read_bool_flag(args, f"{name}-endpoint-conversion-enabled", True)
    )
    return ManagerFeatures(
        providers=providers,
        conversion_providers=converting,
        dnssec_namespace=_flag_value(args, "--hosted-dnssec-namespace="),
        sources=frozenset(
            source.name for source in SOURCES if read_bool_flag(args, f"{source.name}-source-enabled", source.enabled)
        ),
    )


def _flag_value(args: Sequence[str], prefix: str) -> str:
    return next((each.removeprefix(prefix) for each in args if each.startswith(prefix)), "")


async def _get_workload(client: Client, namespace: str, name: str) -> Workload | None:
    """Read a Deployment, or return None if it is missing or access is denied."""
    try:
        found = await client.get(DEPLOYMENTS, namespace=namespace, name=await installed_name(client, name))
    except NotFound, Forbidden, ResourceNotServed:
        return None
    pod = found["spec"]["template"]["spec"]
    args = tuple(arg for each in pod["containers"] for arg in each.get("args") or ())
    return Workload(pod.get("serviceAccountName") or "default", args)


async def _infer_features(client: Client) -> ManagerFeatures:
    """Infer the enabled features from the installed Providers and EndpointProviderCapabilities."""
    existing = {each["metadata"]["name"] for each in (await client.list(PROVIDERS)).items}
    capabilities = (await client.list(ENDPOINT_PROVIDER_CAPABILITIES)).items
    converted = {each["spec"]["provider"]["name"] for each in capabilities}
    return ManagerFeatures(
        providers=frozenset(each.name for each in REGISTRATIONS if each.binding.provider_name in existing),
        conversion_providers=frozenset(
            each.name for each in REGISTRATIONS if each.binding.provider_name in existing & converted
        ),
        sources=frozenset(),
    )


async def _check_service_account(
    client: Client, namespace: str, workload: Workload, required: frozenset[Permission]
) -> AsyncIterator[Finding]:
    subject = f"{namespace}/{workload.service_account}"
    principal = {"user": f"system:serviceaccount:{namespace}:{workload.service_account}", "groups": _groups(namespace)}
    try:
        missing = await _find_missing_rules(client, SUBJECT_ACCESS_REVIEWS, principal, required)
    except Forbidden as error:
        yield forbidden("rights", subject, error)
        return
    if not missing:
        yield ok("rights", subject, f"has all {len(required)} required permissions")
    for each in missing:
        yield failed("rights", subject, f"cannot {each}", _ROLES_HINT)


async def _check_current_user(client: Client, required: frozenset[Permission]) -> AsyncIterator[Finding]:
    missing = await _find_missing_rules(client, SELF_SUBJECT_ACCESS_REVIEWS, {}, required)
    if not missing:
        yield ok("rights", "current user", "has all permissions that the manager requires")
    for each in missing:
        yield warning("rights", "current user", f"cannot {each}", _CREDENTIALS_HINT)


async def is_permitted(client: Client, permission: Permission) -> bool:
    """Ask the API server whether the client's user has a permission. Raises KubeError."""
    return not await _find_missing_rules(client, SELF_SUBJECT_ACCESS_REVIEWS, {}, [permission])


def _groups(namespace: str) -> list[str]:
    """Return the implicit groups of a ServiceAccount."""
    return ["system:serviceaccounts", f"system:serviceaccounts:{namespace}", "system:authenticated"]


async def _find_missing_rules(
    client: Client, review: ResourceRef, principal: Mapping[str, Any], required: Iterable[Permission]
) -> list[Permission]:

    async def is_allowed(rule: Permission) -> bool:
        spec = {**principal, "resourceAttributes": _resource_attributes(rule)}
        body = {"apiVersion": review.api_version, "kind": review.kind, "metadata": {}, "spec": spec}
        answer = await client.create(review, body)
        return bool(answer["status"].get("allowed"))

    rules = sorted(required)
    answers = await map_concurrently(is_allowed, rules, MAX_CONCURRENT_REVIEWS)
    return [rule for rule, allowed in zip(rules, answers, strict=True) if not allowed]


def _resource_attributes(rule: Permission) -> dict[str, str]:
    """Build the attributes of an access review. An omitted namespace or name means all."""
    resource, _, subresource = rule.resource.partition("/")
    attributes = {
        "group": rule.group,
        "resource": resource,
        "subresource": subresource,
        "verb": rule.verb,
        "namespace": rule.namespace,
        "name": rule.name,
    }
    return {key: value for key, value in attributes.items() if value}
