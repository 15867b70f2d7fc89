"""The embedded API without TLS or authentication, for in-process tests of other behaviour."""

from aiohttp import web

from dns_api.standalone.apiserver.server import ApiServer


class InsecureApiServer(ApiServer):
    """Serves plain HTTP to any client, so that tests can use raw sockets and recording proxies."""

    @property
    def url(self) -> str:
        return super().url.replace("https:", "http:", 1)

    def _tls_context(self) -> None:
        return None

    def _authenticate(self, request: web.BaseRequest) -> None:
        """Accept every request."""
