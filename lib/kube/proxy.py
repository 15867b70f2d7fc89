"""Select the HTTP proxy for a server by kubectl's rules (golang.org/x/net/http/httpproxy).

The rules of urllib, which aiohttp would use, know no networks in NO_PROXY and do not exempt loopback.
"""

from collections.abc import Mapping
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network

from yarl import URL

from lib.base.address import split_host_port
from lib.kube.errors import ConfigError


def select_proxy(server: str, proxy_url: str | None, environ: Mapping[str, str]) -> str | None:
    """Return the proxy's URL, or None to connect directly. `proxy_url`, from a kubeconfig, always applies.

    Raises ConfigError if the selected proxy is invalid or uses SOCKS.
    """
    if proxy_url:
        return _validate_proxy(proxy_url, "proxy-url")
    url = URL(server)
    variable = f"{url.scheme.upper()}_PROXY"
    proxy = _read_variable(environ, variable)
    if not proxy or _is_exempt(url, _read_variable(environ, "NO_PROXY")):
        return None
    return _validate_proxy(proxy if "://" in proxy else f"http://{proxy}", variable)


def _read_variable(environ: Mapping[str, str], name: str) -> str:
    return environ.get(name, "").strip() or environ.get(name.lower(), "").strip()


def _validate_proxy(proxy: str, source: str) -> str:
    # The messages omit the URL, which can contain a password.
    with suppress(ValueError):
        url = URL(proxy)
        if url.scheme.startswith("socks"):
            raise ConfigError(f"{source}: SOCKS proxies are not supported; use an HTTP proxy or forward a port")
        if url.scheme in ("http", "https") and url.raw_host:
            return proxy
    raise ConfigError(f"{source}: must be http://HOST:PORT or https://HOST:PORT")


def _is_exempt(url: URL, no_proxy: str) -> bool:
    address = _parse_address(url.raw_host or "")
    if url.raw_host == "localhost" or (address is not None and address.is_loopback):
        return True
    return any(_matches(entry.strip(), url, address) for entry in no_proxy.lower().split(","))


def _matches(entry: str, url: URL, address: IPv4Address | IPv6Address | None) -> bool:
    if entry == "*":
        return True
    if "/" in entry:
        try:
            return address is not None and address in ip_network(entry, strict=False)
        except ValueError:
            return False
    try:
        host, port = split_host_port(entry)
    except ValueError:
        return False
    if port not in (None, url.port):
        return False
    if address is not None:
        return address == _parse_address(host)
    name = (url.raw_host if host.isascii() else url.host) or ""
    if host.startswith((".", "*.")):  # Only subdomains.
        return name.endswith(host.removeprefix("*"))
    return name == host or name.endswith(f".{host}")


def _parse_address(host: str) -> IPv4Address | IPv6Address | None:
    try:
        address = ip_address(host)
    except ValueError:
        return None
    if isinstance(address, IPv6Address) and address.ipv4_mapped is not None:
        return address.ipv4_mapped
    return address
