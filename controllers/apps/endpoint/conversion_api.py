"""Whom an API server speaks for when it passes a request on: the front proxy's certificate, and its headers (Kubernetes aggregation).

The cluster publishes both in the ConfigMap extension-apiserver-authentication. Owns reading it and judging a request. Whoever cannot
be recognised is nobody: nothing is ever let in because something could not be read.

Conversion APIs as this process answers them: questions are created, answered at once and kept nowhere.

Owns how a question is judged, and the documents by which an API server learns what is served. Knows no transport.

The conversion APIs as an aggregated API (apiregistration.k8s.io): discovery and creation over HTTP, for the front proxy alone.

The API server has authenticated and authorised whoever asks before it passes a request on. Owns paths and status codes.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

import orjson
import structlog
from aiohttp import web
from pydantic import ValidationError

from controllers.api.endpoint import (
    CONVERSION_PLURAL,
    ConversionOutput,
    ConversionResponse,
    ConversionResult,
    ConversionSpec,
    ConversionStatus,
    EndpointConversion,
    Unconvertible,
)
from controllers.api.schema import structural_schema
from kube.client import Client
from kube.informer import Informer
from kube.objects import ObjectKey, ResourceRef

_log = structlog.get_logger(__name__)

CONFIG_MAPS: Final = ResourceRef("", "v1", "configmaps", "ConfigMap")
AUTH_CONFIG_NAMESPACE: Final = "kube-system"
AUTH_CONFIG_NAME: Final = "extension-apiserver-authentication"
AUTH_CONFIG_KEY: Final = ObjectKey(AUTH_CONFIG_NAMESPACE, AUTH_CONFIG_NAME)


@dataclass(frozen=True, slots=True)
class FrontProxy:
    """What a front proxy is recognised by: a certificate of `ca_pem` with one of these common names, any when there are none."""

    ca_pem: str
    common_names: tuple[str, ...]
    username_headers: tuple[str, ...]


def parse_front_proxy(obj: Mapping[str, Any]) -> FrontProxy:
    """Parse the ConfigMap. Raises ValueError, KeyError when it has no authority or no header for user names."""
    data = obj["data"]
    ca_pem, headers = data["requestheader-client-ca-file"], _parse_string_list(data["requestheader-username-headers"])
    if not ca_pem.strip() or not headers:
        raise ValueError(f"{AUTH_CONFIG_NAME} names no authority or no header")
    return FrontProxy(ca_pem, _parse_string_list(data.get("requestheader-allowed-names") or "[]"), headers)


def front_proxy_informer(client: Client) -> Informer[FrontProxy]:
    """Return the cache that follows the one ConfigMap."""
    return Informer(
        client,
        CONFIG_MAPS,
        parse_front_proxy,
        namespace=AUTH_CONFIG_NAMESPACE,
        field_selector=f"metadata.name={AUTH_CONFIG_NAME}",
    )


def watch_client_ca(informer: Informer[FrontProxy], set_client_ca: Callable[[str], None]) -> None:
    """Have the server ask clients for certificates of the authority whenever it changes."""

    def on_change(change: Any) -> None:
        if change.new is not None and (change.old is None or change.old.ca_pem != change.new.ca_pem):
            set_client_ca(change.new.ca_pem)
            _log.info("front proxy is known", common_names=change.new.common_names)

    informer.subscribe(on_change)


def authenticate(
    proxy: FrontProxy | None, certificate: Mapping[str, Any] | None, headers: Mapping[str, str]
) -> str | None:
    """Return whom a request is made for, None when it does not come from the front proxy.

    `certificate` is that of the connection as `ssl.SSLSocket.getpeercert` has it, verified against the authority already.
    """
    if proxy is None or not certificate:
        return None
    names = [value for part in certificate.get("subject", ()) for key, value in part if key == "commonName"]
    if proxy.common_names and not set(names) & set(proxy.common_names):
        return None
    return next((headers[each] for each in proxy.username_headers if headers.get(each)), None)


def _parse_string_list(text: str) -> tuple[str, ...]:
    found = orjson.loads(text)
    if not isinstance(found, list) or not all(isinstance(each, str) for each in found):
        raise ValueError(f"found {text[:80]!r}, a list of texts is required")
    return tuple(found)


VERBS: Final = ("create",)


@dataclass(frozen=True, slots=True)
class RequestFieldError:
    """One refused field of a question."""

    field: str
    message: str


class InvalidConversionRequestError(ValueError):
    """A question that cannot be answered: it has not the shape of one. `faults` are all that is wrong with it."""

    def __init__(self, errors: Iterable[RequestFieldError]) -> None:
        self.errors = tuple(errors)
        super().__init__("; ".join(f"{each.field}: {each.message}" for each in self.errors))


@dataclass(frozen=True, slots=True)
class ConversionApi:
    """The API of one provider version."""

    conversion: EndpointConversion

    @property
    def group(self) -> str:
        return self.conversion.resource.group

    @property
    def version(self) -> str:
        return self.conversion.resource.version

    @property
    def api_version(self) -> str:
        return self.conversion.resource.api_version

    def handle(self, request: Mapping[str, Any]) -> dict[str, Any]:
        """Return the question with its status. Raises QuestionError."""
        spec = self._parse(request)
        outcome = self.conversion.convert(spec.input)
        if isinstance(outcome, Unconvertible):
            result = ConversionResult(
                status=ConversionStatus.FAILURE, reason=outcome.reason, message=outcome.message[:2048]
            )
            status = ConversionResponse(uid=spec.uid, result=result)
        else:
            result = ConversionResult(status=ConversionStatus.SUCCESS)
            status = ConversionResponse(uid=spec.uid, result=result, output=ConversionOutput(fragments=outcome))
        metadata = {**(request.get("metadata") or {}), "creationTimestamp": _now()}
        metadata.pop("managedFields", None)
        return {
            "apiVersion": self.api_version,
            "kind": self.conversion.resource.kind,
            "metadata": metadata,
            "spec": spec.dump(),
            "status": status.dump(),
        }

    def _parse(self, request: Mapping[str, Any]) -> ConversionSpec:
        ref = self.conversion.resource
        errors = [
            RequestFieldError(field, f"found {request.get(field)!r}, allowed: {expected}")
            for field, expected in (("apiVersion", ref.api_version), ("kind", ref.kind))
            if request.get(field) != expected
        ]
        if errors:
            raise InvalidConversionRequestError(errors)
        try:
            return ConversionSpec.model_validate(request.get("spec"))
        except ValidationError as error:
            raise InvalidConversionRequestError(
                RequestFieldError(".".join(("spec", *map(str, each["loc"]))), each["msg"])
                for each in error.errors(include_url=False)
            ) from error

    def schema(self) -> dict[str, Any]:
        """Return the schema of a question and its answer."""
        return {
            "type": "object",
            "description": "Question what records an endpoint becomes; answered when it is created, kept nowhere.",
            "required": ["spec"],
            "properties": {
                "apiVersion": {"type": "string", "description": "Group and version of the object."},
                "kind": {"type": "string", "description": "Kind of the object."},
                "metadata": {"type": "object"},
                "spec": structural_schema(ConversionSpec, strict=True),
                "status": structural_schema(ConversionResponse, strict=True),
            },
        }

    def api_group(self) -> dict[str, Any]:
        """Return the APIGroup document."""
        version = {"groupVersion": self.api_version, "version": self.version}
        return {
            "kind": "APIGroup",
            "apiVersion": "v1",
            "name": self.group,
            "versions": [version],
            "preferredVersion": version,
        }

    def resource_list(self) -> dict[str, Any]:
        """Return the APIResourceList document."""
        resource = {
            "name": CONVERSION_PLURAL,
            "singularName": self.conversion.resource.kind.lower(),
            "namespaced": False,
            "kind": self.conversion.resource.kind,
            "verbs": list(VERBS),
        }
        return {
            "kind": "APIResourceList",
            "apiVersion": "v1",
            "groupVersion": self.api_version,
            "resources": [resource],
        }

    def aggregated_group(self) -> dict[str, Any]:
        """Return the APIGroupDiscovery document (apidiscovery.k8s.io/v2)."""
        ref = self.conversion.resource
        resource = {
            "resource": CONVERSION_PLURAL,
            "responseKind": {"group": ref.group, "version": ref.version, "kind": ref.kind},
            "scope": "Cluster",
            "singularResource": ref.kind.lower(),
            "verbs": list(VERBS),
        }
        version = {"version": ref.version, "resources": [resource], "freshness": "Current"}
        return {"metadata": {"name": ref.group}, "versions": [version]}


def group_list(apis: Iterable[ConversionApi]) -> dict[str, Any]:
    """Return the APIGroupList document of `/apis`."""
    groups = [
        {name: value for name, value in api.api_group().items() if name not in {"kind", "apiVersion"}} for api in apis
    ]
    return {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}


def aggregated_list(apis: Iterable[ConversionApi]) -> dict[str, Any]:
    """Return the APIGroupDiscoveryList document of `/apis`."""
    return {
        "kind": "APIGroupDiscoveryList",
        "apiVersion": "apidiscovery.k8s.io/v2",
        "metadata": {},
        "items": [api.aggregated_group() for api in apis],
    }


def _now() -> str:
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


AGGREGATED_DISCOVERY: Final = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
Handler = Callable[[web.Request], Awaitable[web.Response]]


class AggregatedApi:
    """Adds the paths of conversion APIs to a server."""

    def __init__(self, apis: Sequence[ConversionApi], proxy: Informer[FrontProxy]) -> None:
        self._apis = tuple(apis)
        self._proxy = proxy

    def mount(self, application: web.Application) -> None:
        """Add every path."""
        router = application.router
        router.add_get("/apis", self._require_front_proxy(self._list_groups))
        for api in self._apis:
            ref = api.conversion.resource
            base = f"/apis/{ref.group}"
            router.add_get(base, self._require_front_proxy(_static_handler(api.api_group())))
            router.add_get(f"{base}/{ref.version}", self._require_front_proxy(_static_handler(api.resource_list())))
            path = f"{base}/{ref.version}/{CONVERSION_PLURAL}"
            router.add_post(path, self._require_front_proxy(_create_handler(api)))
            router.add_route("*", path, self._require_front_proxy(_method_not_allowed))
            router.add_route("*", f"{path}/{{rest:.*}}", self._require_front_proxy(_method_not_allowed))

    def _require_front_proxy(self, handler: Handler) -> Handler:
        async def guarded(request: web.Request) -> web.Response:
            transport = request.transport
            certificate = transport.get_extra_info("peercert") if transport is not None else None
            if authenticate(self._proxy.get(AUTH_CONFIG_KEY), certificate, request.headers) is None:
                return _status_response(
                    401, "Unauthorized", "the request does not come from the API server's front proxy"
                )
            return await handler(request)

        return guarded

    async def _list_groups(self, request: web.Request) -> web.Response:
        if "as=APIGroupDiscoveryList" in request.headers.get("Accept", ""):
            return web.Response(
                body=orjson.dumps(aggregated_list(self._apis)), headers={"Content-Type": AGGREGATED_DISCOVERY}
            )
        return _json_response(200, group_list(self._apis))


def _static_handler(document: Mapping[str, Any]) -> Handler:
    async def serve(request: web.Request) -> web.Response:
        return _json_response(200, document)

    return serve


def _create_handler(api: ConversionApi) -> Handler:
    async def create(request: web.Request) -> web.Response:
        if request.content_type != "application/json":
            message = f"Content-Type: found {request.content_type}, allowed: application/json"
            return _status_response(415, "UnsupportedMediaType", message)
        try:
            body = orjson.loads(await request.read())
        except orjson.JSONDecodeError as error:
            return _status_response(
                400, "BadRequest", f"body: found no JSON ({error}), allowed: {api.conversion.resource.kind}"
            )
        if not isinstance(body, dict) or not isinstance(body.get("metadata") or {}, dict):
            return _status_response(
                400, "BadRequest", f"body: found no object, allowed: {api.conversion.resource.kind}"
            )
        try:
            return _json_response(201, api.handle(body))
        except InvalidConversionRequestError as error:
            causes = [
                {"reason": "FieldValueInvalid", "field": each.field, "message": each.message} for each in error.errors
            ]
            return _status_response(
                422, "Invalid", str(error), {"kind": api.conversion.resource.kind, "causes": causes}
            )

    return create


async def _method_not_allowed(request: web.Request) -> web.Response:
    return _status_response(
        405, "MethodNotAllowed", "conversions are created only: they are answered at once and kept nowhere"
    )


def _status_response(code: int, reason: str, message: str, details: Mapping[str, Any] | None = None) -> web.Response:
    status: dict[str, Any] = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": message,
        "reason": reason,
        "details": dict(details or {}),
        "code": code,
    }
    return _json_response(code, status)


def _json_response(code: int, document: Mapping[str, Any]) -> web.Response:
    return web.Response(status=code, body=orjson.dumps(document), content_type="application/json")
