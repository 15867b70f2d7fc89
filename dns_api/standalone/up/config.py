"""Configuration and fixed object names for `dns-api up`."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from dns_api.standalone.up.console_tls import ConsoleCertificate

if TYPE_CHECKING:  # The name servers start before the controllers are imported.
    from controllers.apps.registry import AppsConfig
    from controllers.apps.update.dyndns_server import DyndnsConfig
    from controllers.audit.resolver import AuditConfig
    from controllers.providers.registration import EnabledProvider
    from controllers.providers.shared.health.monitor import HealthConfig
    from lib.kube.client import Client
    from lib.kube.objects import Manifest

SYSTEM_NAMESPACE: Final = "dns-api-system"
SERVER_SERVICE: Final = "dns-api-server"
SERVER_NAME: Final = "dns-api-up"
FIELD_MANAGER: Final = "dns-api-up"


@dataclass(frozen=True, slots=True)
class UpConfig:
    """Configuration of `dns-api up`.

    `manifests` are files and directories to apply and watch. `config_file` is where settings go, even if it is absent.
    `example` is a directory of manifests to create once, in a new installation.
    `check_zone_edit` returns the warnings for a manifest that has changed a Zone from one version to another.
    """

    data_dir: Path
    config_file: Path
    apps: AppsConfig
    health: HealthConfig
    audit: AuditConfig
    manifests: tuple[Path, ...] = ()
    api: tuple[str, int] = ("127.0.0.1", 6553)
    web_console: tuple[str, int] | None = None
    dyndns: DyndnsConfig | None = None
    console_certificate: ConsoleCertificate | None = None
    console_proxy_secret: bytes = field(default=b"", repr=False)
    example: Path | None = None
    prune: bool = False
    providers: tuple[EnabledProvider, ...] = ()
    check_zone_edit: Callable[[Client, Manifest, Manifest], Awaitable[list[str]]] | None = None

    @property
    def kubeconfig(self) -> Path:
        return self.data_dir / "kubeconfig"

    def with_reloadable(self, new: UpConfig) -> UpConfig:
        """Take those settings from `new` that can change without a restart."""
        return replace(
            self, providers=new.providers, apps=new.apps, health=new.health, audit=new.audit, dyndns=new.dyndns
        )


@dataclass(frozen=True, slots=True)
class Reload:
    """A valid configuration, and the keys in which it differs from what is running.

    Attributes:
        commit: Records that the `reloadable` keys are now in effect.
    """

    config: UpConfig
    reloadable: Sequence[str]
    need_restart: Sequence[str]
    commit: Callable[[], None]


class ReloadError(Exception):
    """The configuration is invalid. The message names the file and the key."""
