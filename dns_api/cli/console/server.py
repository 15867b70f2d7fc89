"""Authentication, browser security and error pages.

Browsers send a cookie to every port of a host, including servers of other local users. The session cookie is therefore
limited to an unguessable path, below which all pages are served.
"""

import dataclasses
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from typing import Any, Final

import jinja2
from aiohttp import web
from aiohttp.typedefs import Handler

from dns_api.cli.console.cluster import IN_PROGRESS, Cluster, dnssec_status, zone_path
from dns_api.cli.console.permissions import PermissionCache, Permissions, describe_refusal
from dns_api.cli.console.proxy import Proxy, has_user_headers
from dns_api.cli.console.sessions import COOKIE, PROXY_ROOT, Session, Sessions, matches
from dns_api.cli.console.wording import in_unicode, in_words, person, prose, subject_name, without_reason
from dns_api.operations.change.setting import SOA_SETTINGS
from dns_api.operations.diagnose.doctor.storage import find_storage_problem
from dns_api.operations.diagnose.health import PROVIDER_OFF
from dns_api.operations.input.pasted import normalize_pasted
from dns_api.operations.output.errors import CommandError, format_api_error
from dns_api.operations.read.moves import is_moving
from dns_api.operations.read.objects import StoredZone, parse_conditions
from dns_api.operations.read.pause import read_pause
from dns_api.operations.read.proxy import has_proxy, proxy_setting
from dns_api.operations.read.published import is_secondary_or_catalog, secondary_status
from dns_api.operations.read.reader import is_partial
from dns_api.operations.read.store import summarize_status
from dns_api.operations.read.views import server_group_of
from dns_api.standalone.tokens import name_of_token
from dns_api.standalone.up.console_login import Login, LoginStore
from lib.base.http_server import HttpLimits, is_trusted_host
from lib.base.text import pluralize
from lib.base.untrusted import DocumentError, decode_form
from lib.kube.errors import Forbidden, KubeError, NotFound, ResourceNotServed, RetryableError, Unauthorized

_MISSING_OBJECT_PATTERN: Final = re.compile(r'\w+\.[\w.]+ "(?P<name>.+)" not found')
MAX_FORM_BYTES: Final = 8 * 2**20
MAX_USER_FORM_BYTES: Final = 512 * 1024
"""For users other than the owner. All other users wait while a form is parsed."""
MAX_LOGIN_BYTES: Final = 4096
LIMITS: Final = HttpLimits(connections=128, buffered_bytes=4 * MAX_FORM_BYTES, shutdown_s=1, header_bytes=64 * 1024)
"""A sign-on proxy forwards its own session, in several cookies of 4 KB, and can list hundreds of groups in one header."""
_SESSION: Final = web.RequestKey("session", Session)
_ROOT: Final = f"/{{root:[0-9a-f]{{16}}|{PROXY_ROOT}}}"
_PAGE: Final = re.compile(r"/[a-z][a-z0-9./-]*(\?[!-~]*)?")
_PASTED_TOKEN: Final = re.compile(r"""(?:token["']?\s*[:=]|bearer\s)\s*["']?([^\s"'&]+)""", re.IGNORECASE)
_RESULT: Final = "result"
"""The query parameter with the ID of a message. console.js removes it from the address bar."""
SAVED_SESSION_S: Final = 30 * 86400
HEADERS: Final = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    "Cache-Control": "no-store",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
}


@dataclass(frozen=True, slots=True)
class Request:
    """An authenticated request. `form` is the body of a POST, or else the query string."""

    cluster: Cluster
    path: Mapping[str, str]
    form: Mapping[str, str]
    is_post: bool
    user: str = ""
    """The name of a named token or of a proxy's user. It is empty for the owner."""
    permissions: PermissionCache = dataclasses.field(default_factory=PermissionCache)

    async def may(self, zone: StoredZone | None = None) -> Permissions:
        """Return what the user may do, in a zone or in general. Templates have the same as `may`."""
        return await self.permissions.read(self.cluster, zone)

    async def require(self, zone: StoredZone, permission: str, action: str) -> None:
        """Raise HTTPForbidden before a plan is shown that the API server would refuse to carry out."""
        if not getattr(await self.may(zone), permission):
            text = f"Your role does not let you {action}. Ask the owner to do it, or for another role."
            raise web.HTTPForbidden(reason="Access denied", text=text)

    def field(self, name: str) -> str:
        return self.form.get(name, "").strip()


