"""Create-only resources that return a computed status and are never stored.

These replace aggregated APIs and implement the SelfSubject reviews. The only user is an administrator.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from standalone.apiserver.context import ApiContext, WriteResult
from standalone.apiserver.metadata.object_meta import check_identity
from standalone.apiserver.pipeline import normalize_object
from standalone.apiserver.request import RequestTarget, WriteOptions
from standalone.resource import JsonObject, Resource
from standalone.schema.errors import FieldError, FieldErrorType, invalid
from standalone.status import invalid_object, method_not_allowed

VirtualHandler = Callable[[Mapping[str, Any]], JsonObject]
GroupVersionResource = tuple[str, str, str]

VIRTUAL_VERBS = ("create",)


@dataclass(frozen=True, slots=True)
class VirtualResources:
    """Handlers by resource. Each returns the object with a status, or raises ValueError if it is invalid."""

    handlers: dict[GroupVersionResource, VirtualHandler] = field(default_factory=dict)

    def register(self, resource: Resource, handler: VirtualHandler) -> None:
        self.handlers[_get_gvr(resource)] = handler

    def has(self, resource: Resource) -> bool:
        return _get_gvr(resource) in self.handlers

    def create(self, api: ApiContext, target: RequestTarget, obj: JsonObject, options: WriteOptions) -> WriteResult:
        """Validate the object and return its handler's response. Raises ApiError 400 or 422."""
        resource = target.resource
        warnings = normalize_object(api, target, obj, None, options)
        check_identity(target, obj)
        schema = api.registry.schema(resource)
        errors = schema.validate(obj) if schema is not None else []
        if errors:
            raise invalid_object(resource, "", errors)
        try:
            response = self.handlers[_get_gvr(resource)](obj)
        except ValueError as error:
            raise invalid_object(
                resource, "", [FieldError(FieldErrorType.INVALID, "spec", None, str(error))]
            ) from error
        except KeyError:  # No handler is registered.
            raise method_not_allowed() from None
        return WriteResult(201, response, None, tuple(warnings))


def _get_gvr(resource: Resource) -> GroupVersionResource:
    return resource.group, resource.version, resource.plural


USER_NAME = "system:admin"
GROUPS = ("system:masters", "system:authenticated")
_REASON = "the embedded API server has a single user with full access"


def self_subject_access_review(review: Mapping[str, Any]) -> dict[str, Any]:
    """Return the SelfSubjectAccessReview with a status that allows the request."""
    return {**review, "status": {"allowed": True, "reason": _REASON}}


def validate_access_review(review: Mapping[str, Any]) -> list[FieldError]:
    """Require empty metadata and exactly one of resourceAttributes and nonResourceAttributes."""
    spec = review.get("spec") or {}
    resource, path = spec.get("resourceAttributes"), spec.get("nonResourceAttributes")
    errors = []
    if (resource is None) == (path is None):
        detail = "exactly one of nonResourceAttributes or resourceAttributes must be specified"
        errors.append(invalid("spec", None, detail))
    errors += _validate_metadata(review)
    return errors


def self_subject_rules_review(review: Mapping[str, Any]) -> dict[str, Any]:
    """Return the SelfSubjectRulesReview with rules that allow everything."""
    rules = {
        "resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}],
        "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}],
        "incomplete": False,
    }
    return {**review, "status": rules}


def validate_rules_review(review: Mapping[str, Any]) -> list[FieldError]:
    """Require spec.namespace in a SelfSubjectRulesReview."""
    if (review.get("spec") or {}).get("namespace"):
        return []
    return [FieldError(FieldErrorType.REQUIRED, "spec.namespace", "", "no namespace on request")]


def self_subject_review(review: Mapping[str, Any]) -> dict[str, Any]:
    """Return the SelfSubjectReview with the caller's user information."""
    return {**review, "status": {"userInfo": {"username": USER_NAME, "groups": list(GROUPS)}}}


def _validate_metadata(review: Mapping[str, Any]) -> list[FieldError]:
    """Require empty metadata, except for managedFields, which client libraries may add."""
    metadata = {key: value for key, value in (review.get("metadata") or {}).items() if key != "managedFields" and value}
    return [invalid("metadata", metadata, "must be empty")] if metadata else []


_ReviewValidator = Callable[[Mapping[str, Any]], list[FieldError]]

_REVIEWS: Mapping[str, tuple[VirtualHandler, _ReviewValidator]] = {
    "selfsubjectaccessreviews": (self_subject_access_review, validate_access_review),
    "selfsubjectrulesreviews": (self_subject_rules_review, validate_rules_review),
    "selfsubjectreviews": (self_subject_review, lambda review: []),
}


def is_review(target: RequestTarget) -> bool:
    return target.resource.plural in _REVIEWS and not target.resource.custom


def create_review(api: ApiContext, target: RequestTarget, review: JsonObject, options: WriteOptions) -> WriteResult:
    """Validate a review and return it with its status. Raises ApiError 400 or 422."""
    warnings = normalize_object(api, target, review, None, options)
    check_identity(target, review)
    respond, validate = _REVIEWS[target.resource.plural]
    if errors := validate(review):
        raise invalid_object(target.resource, "", errors)
    return WriteResult(201, respond(review), None, tuple(warnings))
