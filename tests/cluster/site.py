"""An installation as its users see it: a Kubernetes API and a name server address.

Requests do not go through our own client, so tests can send objects that it cannot encode or decode.
"""

import base64
import json
import secrets
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

import dns.exception
import dns.message
import dns.query
import dns.rcode
import urllib3

from lib.base.tls import client_context
from lib.kube.objects import Manifest
from tests.dns_api.standalone.kubectl.command import Command
from tests.product import claim
from tests.support import objects
from tools.polling import poll_until

TIMEOUT_S: Final = 300.0
QUERY_TIMEOUT_S: Final = 5.0
RBAC: Final = "rbac.authorization.k8s.io"
ALL_TYPES: Final = ("A", "AAAA", "CNAME", "TXT", "HTTPS", "HIP")


class ApiError(Exception):
    """An error response of the API server."""

    def __init__(self, status: int, body: bytes) -> None:
        super().__init__(f"{status}: {body[:1000].decode(errors='replace')}")
        self.status = status


def wait_until(predicate: Callable[[], object], what: str, limit_s: float = TIMEOUT_S) -> None:
    poll_until(lambda: bool(predicate()), what, limit_s, interval_s=0.2)


def collection_path(obj: Mapping[str, Any]) -> str:
    prefix = "api" if obj["apiVersion"] == "v1" else "apis"
    namespace = obj["metadata"].get("namespace")
    scope = f"namespaces/{namespace}/" if namespace else ""
    kind = obj["kind"].lower()
    return f"/{prefix}/{obj['apiVersion']}/{scope}{kind}{'es' if kind.endswith('s') else 's'}"


def object_path(obj: Mapping[str, Any]) -> str:
    return f"{collection_path(obj)}/{obj['metadata']['name']}"


def new_object(api_version: str, kind: str, namespace: str | None, name: str, **fields: Any) -> Manifest:
    metadata = {"name": name} if namespace is None else {"namespace": namespace, "name": name}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def condition(obj: Mapping[str, Any], kind: str) -> Mapping[str, Any]:
    """Return a status condition, or an empty mapping if the object does not have it."""
    conditions = obj.get("status", {}).get("conditions", ())
    return next((each for each in conditions if each["type"] == kind), {})


@dataclass(frozen=True, slots=True)
class Api:
    """A blocking client with one identity. Its methods raise ApiError."""

    pool: urllib3.PoolManager
    url: str
    token: str

    @classmethod
    def as_administrator(cls, kubectl: Command) -> Api:
        cluster = kubectl.json("config", "view", "--raw", "--minify")["clusters"][0]["cluster"]
        context = client_context(cadata=base64.b64decode(cluster["certificate-authority-data"]).decode())
        # A kubeconfig can authenticate in many ways, so use it only to get a token.
        account = new_object("v1", "ServiceAccount", "kube-system", "test-administrator")
        for each in (account, _role_binding(account, "cluster-admin", None)):
            kubectl.ok("apply", "--server-side", "-f", "-", stdin=json.dumps(each))
        token = kubectl.ok("create", "token", "-n", "kube-system", "test-administrator", "--duration=4h").strip()
        pool = urllib3.PoolManager(ssl_context=context, maxsize=16, retries=False, timeout=60)
        return cls(pool, cluster["server"], token)

    def with_role(self, namespace: str, role: str) -> Api:
        """Return a client that has only a ClusterRole's permissions in one namespace."""
        account = new_object("v1", "ServiceAccount", namespace, role)
        self.apply(account)
        self.apply(_role_binding(account, role, namespace))
        response = self.send("POST", f"{object_path(account)}/token", {"spec": {"expirationSeconds": 7200}})
        return replace(self, token=json.loads(response)["status"]["token"])

    def send(self, method: str, path: str, body: object = None, content_type: str = "application/json") -> bytes:
        """Send a request and return the raw response. A `body` that is a string must already be JSON."""
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": content_type}
        response = self.pool.request(method, self.url + path, body=text, headers=headers)
        if response.status >= 400:
            raise ApiError(response.status, response.data)
        return response.data

    def get(self, path: str) -> Any:
        return json.loads(self.send("GET", path))

    def exists(self, path: str) -> bool:
        try:
            self.send("GET", path)
        except ApiError as error:
            if error.status != 404:
                raise
            return False
        return True

    def create(self, obj: Manifest) -> None:
        self.send("POST", collection_path(obj), obj)

    def apply(self, obj: Manifest, field_manager: str = "test") -> None:
        path = f"{object_path(obj)}?force=true&fieldManager={field_manager}"
        self.send("PATCH", path, obj, "application/apply-patch+yaml")

    def patch(self, path: str, patch: object) -> None:
        self.send("PATCH", path, patch, "application/merge-patch+json")

    def delete(self, obj: Manifest) -> None:
        self.send("DELETE", object_path(obj))

    def wait_for(self, obj: Manifest, kind: str, status: str = "True") -> Mapping[str, Any]:
        """Wait until a condition has a status for the object's current generation, and return the condition."""
        found: Mapping[str, Any] = {}

        def has_status() -> bool:
            nonlocal found
            current = self.get(object_path(obj))
            found = condition(current, kind)
            is_current = found.get("observedGeneration") == current["metadata"]["generation"]
            return bool(is_current and found["status"] == status)

        try:
            wait_until(has_status, f"{object_path(obj)} to have {kind}={status}", 120)
        except AssertionError as error:
            raise AssertionError(f"{error}; last seen: {found}") from None
        return found


