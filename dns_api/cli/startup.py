"""Start-up of the commands that send a few requests and exit. Most of their CPU time is spent in imports."""

import importlib
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

_COMMANDS_WITH_MODELS: Final = frozenset({"key", "plan", "record", "restore", "sync", "trace", "zone"})
QUICK_COMMANDS: Final = _COMMANDS_WITH_MODELS | {"apply", "delete", "describe", "get", "wait"}


def prepare_quick_command(name: str) -> None:
    """Skip the work that libraries do at import for a long-running process. Call it before importing the command."""
    # Looking for pydantic plugins reads the metadata of every installed package.
    os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "__all__")

    # aiohttp parses the system's CA certificates twice for its default TLS contexts. These commands never use
    # those, because the API client has its own context. If one did, it would trust no certificate.
    with _environment("SSL_CERT_FILE", os.devnull):
        importlib.import_module("aiohttp")

    if name in _COMMANDS_WITH_MODELS:
        from lib.base.model import Model

        # A command uses few of the API types that it imports. Servers build them at import instead, because a
        # deferred build is not thread-safe.
        Model.model_config["defer_build"] = True


@contextmanager
def _environment(name: str, value: str) -> Iterator[None]:
    previous = os.environ.get(name)
    os.environ[name] = value
    try:
        yield
    finally:
        if previous is None:
            del os.environ[name]
        else:
            os.environ[name] = previous
