"""The manager's log entry and metric for a restore that keeps the controllers paused."""

import math
from typing import Final

import structlog
from prometheus_client import Gauge

from controllers.api.pause import find_lasting_pause
from lib.base import system
from lib.kube.objects import ReadOnlyManifest

REPEAT_S: Final = 300.0
PAUSED: Final = Gauge("dns_api_restore_paused", "1 while an unfinished restore pauses the controllers, otherwise 0.")

_log = structlog.get_logger(__name__)


class PauseReporter:
    """Logs a pause when it begins, and again every few minutes, because a paused manager logs little else."""

    def __init__(self) -> None:
        self._logged_at = -math.inf

    def observe(self, lease: ReadOnlyManifest | None) -> None:
        pause = find_lasting_pause(lease) if lease is not None else None
        PAUSED.set(pause is not None)
        if pause is None:
            self._logged_at = -math.inf
        elif system.monotonic() >= self._logged_at + REPEAT_S:
            self._logged_at = system.monotonic()
            _log.warning("an unfinished restore has paused the controllers; no zone takes changes", fix=pause.fix)
