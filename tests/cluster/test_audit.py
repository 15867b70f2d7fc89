"""Audit log parsing."""

import json
from pathlib import Path
from typing import Any

from tests.cluster.audit import USER, read_requests, used_permissions
from tests.helm.rbac import Permission

GROUP = "dns.appthrust.io"


def event(number: int, verb: str, code: int = 200, user: str = f"{USER}dns-api-manager", **reference: str) -> str:
    found: dict[str, Any] = {
        "auditID": f"id-{number}",
        "verb": verb,
        "user": {"username": user},
        "objectRef": {"apiGroup": GROUP, "resource": "zones", **reference},
        "responseStatus": {"code": code},
        "requestReceivedTimestamp": "2026-01-01T00:00:00.000000Z",
    }
    return json.dumps(found)


def log_of(folder: Path, *events: str) -> Path:
    path = folder / "audit.log"
    path.write_text("".join(f"{each}\n" for each in events))
    return path


def test_each_request_is_reported_once_with_its_permission(tmp_path: Path) -> None:
    watch = event(1, "watch")
    patch = event(2, "patch", namespace="team", name="zone", subresource="status")
    other_user = event(3, "get", user="system:admin", name="zone")
    discovery = json.dumps({**json.loads(event(4, "get")), "objectRef": None})
    found = list(read_requests(log_of(tmp_path, watch, watch, patch, other_user, discovery)))
    assert [(each.account, each.permission) for each in found] == [
        ("dns-api-manager", Permission(GROUP, "zones", "watch")),
        ("dns-api-manager", Permission(GROUP, "zones/status", "patch", "team", "zone")),
    ]
    assert [each.is_write for each in found] == [False, True]


def test_apply_uses_create_permission_when_it_creates_the_object(tmp_path: Path) -> None:
    made = event(1, "patch", 201, namespace="team", name="zone")
    permissions = [permission for _, permission in used_permissions(read_requests(log_of(tmp_path, made)))]
    assert permissions == [
        Permission(GROUP, "zones", "patch", "team", "zone"),
        Permission(GROUP, "zones", "create", "team"),
    ]


def test_denied_and_conversion_requests_are_not_writes(tmp_path: Path) -> None:
    refused = event(1, "create", 403)
    conversion = event(2, "create", 201, resource="endpointrecordsetconversions")
    assert [each.is_write for each in read_requests(log_of(tmp_path, refused, conversion))] == [False, False]


def test_missing_audit_log_has_no_requests(tmp_path: Path) -> None:
    assert list(read_requests(tmp_path / "none.log")) == []
