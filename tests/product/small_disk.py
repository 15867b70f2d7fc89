"""A small file system that a test can fill or make read-only, without changing the host's mounts."""

import errno
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.support.requirements import skip_missing

_NEW_NAMESPACES = ("--mount",) if os.geteuid() == 0 else ("--mount", "--map-root-user")
_SAME_NAMESPACES = ("--mount",) if os.geteuid() == 0 else ("--mount", "--user", "--preserve-credentials")


@dataclass(frozen=True, slots=True)
class SmallDisk:
    """A tmpfs in the mount namespace of an idle process. Other processes reach it through that process's root."""

    _pid: int
    _mount_point: Path

    @property
    def path(self) -> Path:
        return Path(f"/proc/{self._pid}/root{self._mount_point}")

    @property
    def enter(self) -> tuple[str, ...]:
        """A command prefix for running in the namespace. SQLite resolves symbolic links, so it cannot use `path`."""
        return ("nsenter", f"--target={self._pid}", *_SAME_NAMESPACES, f"--wd={Path.cwd()}")

    def fill(self) -> None:
        with (self.path / "ballast").open("ab", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(2**20))
            except OSError as error:
                assert error.errno == errno.ENOSPC  # noqa: PT017 - not the subject of a test

    def make_read_only(self) -> None:
        self._remount("ro")

    def repair(self) -> None:
        self._remount("rw")
        (self.path / "ballast").unlink(missing_ok=True)

    def _remount(self, mode: str) -> None:
        subprocess.run([*self.enter, "mount", "-o", f"remount,bind,{mode}", self._mount_point], check=True)


@contextmanager
def mount_small_disk(mount_point: Path) -> Iterator[SmallDisk]:
    """Skips the test without root or unprivileged user namespaces."""
    script = 'mount -t tmpfs -o size=24m,mode=700 tmpfs "$0" && echo mounted && exec cat'
    command = ["unshare", *_NEW_NAMESPACES, "sh", "-c", script, str(mount_point)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout is not None
        if not holder.stdout.readline():
            skip_missing("a mount namespace", "Allow unprivileged user namespaces, or run as root.")
        yield SmallDisk(holder.pid, mount_point)
