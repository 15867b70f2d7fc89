"""Tests for the SelfSubject review APIs."""

from typing import Any

import pytest

from dns_api.standalone.apiserver.virtual import (
    self_subject_access_review,
    self_subject_review,
    self_subject_rules_review,
    validate_access_review,
    validate_rules_review,
)

KIND = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview"}
RESOURCE = {"verb": "get", "resource": "secrets"}
PATH = {"verb": "get", "path": "/version"}


@pytest.mark.parametrize("spec", [{"resourceAttributes": RESOURCE}, {"nonResourceAttributes": PATH}])
def test_access_review_allows_request_and_echoes_spec(spec: dict[str, Any]) -> None:
    review = {**KIND, "metadata": {"creationTimestamp": None}, "spec": spec}
    assert validate_access_review(review) == []
    answered = self_subject_access_review(review)
    assert answered["status"]["allowed"] is True
    assert answered["spec"] == spec
    assert "status" not in review


@pytest.mark.parametrize("spec", [{}, None, {"resourceAttributes": RESOURCE, "nonResourceAttributes": PATH}])
def test_access_review_requires_exactly_one_attributes_field(spec: Any) -> None:
    (error,) = validate_access_review({**KIND, "spec": spec})
    assert error.message == (
        "spec: Invalid value: null: exactly one of nonResourceAttributes or resourceAttributes must be specified"
    )


def test_access_review_rejects_non_empty_metadata() -> None:
    review = {**KIND, "metadata": {"name": "x", "managedFields": [{}]}, "spec": {"resourceAttributes": RESOURCE}}
    (error,) = validate_access_review(review)
    assert error.message == 'metadata: Invalid value: {"name":"x"}: must be empty'


def test_rules_review_returns_wildcard_rules() -> None:
    review = {"spec": {"namespace": "default"}}
    assert validate_rules_review(review) == []
    status = self_subject_rules_review(review)["status"]
    assert status["incomplete"] is False
    assert status["resourceRules"] == [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}]


@pytest.mark.parametrize("review", [{}, {"spec": None}, {"spec": {"namespace": ""}}])
def test_rules_review_requires_namespace(review: dict[str, Any]) -> None:
    (error,) = validate_rules_review(review)
    assert error.field == "spec.namespace"


def test_self_subject_review_returns_admin_user() -> None:
    user = self_subject_review({})["status"]["userInfo"]
    assert user["username"] == "system:admin"
    assert "system:masters" in user["groups"]