class Page:
    """A template and its variables. The status defaults to 422 if the form has `errors`, and otherwise to 200."""

    def __init__(self, template: str, status: int | None = None, /, **context: Any) -> None:
        self.template, self.context = template, context
        self.status = status or (422 if context.get("errors") else 200)


@dataclass(frozen=True, slots=True)
class Link:
    label: str
    path: str


@dataclass(frozen=True, slots=True)
class Redirect:
    """A redirect, with a message for the next page. Only `review.report` words a result, or sets `is_success`.

    Attributes:
        command: A command to copy, which is shown below the message.
        outcome: The ID under which the page can ask whether a pending change is live. See `outcome.py`.
    """

    path: str
    message: str = ""
    is_warning: bool = False
    is_success: bool = False
    links: Sequence[Link] = ()
    command: str = ""
    outcome: str = ""

    @property
    def tone(self) -> str:
        if self.is_warning:
            return "warn"
        return "ok" if self.is_success else "info"


type View = Callable[[Request], Awaitable[Page | Redirect | web.Response]]


@cache
def _load_templates() -> jinja2.Environment:
    """Return the environment that all consoles of a process share, so that each template is compiled once."""
    templates = jinja2.Environment(
        loader=jinja2.PackageLoader("dns_api.cli.console"), autoescape=True, trim_blocks=True, lstrip_blocks=True
    )
    templates.filters |= {"plural": pluralize}
    templates.filters |= {
        each.__name__: each for each in (prose, in_unicode, in_words, person, subject_name, without_reason)
    }
    functions = (
        dnssec_status,
        is_secondary_or_catalog,
        is_moving,
        secondary_status,
        parse_conditions,
        is_partial,
        server_group_of,
        summarize_status,
        zone_path,
    )
    templates.globals.update({each.__name__: each for each in functions}, IN_PROGRESS=IN_PROGRESS)
    templates.globals.update(has_proxy=has_proxy, proxy_setting=proxy_setting, PROVIDER_OFF=PROVIDER_OFF)
    templates.globals["SOA_SETTINGS"] = [each.name for each in SOA_SETTINGS]
    return templates


