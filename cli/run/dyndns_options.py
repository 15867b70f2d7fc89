"""The dyndns2 options that `dns-api up` and `dns-api update-gateway` share."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import typer

from cli.flags import parse_listen_address
from controllers.apps.update.dyndns_server import DyndnsConfig
from controllers.core.webhook.server import CertificateError, ServingCertificate


@dataclass(frozen=True, slots=True)
class DyndnsOptions:
    dyndns: Annotated[
        str | None,
        typer.Option(metavar="[HOST]:PORT", help="HTTPS listen address for dyndns2 updates. Default: off."),
    ] = None
    dyndns_certificate: Annotated[
        Path | None, typer.Option(metavar="FILE", help="PEM certificate chain for --dyndns. Reloaded on change.")
    ] = None
    dyndns_key: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Unencrypted PEM private key for --dyndns.")
    ] = None

    def build_config(self) -> DyndnsConfig | None:
        """Load the certificate. Raises typer.BadParameter."""
        values = {"--dyndns": self.dyndns, "--dyndns-certificate": self.dyndns_certificate}
        values["--dyndns-key"] = self.dyndns_key
        if not any(values.values()):
            return None
        if not (self.dyndns and self.dyndns_certificate and self.dyndns_key):
            missing = ", ".join(name for name, value in values.items() if not value)
            raise typer.BadParameter(f"requires all of {', '.join(values)}; missing: {missing}", param_hint="--dyndns")
        host, port = parse_listen_address(self.dyndns, "--dyndns")
        try:
            return DyndnsConfig(host, port, ServingCertificate(self.dyndns_certificate, self.dyndns_key))
        except CertificateError as error:
            raise typer.BadParameter(f"cannot load {error}", param_hint="--dyndns-certificate") from error
