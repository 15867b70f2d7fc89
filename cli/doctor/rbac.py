"""May manager and name servers do what they must: each right that their switches need is asked of the API server.

Owns whom is asked about: the ServiceAccounts of the Deployments, where these can be read, else whoever runs the command. Changes nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from cli.doctor.finding import Finding, failed, ok, skipped, warning
from cli.flags import read_bool_flag
from controllers.api.endpoint import ENDPOINT_PROVIDER_CAPABILITIES
from controllers.api.group import PROVIDERS
from controllers.apps.registry import SOURCES
from controllers.rbac import ManagerFeatures, manager_permissions, server_permissions
from controllers.registry import REGISTRATIONS
from controllers.runtime.rbac import Permission
from kube.client import Client
from kube.errors import Forbidden, NotFound, ResourceNotServed
from kube.objects import ResourceRef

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
    "install the ClusterRoles, Roles and bindings of the chart with the same providers switched on: helm upgrade dns-api CHART "
    "--reuse-values"
)
_CREDENTIALS_HINT: Final = (
    "in a manager's pod: install the chart's ClusterRole; elsewhere these credentials are not for a manager"
)


@dataclass(frozen=True, slots=True)
class Workload:
    """One Deployment: its ServiceAccount, and what its pods are told."""

    service_account: str
    args: tuple[str, ...]


async def check_rbac(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Yield which rights manager and name servers lack."""
    manager = await _get_workload(client, namespace, "dns-api-manager")
    if manager is None:
        features = await _infer_features(client)
        async for finding in _check_current_user(client, manager_permissions(features, namespace)):
            yield finding
        return
    async for finding in _check_service_account(
        client, namespace, manager, manager_permissions(parse_manager_flags(manager.args), namespace)
    ):
        yield finding
    server = await _get_workload(client, namespace, "dns-api-server")
    if server is not None:
        async for finding in _check_service_account(
            client, namespace, server, server_permissions(_served_namespace(server.args))
        ):
            yield finding


def parse_manager_flags(args: Sequence[str]) -> ManagerFeatures:
    """Return what a manager runs that is started with these words."""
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
        sources=frozenset(
            source.name for source in SOURCES if read_bool_flag(args, f"{source.name}-source-enabled", source.enabled)
        ),
    )


def _served_namespace(args: Sequence[str]) -> str:
    return next((each.removeprefix("--namespace=") for each in args if each.startswith("--namespace=")), "")


async def _get_workload(client: Client, namespace: str, name: str) -> Workload | None:
    """Return what a Deployment runs; None when there is none, or none that can be seen."""
    try:
        found = await client.get(DEPLOYMENTS, namespace=namespace, name=name)
    except (NotFound, Forbidden, ResourceNotServed):
        return None
    pod = found["spec"]["template"]["spec"]
    args = tuple(arg for each in pod["containers"] for arg in each.get("args") or ())
    return Workload(pod.get("serviceAccountName") or "default", args)


async def _infer_features(client: Client) -> ManagerFeatures:
    """Return what can be seen of a manager whose options cannot: the Providers that are there, and who converts for them."""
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
        yield skipped("rights", subject, error.message, "run it as somebody who may create subjectaccessreviews")
        return
    if not missing:
        yield ok("rights", subject, f"it has the {len(required)} rights that it needs")
    for each in missing:
        yield failed("rights", subject, f"it may not {each}", _ROLES_HINT)


async def _check_current_user(client: Client, required: frozenset[Permission]) -> AsyncIterator[Finding]:
    missing = await _find_missing_rules(client, SELF_SUBJECT_ACCESS_REVIEWS, {}, required)
    if not missing:
        yield ok("rights", "these credentials", "they have what a manager needs")
    for each in missing:
        yield warning("rights", "these credentials", f"they may not {each}", _CREDENTIALS_HINT)


def _groups(namespace: str) -> list[str]:
    """Return the groups that every ServiceAccount of a namespace is in."""
    return ["system:serviceaccounts", f"system:serviceaccounts:{namespace}", "system:authenticated"]


async def _find_missing_rules(
    client: Client, review: ResourceRef, principal: Mapping[str, Any], required: Iterable[Permission]
) -> list[Permission]:
    semaphore = asyncio.Semaphore(MAX_CONCURRENT_REVIEWS)

    async def is_allowed(rule: Permission) -> bool:
        spec = {**principal, "resourceAttributes": _resource_attributes(rule)}
        body = {"apiVersion": review.api_version, "kind": review.kind, "metadata": {}, "spec": spec}
        async with semaphore:
            answer = await client.create(review, body)
        return bool(answer["status"].get("allowed"))

    rules = sorted(required)
    answers = await asyncio.gather(*(is_allowed(each) for each in rules))
    return [rule for rule, allowed in zip(rules, answers, strict=True) if not allowed]


def _resource_attributes(rule: Permission) -> dict[str, str]:
    """Return what a review asks; an empty namespace asks about all of them, an empty name about any object."""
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
