"""Read the requests of the chart's ServiceAccounts from kube-apiserver audit logs (audit.k8s.io/v1)."""

import json
import os
import secrets
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from tests.helm.rbac import Permission
from tools.chart import NAMESPACE

USER: Final = f"system:serviceaccount:{NAMESPACE}:"
WRITES: Final = frozenset({"create", "update", "patch", "delete", "deletecollection"})


@dataclass(frozen=True, slots=True)
class AuditRequest:
    """One API request. A watch is counted when it starts."""

    account: str
    permission: Permission
    code: int
    at: str

    @property
    def is_write(self) -> bool:
        """Whether the request may have changed etcd. Conversion requests are POSTs but store nothing."""
        return (
            self.permission.verb in WRITES and not self.permission.resource.endswith("conversions") and self.code < 400
        )


def read_requests(log: Path) -> Iterator[AuditRequest]:
    """Yield each request in the log once, in order."""
    seen: set[str] = set()
    if not log.exists():
        return
    with log.open(encoding="utf-8") as lines:
        for line in lines:
            event = json.loads(line)
            if event["auditID"] in seen or not event["user"]["username"].startswith(USER):
                continue
            reference = event.get("objectRef")
            if reference is None or "resource" not in reference:
                continue  # Discovery needs no permission.
            seen.add(event["auditID"])
            yield AuditRequest(
                event["user"]["username"].removeprefix(USER),
                _permission(event["verb"], reference),
                event.get("responseStatus", {}).get("code", 0),
                event["requestReceivedTimestamp"],
            )


def used_permissions(requests: Iterable[AuditRequest]) -> Iterator[tuple[str, Permission]]:
    """Yield the permissions that requests used. An apply that creates its object also uses `create`."""
    for each in requests:
        permission = each.permission
        yield each.account, permission
        if permission.verb == "patch" and each.code == 201:
            yield each.account, Permission(permission.group, permission.resource, "create", permission.namespace)


def new_log_path() -> Path | None:
    """Return a new log path in the DNS_API_KUBE_AUDIT directory, or None if the variable is unset."""
    folder = os.environ.get("DNS_API_KUBE_AUDIT")
    return Path(folder) / f"{secrets.token_hex(4)}.log" if folder else None


def _permission(verb: str, reference: dict[str, Any]) -> Permission:
    subresource = reference.get("subresource")
    resource = f"{reference['resource']}/{subresource}" if subresource else reference["resource"]
    return Permission(
        reference.get("apiGroup", ""), resource, verb, reference.get("namespace") or None, reference.get("name") or None
    )
