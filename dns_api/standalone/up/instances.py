"""The current user's running `dns-api up` processes.

Each one locks a file that contains the path of its kubeconfig. The kernel releases the lock if the process dies.
"""

import fcntl
import os
import stat
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from lib.base.paths import exists
from lib.kube.config import KubeconfigFiles, find_files, is_cluster_configured, is_own_file
from lib.kube.errors import ConfigError
from lib.kube.transport import WarningHandler

UP_CONTEXT: Final = "dns-api-up"
"""The `--context` value that selects the local process."""
DEFAULT_KUBECONFIG: Final = Path(".dns-api/kubeconfig")
SERVICE_KUBECONFIG: Final = Path("/var/lib/dns-api/kubeconfig")
"""Where the documented systemd unit and the container image keep it. Only root can create that directory."""


def state_directory() -> Path:
    """Return where the current user's commands keep files. Raises RuntimeError if the user has no home directory."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path("~/.local/state").expanduser()) / "dns-api"


def _directory() -> Path:
    return state_directory() / "running"


def _is_trusted(path: Path) -> bool:
    with suppress(OSError):
        return is_own_file(path.lstat()) and path.parent.lstat().st_uid == os.geteuid()
    return False


@contextmanager
def register_instance(kubeconfig: Path) -> Iterator[None]:
    """Make this process discoverable, unless its user has no writable home directory."""
    with ExitStack() as stack:
        with suppress(OSError, RuntimeError):
            directory = _directory()
            # Under `sudo -E`, root must not create directories in another user's home.
            if next(each for each in directory.absolute().parents if exists(each)).stat().st_uid in (0, os.geteuid()):
                directory.mkdir(mode=0o700, parents=True, exist_ok=True)
                descriptor, name = tempfile.mkstemp(dir=directory)
                stack.callback(os.close, descriptor)
                stack.callback(Path(name).unlink, missing_ok=True)
                fcntl.flock(descriptor, fcntl.LOCK_EX)
                os.write(descriptor, bytes(kubeconfig.resolve()))
        yield


def find_running() -> list[Path]:
    """Return the kubeconfig of each running process, and remove the entries of those that crashed."""
    found = []
    with suppress(OSError, RuntimeError):
        for entry in filter(_is_trusted, _directory().iterdir()):
            with suppress(OSError), entry.open("rb") as file:
                if content := file.read():  # An empty entry may not be locked yet.
                    try:
                        fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
                        entry.unlink()
                    except BlockingIOError:
                        found.append(Path(os.fsdecode(content)))
    return sorted(filter(_is_trusted, found))


def select_files(kubeconfig: Path | None, context: str | None, warn: WarningHandler) -> KubeconfigFiles | None:
    """Extend `find_files` with a local process, if it is requested or no cluster is configured. Raises ConfigError."""
    if kubeconfig or (context != UP_CONTEXT and (context or os.environ.get("KUBECONFIG"))):
        return find_files(kubeconfig, os.environ)
    running = find_running()
    if context is None and is_cluster_configured():
        files = find_files(None, os.environ)
        if running or _is_trusted(DEFAULT_KUBECONFIG):
            warn(f"using {files.origin if files else 'the cluster'}; for your `dns-api up`, add --context {UP_CONTEXT}")
        return files
    return _select_local(running, context, warn)


def _select_local(running: list[Path], context: str | None, warn: WarningHandler) -> KubeconfigFiles:
    if _is_trusted(DEFAULT_KUBECONFIG) and (not running or DEFAULT_KUBECONFIG.resolve() in running):
        running = [DEFAULT_KUBECONFIG]
    elif os.path.lexists(DEFAULT_KUBECONFIG):
        reason = "its server is stopped" if _is_trusted(DEFAULT_KUBECONFIG) else "another user could have written it"
        warn(f"ignoring {DEFAULT_KUBECONFIG} because {reason}; to use it, set --kubeconfig")
    if len(running) > 1:
        choices = "".join(f"\n  --kubeconfig {each}" for each in running)
        raise ConfigError(f"several `dns-api up` processes are running; select one with:{choices}")
    if not running:
        return _find_service(context)
    return KubeconfigFiles((running[0],), f"{running[0]} from `dns-api up`", discovered=True)


def _find_service(context: str | None) -> KubeconfigFiles:
    """Return the kubeconfig of a `dns-api up` that runs as another user. Raises ConfigError."""
    with suppress(OSError):
        status = SERVICE_KUBECONFIG.lstat()
        if stat.S_ISREG(status.st_mode) and not status.st_mode & 0o022 and os.access(SERVICE_KUBECONFIG, os.R_OK):
            origin = f"{SERVICE_KUBECONFIG} from `dns-api up`"
            return KubeconfigFiles((SERVICE_KUBECONFIG,), origin, discovered=True, of_service=True)
    problem = "no local server found" if context else "no API server configured in KUBECONFIG or ~/.kube/config"
    fix = "for a cluster, set --kubeconfig; for a local server, start `dns-api up`"
    if os.path.lexists(SERVICE_KUBECONFIG.parent):
        fix = f"to use the service in {SERVICE_KUBECONFIG.parent}, run the command as root; or {fix}"
    raise ConfigError(f"{problem}\n  {fix}")


def selection_flag(kubeconfig: Path) -> list[str]:
    """Return the arguments that a command needs to reach the running process with this kubeconfig."""
    if find_running() != [kubeconfig.resolve()]:
        return ["--kubeconfig", str(kubeconfig.resolve())]
    return ["--context", UP_CONTEXT] if is_cluster_configured() else []
