"""Create-only resources that return a computed status and are never stored.

These replace aggregated APIs and implement the SelfSubject reviews. They answer for the owner, and
`reviews.py` for other users.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from dns_api.standalone.apiserver.context import ApiContext, WriteResult
from dns_api.standalone.apiserver.metadata.object_meta import check_identity
from dns_api.standalone.apiserver.pipeline import normalize_object
from dns_api.standalone.apiserver.request import ADMIN, RequestTarget, WriteOptions
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.schema.errors import FieldError, invalid
from dns_api.standalone.status import invalid_object
from lib.base.field import FieldErrorType

type VirtualHandler = Callable[[Mapping[str, Any]], JsonObject]


@dataclass(frozen=True, slots=True)
class VirtualResource:
    """The behaviour of one resource. `respond` returns the object with a status, or raises ValueError if it is invalid."""

    respond: VirtualHandler
    validate: Callable[[JsonObject], list[FieldError]]

    def create(self, api: ApiContext, target: RequestTarget, obj: JsonObject, options: WriteOptions) -> WriteResult:
        """Validate the object and return the response. Raises ApiError 400 or 422."""
        warnings = normalize_object(api, target, obj, None, options)
        check_identity(target, obj)
        if errors := self.validate(obj):
            raise invalid_object(target.resource, "", errors)
        try:
            return WriteResult(201, self.respond(obj), None, tuple(warnings))
        except ValueError as error:
            raise invalid_object(target.resource, "", [invalid("spec", None, str(error))]) from error


type VirtualResources = Mapping[tuple[str, str], VirtualResource]
"""Virtual resources by apiVersion and kind."""

_REASON = "the owner of the embedded API server has full access"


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
    return {**review, "status": {"userInfo": ADMIN.info}}


def _validate_metadata(review: Mapping[str, Any]) -> list[FieldError]:
    """Require empty metadata, except for managedFields, which client libraries may add."""
    metadata = {key: value for key, value in (review.get("metadata") or {}).items() if key != "managedFields" and value}
    return [invalid("metadata", metadata, "must be empty")] if metadata else []


_AUTHORIZATION = "authorization.k8s.io/v1"
REVIEWS: VirtualResources = {
    (_AUTHORIZATION, "SelfSubjectAccessReview"): VirtualResource(self_subject_access_review, validate_access_review),
    (_AUTHORIZATION, "SelfSubjectRulesReview"): VirtualResource(self_subject_rules_review, validate_rules_review),
    ("authentication.k8s.io/v1", "SelfSubjectReview"): VirtualResource(self_subject_review, lambda _: []),
}
