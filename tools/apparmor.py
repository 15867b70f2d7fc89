"""Start copies of the packaged daemons that AppArmor confines.

The profile of Debian's `named`, for example, lets it read its configuration only from /etc/bind and a few other
directories. Tests and benchmarks keep their files in temporary directories, so the daemon would not start on a machine
that enforces profiles, as Ubuntu does. A profile applies to a path, and does not confine a copy of the program.
"""

import os
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final
from unittest.mock import patch

CONFINED_PROGRAMS: Final = ("dnsmasq", "kea-dhcp-ddns", "kea-dhcp4", "named", "unbound")
"""The profile of dnsmasq is in the package apparmor-profiles. Each of the others comes with the program's package."""
PACKAGE_DIRECTORIES: Final = ("/usr/sbin", "/usr/bin")


@contextmanager
def unconfined_programs(package_directories: Sequence[str] = PACKAGE_DIRECTORIES) -> Iterator[None]:
    """Put a copy of each installed program of CONFINED_PROGRAMS first on PATH.

    A command that names the program without a directory then starts the copy, also from a shell or a child process.
    `tests/conftest.py` and `bench/__main__.py` do this for a whole run.
    """
    search_path = os.pathsep.join([*os.get_exec_path(), *package_directories])  # Only root has /usr/sbin on PATH.
    with tempfile.TemporaryDirectory(prefix="dns-api-programs-") as copies:
        for program in CONFINED_PROGRAMS:
            found = shutil.which(program, path=search_path)
            # Another build has no profile, and a copy of it might not find the libraries that are next to it.
            if found and str(Path(found).resolve().parent) in package_directories:
                shutil.copy(found, copies)
        with patch.dict(os.environ, PATH=os.pathsep.join([copies, *os.get_exec_path()])):
            yield
