"""Installation hints for optional dependencies. This module is in the lowest layer because every layer needs it."""

import json
import shlex
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urlsplit

from lib.base.paths import exists, is_file

EXTRA_BY_MODULE: Final = {
    "botocore": "route53",
    "cel_expr_python": "manager",
    "cloudflare": "cloudflare",
    "cryptography": "manager",
    "dnstap_pb": "dnstap",
    "google": "manager",
    "httpx": "cloudflare",
    "jsonschema": "manager",
    "re2": "manager",
}


def missing_extra_message(feature: str, extra: str) -> str:
    """Return an error message that ends with the command that installs the extra into this environment.

    dns-api is not on a package index, so the command names the checkout or wheel that it was installed from.
    """
    uv = shutil.which("uv", path=Path(sys.executable).parent)
    if uv or not find_spec("pip"):
        command = [uv or "uv", "pip", "install", "--python", sys.executable]
    else:
        command = [sys.executable, "-m", "pip", "install"]
    source, editable = _install_source()
    if source and is_file(source / "constraints.txt"):
        command += ["-c", str(source / "constraints.txt")]
    if editable:
        command.append("-e")
    command.append(f"{source or '.'}[{extra}]")
    action = "Run" if source else "In a checkout of dns-api, run"
    return f'{feature} requires the "{extra}" extra, which is not installed. {action}: {shlex.join(command)}'


@contextmanager
def exit_on_missing_extra(program: str, extra: str | None = None) -> Iterator[None]:
    """Exit with the install command if the block imports an optional dependency that is not installed.

    The command installs `extra`, or by default the extra that provides the missing module.
    """
    try:
        yield
    except ModuleNotFoundError as error:
        provider = EXTRA_BY_MODULE.get((error.name or "").partition(".")[0])
        if provider is None:
            raise
        print(f"error: {missing_extra_message(program, extra or provider)}", file=sys.stderr)
        raise SystemExit(1) from error


def _install_source() -> tuple[Path | None, bool]:
    """Return the local path that dns-api was installed from, if it still exists, and whether it is editable (PEP 610)."""
    from importlib.metadata import distributions  # Slow to import, and only needed on this error path.

    for distribution in distributions(name="dns-api"):
        origin = json.loads(distribution.read_text("direct_url.json") or "{}")
        url = urlsplit(origin.get("url", ""))
        if url.scheme == "file" and exists(path := Path(unquote(url.path))):
            return path, origin.get("dir_info", {}).get("editable", False)
    return None, False
