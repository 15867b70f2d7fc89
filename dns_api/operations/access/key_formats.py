"""An update key as the configuration of each client."""

import json
import shlex
from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from ipaddress import ip_address
from typing import Any, Final, assert_never

import yaml

from controllers.api.update_key import DYNDNS_PATH, UpdateKey, tsig_name
from dns_api.operations.input.values import REVERSE_SUFFIXES
from dns_api.operations.output.errors import CommandError
from lib.base.address import join_host_port
from lib.base.untrusted.yaml import KubernetesDumper
from lib.zonemodel.classless import is_classless_zone

type Address = tuple[str, int]
_KEA_TIMEOUT_MS: Final = 2000
"""Kea's default of 100 ms leaves no room for a cluster or a busy machine."""


class KeyFormat(StrEnum):
    NSUPDATE = "nsupdate"
    CERTBOT = "certbot"
    ACME_SH = "acme.sh"
    LEGO = "lego"
    CERT_MANAGER = "cert-manager"
    KEA = "kea"
    TERRAFORM = "terraform"
    DYNDNS = "dyndns"
    POWERDNS = "powerdns"
    EXTERNAL_DNS = "external-dns"

    @property
    def needs_server(self) -> bool:
        """Whether the configuration contains the address that accepts dynamic updates."""
        return self not in (KeyFormat.NSUPDATE, KeyFormat.DYNDNS) and not self.uses_powerdns_api

    @property
    def uses_powerdns_api(self) -> bool:
        return self in (KeyFormat.POWERDNS, KeyFormat.EXTERNAL_DNS)

    @property
    def is_acme_client(self) -> bool:
        return self in (KeyFormat.CERTBOT, KeyFormat.ACME_SH, KeyFormat.LEGO, KeyFormat.CERT_MANAGER)

    @property
    def needed_types(self) -> list[str]:
        """The record types that the client writes. A tool for any kind of record, such as Terraform, needs all."""
        match self:
            case KeyFormat.CERTBOT | KeyFormat.ACME_SH | KeyFormat.LEGO | KeyFormat.CERT_MANAGER:
                return ["TXT"]
            case KeyFormat.KEA:
                return ["A", "AAAA", "DHCID"]
            case KeyFormat.DYNDNS:
                return ["A", "AAAA"]
            case KeyFormat.EXTERNAL_DNS:  # Its default --managed-record-types, and its registry.
                return ["A", "AAAA", "CNAME", "TXT"]
            case KeyFormat.NSUPDATE | KeyFormat.TERRAFORM | KeyFormat.POWERDNS:
                return ["*"]


@dataclass(frozen=True, slots=True)
class ZoneKey:
    """An UpdateKey and the domain of its zone."""

    key: UpdateKey
    domain: str

    @property
    def name(self) -> str:
        return tsig_name(self.key.key)

    @property
    def scope(self) -> str:
        names, types = _describe_list("names", self.key.spec.names), _describe_list("types", self.key.spec.types)
        return f"{names} and {types} in {self.domain}"


def _describe_list(noun: str, values: Sequence[str]) -> str:
    return f"all {noun}" if list(values) == ["*"] else f"{noun} {','.join(values)}"


@dataclass(frozen=True, slots=True)
class Credentials:
    """A key, its parts for other zones, and what clients need to use them.

    Attributes:
        secret: The TSIG secret in base64.
        password: The password for dyndns2, if the key has one.
        api_password: The password for the PowerDNS API, if the key has one.
        url: The URL for those two protocols, if it is known.
    """

    main: ZoneKey
    parts: tuple[ZoneKey, ...]
    secret: str = field(repr=False)
    password: str = field(default="", repr=False)
    api_password: str = field(default="", repr=False)
    url: str = ""


def check_server(output: KeyFormat, server: Address | None) -> None:
    """Raise CommandError if a client cannot use the address."""
    if server is None or output not in (KeyFormat.KEA, KeyFormat.CERTBOT):
        return
    try:
        ip_address(server[0])
    except ValueError:
        raise CommandError(f"{output} needs an IP address instead of {server[0]}; set --server IP:PORT") from None