class Console:
    """The web application. `login` is a store, or the token of a login that ends with the process."""

    def __init__(
        self, cluster: Cluster, login: LoginStore | str, views: Mapping[str, View], proxy: Proxy | None = None
    ) -> None:
        self._cluster = cluster
        logins = LoginStore(Login(token=login)) if isinstance(login, str) else login
        self._sessions = Sessions(cluster, logins, proxy)
        self._templates = _load_templates()
        self.app = web.Application(middlewares=[self._guard], client_max_size=MAX_FORM_BYTES)
        self.app.on_response_prepare.append(_add_headers)
        self.app.on_cleanup.append(lambda _: self._sessions.close())
        self.app.router.add_static("/static", Path(__file__).parent / "static")
        for method in ("GET", "POST"):
            self.app.router.add_route(method, "/", self._login)
            self.app.router.add_route(method, f"{_ROOT}/logout", self._logout)
            for path, view in views.items():
                self.app.router.add_route(method, _ROOT + path, partial(self._serve, view))

    @web.middleware
    async def _guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        self._check_origin(request)
        try:
            if request.path == "/" or request.path.startswith("/static/"):
                return await handler(request)
            session = await self._sessions.find(request)
            if session is None:
                return self._ask_to_sign_in(request)
            request[_SESSION] = session
            async with self._sessions.use(session):
                try:
                    return await handler(request)
                except Forbidden:
                    await session.cluster.identify()  # The error page names the user's roles.
                    raise
        except web.HTTPClientError as error:
            return self._render(request, Page("error", error.status, title=error.reason, lines=[error.text]))
        except KubeError as error:
            if isinstance(error, Unauthorized) and (session := request.get(_SESSION)) and session.has_token:
                del request[_SESSION]  # The token was revoked during this request.
                return self._ask_to_sign_in(request)
            return self._render(request, self._error_page(error))
        except CommandError as error:
            page = Page("error", 422, title="The request failed", lines=error.plain.splitlines())
            return self._render(request, page)

    def _ask_to_sign_in(self, request: web.Request) -> web.Response:
        # Someone who follows a colleague's link has no cookie for its path, and does not come from a page of the console.
        has_ended = COOKIE in request.cookies or request.headers.get("Sec-Fetch-Site") == "same-origin"
        return self._render(request, Page("login", 401, wanted=_page_asked_for(request), has_ended=has_ended))

    def _check_origin(self, request: web.Request) -> None:
        """Raise HTTPForbidden for a request that another site has made, or that falsely claims to be the proxy's."""
        origins = {f"{request.scheme}://{request.host}"}
        if self._sessions.is_from_proxy(request):  # The proxy has the public name, and it terminates TLS.
            origins.add(f"https://{request.host}")
        elif self._sessions.proxy is not None and has_user_headers(request):
            raise web.HTTPForbidden(
                text="The request names a user, but does not have the proxy's secret as its password."
            )
        # With TLS, the browser rejects a name that is not in the certificate, which prevents DNS rebinding.
        elif not request.secure and not is_trusted_host(request.host, ()):
            raise web.HTTPForbidden(
                text="This Host header is not allowed. Use localhost or an IP address. A host name needs HTTPS."
            )
        if "Origin" in request.headers and request.headers["Origin"] not in origins:
            raise web.HTTPForbidden(text="Cross-origin requests are not allowed.")

    async def _login(self, request: web.Request) -> web.Response:
        # Anyone can send this form, and parsing a large one would block the console.
        form = await _read_form(request.clone(client_max_size=MAX_LOGIN_BYTES))
        token = _find_token(form.get("token", ""))
        wanted = form.get("next", "") if _PAGE.fullmatch(form.get("next", "")) else "/"
        if self._sessions.is_from_proxy(request):
            return web.Response(status=303, headers={"Location": f"/{PROXY_ROOT}/"})
        session, is_saved = await self._sessions.sign_in(token), self._sessions.logins.is_persistent
        if session is None:
            own = "get the current one with `dns-api console --url`" if is_saved else "it changes at every start"
            fix = f"Check that you pasted all of it, or ask the owner for a new one. If you are the owner, {own}."
            if name_of_token(token) is not None:
                fix = "It may have expired or been revoked. Ask the owner for a new one."
            errors = {"token": f"This token is not valid. {fix}"} if token else {}
            return self._render(request, Page("login", 401, errors=errors, wanted=wanted))
        login = session.login
        response = web.Response(status=303, headers={"Location": f"/{login.root}{wanted}"})
        response.set_cookie(
            COOKIE,
            login.session,
            path=f"/{login.root}/",
            max_age=SAVED_SESSION_S if is_saved else None,
            secure=request.secure,
            httponly=True,
            samesite="Lax",
        )
        return response

    async def _logout(self, request: web.Request) -> web.Response:
        if request.method == "POST":
            await _read_checked_form(request)
            self._sessions.sign_out(request[_SESSION])
        return web.Response(status=303, headers={"Location": "/"})

    async def _serve(self, view: View, request: web.Request) -> web.Response:
        session = request[_SESSION]
        form, is_post, cluster = await _read_checked_form(request), request.method == "POST", session.cluster
        form.pop(_RESULT, None)
        if is_post:  # A Zone may have been re-created with another domain or provider.
            cluster.partial_zones.clear()
        result = await view(Request(cluster, request.match_info, form, is_post, session.user, session.permissions))
        if isinstance(result, Redirect):
            location = f"/{session.login.root}{result.path}"
            if result.message:
                location += f"{'&' if '?' in location else '?'}{_RESULT}={session.keep_result(result)}"
            return web.Response(status=303, headers={"Location": location})
        if isinstance(result, Page):
            storage_problem = await _find_storage_problem(cluster)
            if zone := result.context.get("zone"):
                result.context["has_withdrawals"] = await cluster.has_withdrawals(zone)
                is_in_use = await cluster.has_sources_or_teams()
                result.context["has_sources_or_teams"] = is_in_use
                result.context["shows_sources"] = is_in_use or await cluster.has_source_settings(zone)
            if zone and "health" not in result.context:
                with suppress(KubeError):  # The heading then shows only what the Zone's conditions say.
                    result.context["health"] = await cluster.health([zone])
            result.context["pause"] = await read_pause(cluster.client, cluster.system_namespace)
            result.context["may"] = await session.permissions.read(cluster, zone)
            result.context["role"] = await cluster.highest_role()
            result.context["shows_namespaces"] = await cluster.has_several_namespaces()
            return self._render(request, result, form=form, storage_problem=storage_problem)
        return result

    def _error_page(self, error: KubeError) -> Page:
        title, fix, lines = "The request failed", "", list(format_api_error(error))
        match error:
            case RetryableError():
                # A server that responds gives its own reason.
                title, fix = "The API server is unavailable", "" if error.code else self._cluster.connection.hint
            case Unauthorized():
                title, fix = "Your credentials were rejected", "renew them and restart the console"
            case Forbidden():
                title, lines = "Access denied", [describe_refusal(error)]
            case ResourceNotServed():
                title, fix = "A required resource is not installed", "run `dns-api doctor`"
            case NotFound():
                title = "Not found"
                if missing := _MISSING_OBJECT_PATTERN.fullmatch(error.message):
                    lines = [f"There is nothing named {missing['name']} here. It may have been deleted or moved."]
        down = isinstance(error, RetryableError | ResourceNotServed)
        return Page("error", error.code or 503, title=title, lines=lines, fix=fix, down=down)

    def _render(self, request: web.Request, page: Page, **shared: Any) -> web.Response:
        if session := request.get(_SESSION):
            shared |= {
                "root": f"/{session.login.root}",
                "csrf": session.login.csrf,
                "session": session,
                "bindings": session.cluster.bindings,
                "message": session.take_result(request.query.get(_RESULT, "")),
                "has_tokens": self._sessions.logins.is_persistent or self._cluster.connection.is_standalone,
                "server": self._cluster.connection.server,
            }
        context = {"form": {}, "errors": {}, "may": None, "request": request, **shared, **page.context}
        context["ui"] = self._templates.get_template("ui.html").make_module(context)
        text = self._templates.get_template(f"{page.template}.html").render(context)
        return web.Response(status=page.status, text=text, content_type="text/html")