def _role_binding(account: Manifest, role: str, namespace: str | None) -> Manifest:
    return new_object(
        f"{RBAC}/v1",
        "ClusterRoleBinding" if namespace is None else "RoleBinding",
        namespace,
        account["metadata"]["name"],
        roleRef={"apiGroup": RBAC, "kind": "ClusterRole", "name": role},
        subjects=[{"kind": "ServiceAccount", **account["metadata"]}],
    )


@dataclass(frozen=True, slots=True)
class HostedDomain:
    """A hosted Zone with a namespace of its own."""

    namespace: str

    @property
    def name(self) -> str:
        return f"{self.namespace}.test"

    @property
    def zone(self) -> Manifest:
        return _in_namespace(objects.zone(self.name), self.namespace)

    def record(self, owner: str, rdtype: str, *values: str, namespace: str | None = None) -> Manifest:
        """Return a RecordSet for this Zone. Types without a typed body take `values` in zone file syntax."""
        spec = {
            "zoneRef": self.zone["metadata"],
            "provider": objects.PROVIDER,
            "name": owner,
            "type": rdtype,
            "ttl": 60,
        }
        match rdtype:
            case "A" | "AAAA":
                spec[rdtype.lower()] = {"addresses": values}
            case "TXT":
                spec["txt"] = {"values": values}
            case _:
                spec["rdata"] = values
        return _in_namespace(
            objects.manifest("RecordSet", f"{owner}-{rdtype.lower()}", spec), namespace or self.namespace
        )


def _in_namespace(obj: Manifest, namespace: str) -> Manifest:
    return obj | {"metadata": obj["metadata"] | {"namespace": namespace}}


def grant(namespace: str, pattern: str) -> Manifest:
    """Return an item of a Zone's `spec.allowedRecordSets`."""
    selector = {"matchLabels": {"kubernetes.io/metadata.name": namespace}}
    return {"namespaces": {"selector": selector}, "records": [{"name": {"pattern": pattern}, "types": ALL_TYPES}]}


@dataclass(frozen=True, slots=True)
class Site:
    """An administrator's client, and the address of the name servers."""

    api: Api
    dns_host: str
    dns_port: int

    def new_namespace(self, prefix: str) -> str:
        name = f"{prefix}-{secrets.token_hex(3)}"
        self.api.create(new_object("v1", "Namespace", None, name))
        return name

    def delete_namespace(self, name: str) -> None:
        self.api.delete(new_object("v1", "Namespace", None, name))

    def new_domain(self, *grants: Manifest, class_spec: Manifest | None = None, **parameters: Any) -> HostedDomain:
        """Create a namespace with a ZoneClass and a Zone, and wait until the Zone is served."""
        domain = HostedDomain(self.new_namespace("zone"))
        zone_class = _in_namespace(claim.zone_class(**parameters), domain.namespace)
        zone_class["spec"] |= class_spec or {}
        zone = domain.zone
        if grants:
            zone["spec"]["allowedRecordSets"] = grants
        self.api.create(zone_class)
        self.api.create(zone)
        self.api.wait_for(zone, "Programmed")
        return domain

    def publish(self, *record_sets: Manifest) -> None:
        """Apply RecordSets and wait until every name server serves them."""
        for each in record_sets:
            self.api.apply(each)
        for each in record_sets:
            self.api.wait_for(each, "Programmed")

    def query(self, name: str, rdtype: str = "A", *, tcp: bool = False) -> list[str] | str:
        """Return the sorted answer, or else the RCODE or a description of the network error."""
        send = dns.query.tcp if tcp else dns.query.udp
        try:
            reply = send(dns.message.make_query(name, rdtype), self.dns_host, QUERY_TIMEOUT_S, self.dns_port)
        except (OSError, EOFError, dns.exception.Timeout) as error:
            return f"no answer: {error!r}"
        if reply.rcode() != dns.rcode.NOERROR:
            return dns.rcode.to_text(reply.rcode())
        return sorted(str(rdata) for rrset in reply.answer for rdata in rrset)

    def wait_for_answer(self, name: str, expected: list[str] | str, limit_s: float = TIMEOUT_S) -> None:
        wait_until(lambda: self.query(name) == expected, f"{name} to be answered with {expected}", limit_s)