def format_key(output: KeyFormat, credentials: Credentials, server: Address | None) -> str:
    """Return a client's configuration. `server` is required if `output.needs_server`. Raises CommandError."""
    key, name, secret = credentials.main.key, credentials.main.name, credentials.secret
    algorithm = key.spec.algorithm
    host, port = server or ("", 0)
    address = join_host_port(host, port)
    key_file = f'key "{name}" {{\n\talgorithm {algorithm};\n\tsecret "{secret}";\n}};'
    values: dict[str, Any]
    match output:
        case KeyFormat.NSUPDATE:
            return key_file
        case KeyFormat.ACME_SH:
            variables = f"NSUPDATE_SERVER={host} NSUPDATE_SERVER_PORT={port}"
            return f"# For --dns dns_nsupdate, export {variables}, and NSUPDATE_KEY with this file's path.\n{key_file}"
        case KeyFormat.CERTBOT:
            values = {"server": host, "port": port, "name": name, "secret": secret, "algorithm": algorithm.upper()}
            values["sign_query"] = "true"
            return "\n".join(f"dns_rfc2136_{setting} = {value}" for setting, value in values.items())
        case KeyFormat.LEGO:
            values = {"NAMESERVER": address, "TSIG_KEY": name, "TSIG_SECRET": secret, "TSIG_ALGORITHM": f"{algorithm}."}
            return _format_exports("RFC2136", values)
        case KeyFormat.CERT_MANAGER:
            values = {"nameserver": address, "tsigKeyName": name, "tsigAlgorithm": algorithm.upper().replace("-", "")}
            values["tsigSecretSecretRef"] = key.spec.secret_ref.dump()
            solvers = yaml.dump({"solvers": [{"dns01": {"rfc2136": values}}]}, Dumper=KubernetesDumper, sort_keys=False)
            return f"# Add to spec.acme of an Issuer in namespace {key.meta.namespace}.\n{solvers.rstrip()}"
        case KeyFormat.TERRAFORM:
            values = {"SERVER": host, "PORT": port, "TRANSPORT": "tcp"}
            values |= {"KEYNAME": f"{name}.", "KEYALGORITHM": algorithm, "KEYSECRET": secret}
            return _format_exports("DNS_UPDATE", values)
        case KeyFormat.KEA:
            return _format_kea(credentials, host, port)
        case KeyFormat.DYNDNS:
            return _format_dyndns(credentials, address if server else credentials.url.partition("https://")[2])
        case KeyFormat.POWERDNS | KeyFormat.EXTERNAL_DNS:
            return _format_powerdns(output, credentials, f"https://{address}" if server else credentials.url)
        case _:
            assert_never(output)


def _format_exports(prefix: str, values: dict[str, Any]) -> str:
    return "\n".join(f"export {prefix}_{setting}={value}" for setting, value in values.items())


def require_kea_reverse_zone(domain: str) -> None:
    """Raise CommandError for an RFC 2317 zone. Kea would find no zone for the PTR record and drop the whole request."""
    if is_classless_zone(domain):
        problem = f"Kea cannot update {domain}, the zone of a network smaller than a /24"
        raise CommandError(problem, "use the whole /24 as the reverse zone if you host it, or else none")


def _format_kea(credentials: Credentials, host: str, port: int) -> str:
    """Return a complete kea-dhcp-ddns.conf (Kea Administrator Reference Manual, "The DHCP-DDNS Server")."""
    reverse = [each for each in credentials.parts if each.domain.endswith(REVERSE_SUFFIXES)]
    forward = [each for each in credentials.parts if each not in reverse]
    for each in reverse:
        require_kea_reverse_zone(each.domain)

    def domains(*keys: ZoneKey) -> dict[str, Any]:
        servers = [{"ip-address": host, "port": port}]
        return {"ddns-domains": [{"name": f"{k.domain}.", "key-name": k.name, "dns-servers": servers} for k in keys]}

    keys = [
        {"name": each.name, "algorithm": each.key.spec.algorithm.upper(), "secret": credentials.secret}
        for each in (credentials.main, *credentials.parts)
    ]
    settings = {
        "dns-server-timeout": _KEA_TIMEOUT_MS,
        "tsig-keys": keys,
        "forward-ddns": domains(credentials.main, *forward),
        "reverse-ddns": domains(*reverse),
    }
    return json.dumps({"DhcpDdns": settings}, indent=2)


def _format_powerdns(output: KeyFormat, credentials: Credentials, url: str) -> str:
    """Return shell variables with the names that external-dns reads, or else lego and Traefik."""
    main = credentials.main
    if not credentials.api_password:
        raise CommandError(f"UpdateKey {main.key.key} has no API key", cli_fix=f"create a key with --output {output}")
    names = "PDNS_API_URL", "PDNS_API_KEY"
    if output is KeyFormat.EXTERNAL_DNS:
        names = "EXTERNAL_DNS_PDNS_SERVER", "EXTERNAL_DNS_PDNS_API_KEY"
    values = url or "https://HOST", f"{main.name}:{credentials.api_password}"
    lines = [f"export {name}={shlex.quote(value)}" for name, value in zip(names, values, strict=True)]
    if not url:
        lines.insert(0, "# Replace HOST with the address of the listener for dyndns2 and the PowerDNS API.")
    return "\n".join(lines)


def _format_dyndns(credentials: Credentials, address: str) -> str:
    """Return the values that a router's form asks for."""
    if not credentials.password:
        raise CommandError(f"UpdateKey {credentials.main.key.key} has no dyndns2 password; create a key with --dyndns")
    values = {"Protocol": "dyndns2 over HTTPS", "Server": address, "Path": DYNDNS_PATH}
    values |= {"Username": credentials.main.name, "Password": credentials.password}
    return "\n".join(f"{label}: {value}" for label, value in values.items() if value)
