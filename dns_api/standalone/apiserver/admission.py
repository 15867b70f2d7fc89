"""In-process validating admission webhooks (admission.k8s.io/v1).

Mutation is unsupported: a handler must not modify the request objects or return a patch.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from enum import StrEnum
from itertools import count

import structlog

from dns_api.standalone.apiserver.request import RequestTarget, UserInfo, WriteOptions
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.status import ApiError, internal_error
from lib.base.fairness import next_stage

log = structlog.get_logger()

type AdmissionHandler = Callable[[JsonObject], Awaitable[JsonObject]]
_REVIEW_NUMBERS = count()
"""A review's UID only pairs it with its response in this process, and a random one would cost a system call."""


class Operation(StrEnum):
    """The operation in an AdmissionRequest."""

    CREATE = "CREATE"
    UPDATE = "UPDATE"
    DELETE = "DELETE"


@dataclass(frozen=True, slots=True)
class AdmissionWebhook:
    """An admission handler and the operations it validates. `name` appears in denial messages."""

    name: str
    operations: frozenset[Operation]
    handler: AdmissionHandler


class AdmissionChain:
    """Admission webhooks indexed by group, version, plural and subresource."""

    def __init__(self) -> None:
        self._registrations: dict[tuple[str, str, str, str], list[AdmissionWebhook]] = {}

    def register(
        self, group: str, version: str, plural: str, subresource: str | None, webhook: AdmissionWebhook
    ) -> None:
        """Register a webhook for writes made through this API version only.

        It replaces an earlier one with the same name and operations.
        """
        key, identity = (group, version, plural, subresource or ""), (webhook.name, webhook.operations)
        others = [each for each in self._registrations.get(key, ()) if (each.name, each.operations) != identity]
        self._registrations[key] = [*others, webhook]

    async def review(
        self,
        operation: Operation,
        target: RequestTarget,
        obj: JsonObject | None,
        old: JsonObject | None,
        options: WriteOptions,
        user: UserInfo,
    ) -> list[str]:
        """Call the matching webhooks and return their warnings. Raises ApiError if one denies the request or fails."""
        resource = target.resource
        key = (resource.group, resource.version, resource.plural, target.subresource)
        warnings: list[str] = []
        for webhook in self._registrations.get(key, ()):
            if operation in webhook.operations:
                request = _build_request(operation, target, obj, old, options, user)
                warnings.extend(await _call_webhook(webhook, request))
        await next_stage()
        return warnings


def parse_operations(names: Iterable[str]) -> frozenset[Operation]:
    """Parse operation names, expanding `*` to all operations."""
    requested = set(names)
    return frozenset(Operation) if "*" in requested else frozenset(Operation(name) for name in requested)


def _build_request(
    operation: Operation,
    target: RequestTarget,
    obj: JsonObject | None,
    old: JsonObject | None,
    options: WriteOptions,
    user: UserInfo,
) -> JsonObject:
    resource = target.resource
    kind = {"group": resource.group, "version": resource.version, "kind": resource.kind}
    location = {"group": resource.group, "version": resource.version, "resource": resource.plural}
    request: JsonObject = {
        "uid": f"00000000-0000-4000-8000-{next(_REVIEW_NUMBERS):012x}",
        "kind": kind,
        "resource": location,
        "requestKind": kind,
        "requestResource": location,
        "name": target.name,
        "operation": operation.value,
        "userInfo": user.info,
        "object": obj,
        "oldObject": old,
        "dryRun": options.dry_run,
        "options": {"kind": f"{operation.title()}Options", "apiVersion": "meta.k8s.io/v1"},
    }
    if options.precondition_uid:
        request["options"]["preconditions"] = {"uid": options.precondition_uid}
    if target.namespace:
        request["namespace"] = target.namespace
    if target.subresource:
        request["subResource"] = request["requestSubResource"] = target.subresource
    return request


async def _call_webhook(webhook: AdmissionWebhook, request: JsonObject) -> list[str]:
    name = webhook.name
    review = {"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1", "request": request}
    try:
        response = (await webhook.handler(review))["response"]
    except Exception as error:  # A handler bug must fail only this request.
        log.exception("admission handler failed", handler=name, operation=request["operation"])
        raise internal_error(f'failed calling webhook "{name}": {error}') from error
    if response.get("uid") != request["uid"]:
        raise internal_error(f'failed calling webhook "{name}": expected response.uid="{request["uid"]}"')
    if response.get("patch"):
        raise internal_error(f'failed calling webhook "{name}": a validating webhook may not return response.patch')
    if not response["allowed"]:
        raise _build_denial(name, response.get("status") or {})
    warnings: list[str] = response.get("warnings") or []
    return warnings


def _build_denial(name: str, status: JsonObject) -> ApiError:
    """Convert a webhook's Status into a failure that names the webhook and has a code of at least 400."""
    denied = f'admission webhook "{name}" denied the request'
    detail = status.get("message") or status.get("reason")
    message = f"{denied}: {detail}" if detail else f"{denied} without explanation"
    code = max(status.get("code") or 0, 400)
    return ApiError(code, status.get("reason", ""), message, status.get("details"))