def _page_asked_for(request: web.Request) -> str:
    """Return where to go after signing in. A link from a colleague starts with the path of another session."""
    path = re.sub(rf"^/([0-9a-f]{{16}}|{PROXY_ROOT})(?=/|$)", "", request.raw_path)
    return path if request.method == "GET" and len(path) < MAX_LOGIN_BYTES // 4 else ""


def _find_token(text: str) -> str:
    """Accept a token alone, in a sign-in URL, or in a kubeconfig or its line."""
    found = _PASTED_TOKEN.search(text)
    return found[1] if found else text.strip().strip("\"'")


async def _find_storage_problem(cluster: Cluster) -> str | None:
    try:
        return await find_storage_problem(cluster.client)
    except KubeError:
        return None  # The page has loaded, and the next one reports an outage.


async def _read_checked_form(request: web.Request) -> dict[str, str]:
    session = request[_SESSION]
    try:
        form = await _read_form(request.clone(client_max_size=MAX_USER_FORM_BYTES) if session.user else request)
    except web.HTTPRequestEntityTooLarge as error:
        error.text = "The form is too large. To import a large zone, see `dns-api zone import --help`."
        raise
    if request.method == "POST" and not matches(form.pop("csrf", ""), session.login.csrf):
        raise web.HTTPForbidden(text="The form has no valid CSRF token. Reload the page and try again.")
    return form


async def _read_form(request: web.Request) -> dict[str, str]:
    if request.content_type.startswith("multipart/"):
        raise web.HTTPUnsupportedMediaType(text="The form must be URL-encoded.")
    is_post = request.method == "POST"
    content = await request.read() if is_post else request.rel_url.raw_query_string.encode(errors="surrogateescape")
    try:
        fields = decode_form(content)
    except DocumentError as error:
        raise web.HTTPBadRequest(text=f"The form {error}.") from error
    return {name: normalize_pasted(value) for name, value in fields.items()}


async def _add_headers(_: web.Request, response: web.StreamResponse) -> None:
    response.headers.update(HEADERS)
