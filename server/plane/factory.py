"""Selection of the native or Python data plane."""

import os
from functools import cache
from pathlib import Path
from typing import Final

import structlog

from server.config import ServerConfig
from server.plane.python import PythonPlane

PURE_PYTHON_ENV: Final = "DNS_API_PURE_PYTHON"
"""Set this environment variable to 1 to disable the native extension."""

log = structlog.get_logger(__name__)


def make_plane(config: ServerConfig) -> PythonPlane:
    """Create the native data plane if it is available and enabled, otherwise the Python one."""
    if not is_native_enabled():
        return PythonPlane()
    from server.plane.native import NativePlane  # Requires the extension.

    return NativePlane(config)


def is_native_enabled() -> bool:
    return os.environ.get(PURE_PYTHON_ENV) != "1" and has_native()


@cache
def has_native() -> bool:
    """Return whether the native extension is built and up to date, and warn once if not."""
    try:
        import server._native
    except ModuleNotFoundError:
        log.warning(
            "Using the slower Python data plane because the Rust extension is not built; install Rust and reinstall."
        )
        return False
    except ImportError as error:
        log.warning(
            "Using the slower Python data plane because the Rust extension cannot be loaded; reinstall dns-api.",
            reason=str(error),
        )
        return False
    library = Path(server._native.__file__)
    if getattr(server._native, "STUBS", None) != library.with_name("_native.pyi").read_text(encoding="utf-8"):
        log.warning(
            "Using the slower Python data plane because the Rust extension is out of date; run `make setup` or reinstall.",
            file=str(library),
        )
        return False
    return True
