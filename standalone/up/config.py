"""Configuration and fixed object names for `dns-api up`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from controllers.apps.registry import AppsConfig
from controllers.apps.update.dyndns_server import DyndnsConfig
from controllers.providers.registration import EnabledProvider
from controllers.providers.shared.health.monitor import HealthConfig
from server.config import Address, ServerConfig
from standalone.up.console_tls import ConsoleCertificate

SYSTEM_NAMESPACE: Final = "dns-api-system"
SERVER_SERVICE: Final = "dns-api-server"
SERVER_NAME: Final = "dns-api-up"
FIELD_MANAGER: Final = "dns-api-up"


@dataclass(frozen=True, slots=True)
class UpConfig:
    """Configuration of `dns-api up`.

    `manifests` are files and directories to apply and watch. The API client and cache directory of `server` are set at startup.
    `server_groups` has the listen addresses of each additional group.
    """

    data_dir: Path
    server: ServerConfig
    server_groups: Mapping[str, tuple[Address, ...]] = field(default_factory=dict)
    manifests: tuple[Path, ...] = ()
    api: tuple[str, int] = ("127.0.0.1", 6443)
    web_console: tuple[str, int] | None = None
    dyndns: DyndnsConfig | None = None
    console_certificate: ConsoleCertificate | None = None
    demo: bool = False
    prune: bool = False
    providers: tuple[EnabledProvider, ...] = ()
    apps: AppsConfig = field(default_factory=AppsConfig)
    health: HealthConfig = field(default_factory=HealthConfig)

    @property
    def kubeconfig(self) -> Path:
        return self.data_dir / "kubeconfig"

    @property
    def snapshots(self) -> Path:
        return self.data_dir / "snapshots"
