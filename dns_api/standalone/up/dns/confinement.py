"""What the name server process may read and write."""

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import structlog

from dns_api.standalone.up.dns import linux
from dns_api.standalone.up.dns.groups import DnsSettings
from dns_api.standalone.up.dns.linux import Access
from server.config import ServerConfig

_LIBRARIES: Final = ("/lib", "/lib64", "/usr/lib", "/usr/lib64", "/etc/ld.so.cache")
_RESOLVER_FILES: Final = ("/etc/hosts", "/etc/nsswitch.conf", "/etc/resolv.conf")
"""The API's address can be a hostname."""

log = structlog.get_logger(__name__)


def confine(settings: DnsSettings) -> None:
    """Restrict this process for good, and warn of each restriction that is unavailable. It must have one thread."""
    if sys.platform != "linux":
        log.warning("The name server is not confined, because that requires Linux.")
        return
    needs_unix_sockets = settings.default.observability.dnstap is not None
    restrictions: dict[str, Callable[[], None]] = {
        "privileges": linux.drop_privileges,
        "lifetime": linux.end_with_parent,
        "Landlock": partial(linux.restrict_files, list(_file_rules(settings))),
        "seccomp": partial(linux.restrict_system_calls, allow_unix_sockets=needs_unix_sockets),
    }
    for name, restrict in restrictions.items():
        try:
            restrict()
        except OSError as error:
            log.warning("This system cannot fully confine the name server.", missing=name, reason=error.strerror)


def _file_rules(settings: DnsSettings) -> Iterator[tuple[Path, Access]]:
    data_dir, config = settings.data_dir.resolve(), settings.default
    for cache in settings.caches.values():
        yield cache, Access.READ | Access.WRITE
    trees = [*sys.path, f"{sys.base_prefix}/lib", *_LIBRARIES, os.devnull, *_RESOLVER_FILES]
    if config.zone_files or config.zone_dirs:
        trees.append("/")  # $INCLUDE can name any file.
    for tree in trees:
        yield from _read_all_but(Path(tree).resolve(), data_dir)
    for directory in sorted(set(_configured_directories(config))):
        if data_dir.is_relative_to(directory):
            log.warning(
                "The name server can read the data directory. Give its zone and key files a directory of their own.",
                directory=str(directory),
            )
        yield directory, Access.READ


def _read_all_but(tree: Path, hidden: Path) -> Iterator[tuple[Path, Access]]:
    """Yield rules for what is now in `tree`, except `hidden`. Landlock has no rules that deny."""
    if not hidden.is_relative_to(tree):
        yield tree, Access.READ
    elif tree != hidden:
        yield tree, Access.READ_DIR
        for entry in _entries(tree):
            if not os.path.islink(entry):
                yield from _read_all_but(entry, hidden)


def _configured_directories(config: ServerConfig) -> Iterator[Path]:
    """Yield the directories of the operator's files. A rule for a file would not cover its replacement."""
    paths = [*config.zone_dirs, *config.transfer.key_files, *(each.path for each in config.zone_files)]
    if config.tls is not None:
        paths += [config.tls.certificate, config.tls.key]
    if config.cookie_secrets is not None:
        paths.append(config.cookie_secrets)
    for path in paths:
        is_directory = os.path.isdir(path)
        yield (path if is_directory else path.parent).resolve()
        for file in _entries(path) if is_directory else [path]:
            yield file.resolve().parent  # Such as certbot's archive, into which its links point.


def _entries(directory: Path) -> list[Path]:
    with suppress(OSError):  # If the name server needs the directory, it reports the error.
        return list(directory.iterdir())
    return []
