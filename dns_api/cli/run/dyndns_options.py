"""The options of the listener for dyndns2 and the PowerDNS API, which `dns-api up` and `dns-api update-gateway` share."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import typer

from controllers.apps.update.dyndns_server import DyndnsConfig
from controllers.core.webhook.server import CertificateError, ServingCertificate
from dns_api.cli.flags import parse_listen_address
from lib.base.address import is_loopback


@dataclass(frozen=True, slots=True)
class DyndnsOptions:
    dyndns: Annotated[
        str | None,
        typer.Option(
            metavar="[HOST]:PORT",
            help="Address for dyndns2 and the PowerDNS API. It needs a certificate, except on loopback in `up`. Default: off.",
        ),
    ] = None
    dyndns_certificate: Annotated[
        Path | None, typer.Option(metavar="FILE", help="PEM certificate chain for --dyndns. Reloaded on change.")
    ] = None
    dyndns_key: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Unencrypted PEM private key for --dyndns.")
    ] = None

    def build_config(self, *, allow_plain: bool = False) -> DyndnsConfig | None:
        """Load the certificate. With `allow_plain`, a loopback address needs none. Raises typer.BadParameter."""
        values = {"--dyndns": self.dyndns, "--dyndns-certificate": self.dyndns_certificate}
        values["--dyndns-key"] = self.dyndns_key
        if not any(values.values()):
            return None
        host, port = parse_listen_address(self.dyndns, "--dyndns") if self.dyndns else (None, 0)
        if allow_plain and is_loopback(host or "") and not (self.dyndns_certificate or self.dyndns_key):
            return DyndnsConfig(host, port, None)
        if not (self.dyndns and self.dyndns_certificate and self.dyndns_key):
            missing = ", ".join(name for name, value in values.items() if not value)
            exception = ", except on a loopback address" if allow_plain else ""
            message = f"requires all of {', '.join(values)}{exception}; missing: {missing}"
            raise typer.BadParameter(message, param_hint="--dyndns")
        try:
            certificate = ServingCertificate(self.dyndns_certificate, self.dyndns_key)
        except CertificateError as error:
            raise typer.BadParameter(f"cannot load {error}", param_hint="--dyndns-certificate") from error
        return DyndnsConfig(host, port, certificate, _choose_server_name(certificate, host))


def _choose_server_name(certificate: ServingCertificate, host: str | None) -> str:
    """Return a name under which clients can verify the certificate, preferably the listen address, or ""."""
    names = [name for name in certificate.names() if "*" not in name]
    if host and host in names:
        return host
    return next(iter(names), "")
