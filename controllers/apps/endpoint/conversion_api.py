"""Serve the endpoint conversion APIs through the Kubernetes aggregation layer.

A conversion API turns a hostname's targets into the records that suit one provider, such as a CNAME or an alias. A
client creates a conversion object and gets the result in the response. The object is never stored.

kube-apiserver authenticates and authorizes the client, and then forwards the request as a *front proxy*. So these
handlers accept only requests with the front proxy's client certificate. They reject all requests until the front
proxy's configuration has been read.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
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
from controllers.apps.endpoint.routing import convert_endpoint
from lib.base.timestamp import format_now
from lib.base.untrusted import OWNER_LIMITS, DocumentError, decode_json
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ResourceRef

_log = structlog.get_logger(__name__)

CONFIG_MAPS: Final = ResourceRef("", "v1", "configmaps", "ConfigMap")
AUTH_CONFIG_NAMESPACE: Final = "kube-system"
AUTH_CONFIG_NAME: Final = "extension-apiserver-authentication"
AUTH_CONFIG_KEY: Final = ObjectKey(AUTH_CONFIG_NAMESPACE, AUTH_CONFIG_NAME)


@dataclass(frozen=True, slots=True)
class FrontProxy:
    """The settings by which requests that kube-apiserver forwards to an aggregated API are authenticated.

    If `common_names` is empty, any client certificate that is signed by `ca_pem` is accepted.
    """

    ca_pem: str
    common_names: tuple[str, ...]
    username_headers: tuple[str, ...]


def parse_front_proxy(obj: Mapping[str, Any]) -> FrontProxy:
    """Parse the authentication ConfigMap. Raises ValueError or KeyError if the CA or username headers are missing."""
    data = obj["data"]
    ca_pem, headers = data["requestheader-client-ca-file"], _parse_string_list(data["requestheader-username-headers"])
    if not ca_pem.strip() or not headers:
        raise ValueError(f"ConfigMap {AUTH_CONFIG_NAME} has no request-header CA or no username headers")
    return FrontProxy(ca_pem, _parse_string_list(data.get("requestheader-allowed-names") or "[]"), headers)


def front_proxy_informer(client: Client) -> Informer[FrontProxy]:
    """Create an informer for the extension-apiserver-authentication ConfigMap."""
    return Informer(
        client,
        CONFIG_MAPS,
        parse_front_proxy,
        namespace=AUTH_CONFIG_NAMESPACE,
        field_selector=f"metadata.name={AUTH_CONFIG_NAME}",
    )


def watch_client_ca(informer: Informer[FrontProxy], set_client_ca: Callable[[str], None]) -> None:
    """Call `set_client_ca` whenever the front-proxy CA changes."""

    def on_change(change: Any) -> None:
        if change.new is not None and (change.old is None or change.old.ca_pem != change.new.ca_pem):
            set_client_ca(change.new.ca_pem)
            _log.info("front-proxy CA loaded", common_names=change.new.common_names)

    informer.subscribe(on_change)


def authenticate(
    proxy: FrontProxy | None, certificate: Mapping[str, Any] | None, headers: Mapping[str, str]
) -> str | None:
    """Return the proxied username, or None if the request does not come from the front proxy.

    `certificate` is the result of `ssl.SSLSocket.getpeercert`, already verified against the CA.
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
        raise ValueError(f"expected a list of strings, got {text[:80]!r}")
    return tuple(found)


VERBS: Final = ("create",)


@dataclass(frozen=True, slots=True)
class RequestFieldError:
    """An invalid field in a conversion request."""

    field: str
    message: str


class InvalidConversionRequestError(ValueError):
    """A malformed conversion request. `errors` lists every invalid field."""

    def __init__(self, errors: Iterable[RequestFieldError]) -> None:
        self.errors = tuple(errors)
        super().__init__("; ".join(f"{each.field}: {each.message}" for each in self.errors))


@dataclass(frozen=True, slots=True)
class ConversionApi:
    """The conversion API of one provider version."""

    conversion: EndpointConversion

    def handle(self, request: Mapping[str, Any]) -> dict[str, Any]:
        """Run the conversion and return the object with its status set. Raises InvalidConversionRequestError."""
        spec = self._parse(request)
        outcome = convert_endpoint(self.conversion, spec.input)
        if isinstance(outcome, Unconvertible):
            result = ConversionResult(
                status=ConversionStatus.FAILURE, reason=outcome.reason, message=outcome.message[:2048]
            )
            status = ConversionResponse(uid=spec.uid, result=result)
        else:
            # A command that predicts a change converts hostnames too. It has no log, and would print to its output.
            if structlog.is_configured() and self.conversion.warn and (warning := self.conversion.warn(spec.input)):
                _log.warning("Hostname converted with a fallback", cause=warning)
            result = ConversionResult(status=ConversionStatus.SUCCESS)
            status = ConversionResponse(uid=spec.uid, result=result, output=ConversionOutput(fragments=outcome))
        metadata = {**(request.get("metadata") or {}), "creationTimestamp": format_now()}
        metadata.pop("managedFields", None)
        return {
            "apiVersion": self.conversion.resource.api_version,
            "kind": self.conversion.resource.kind,
            "metadata": metadata,
            "spec": spec.dump(),
            "status": status.dump(),
        }

    def _parse(self, request: Mapping[str, Any]) -> ConversionSpec:
        ref = self.conversion.resource
        errors = [
            RequestFieldError(field, f"must be {expected}, got {request.get(field)!r}")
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
        """Return the OpenAPI schema of the conversion object."""
        return {
            "type": "object",
            "description": "A request to convert an endpoint to DNS records. The result is returned on creation and is not stored.",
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
        ref = self.conversion.resource
        version = {"groupVersion": ref.api_version, "version": ref.version}
        return {
            "kind": "APIGroup",
            "apiVersion": "v1",
            "name": ref.group,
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
            "groupVersion": self.conversion.resource.api_version,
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


AGGREGATED_DISCOVERY: Final = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
type Handler = Callable[[web.Request], Awaitable[web.Response]]


class AggregatedApi:
    """HTTP handlers for the conversion APIs and their discovery documents."""

    def __init__(self, apis: Sequence[ConversionApi], proxy: Informer[FrontProxy]) -> None:
        self._apis = tuple(apis)
        self._proxy = proxy

    def mount(self, application: web.Application) -> None:
        """Register the routes on `application`."""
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
            message = f"Content-Type must be application/json, got {request.content_type}"
            return _status_response(415, "UnsupportedMediaType", message)
        try:
            body = decode_json(await request.read(), OWNER_LIMITS)
        except DocumentError as error:
            return _status_response(400, "BadRequest", f"the request body {error}")
        if not isinstance(body, dict) or not isinstance(body.get("metadata") or {}, dict):
            return _status_response(
                400, "BadRequest", f"the request body must be an object of kind {api.conversion.resource.kind}"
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
    return _status_response(405, "MethodNotAllowed", "conversions are not stored and support only the create verb")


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
