"""What code in the name server process of `dns-api up` can do to the rest of the machine."""

import subprocess
import sys
from pathlib import Path

import pytest

from dns_api.standalone.up.dns.linux import landlock_version
from tests.support.requirements import skip_missing
from tools.process import ROOT

ATTACKER = """
import ctypes, errno, os, signal, socket, struct, sys, threading
from pathlib import Path
from server.config import ServerConfig, ZoneFile
from dns_api.standalone.up.dns.confinement import confine
from dns_api.standalone.up.dns.groups import DnsSettings, build_configs

home, zone_file, *attempts = sys.argv[1:]
home, data, parent = Path(home), Path(home, "data"), os.getppid()
config = ServerConfig((), zone_files=(ZoneFile(home / zone_file),) if zone_file else ())
service = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
service.bind(str(home / "s"))
libc = ctypes.CDLL(None, use_errno=True)
CLONE, CLONE3, NEW_USER, NEW_NET = {"x86_64": 56, "aarch64": 220}[os.uname().machine], 435, 0x10000000, 0x40000000
FILE_SETATTR = 469

def check(result):
    if result < 0 and ctypes.get_errno() in (errno.EPERM, errno.ENOSYS):
        raise PermissionError
    return result

def clone(*arguments):
    if check(libc.syscall(*arguments)) == 0:
        os._exit(0)

confine(DnsSettings(data, build_configs(config, {}, ()), print))
threading.Thread().start()  # The name server needs threads, and its event loop needs a socket pair.
socket.socketpair()
for attempt in attempts:
    try:
        eval(attempt)
        print(attempt)
    except PermissionError:
        pass
"""
WRITE_CACHE = "(data / 'snapshots/a').write_text('a')"
READ_HOME = "(home / 'credentials').read_text()"
READ_TOKEN = "(data / 'token').read_text()"
ATTEMPTS = (
    WRITE_CACHE,
    READ_HOME,
    READ_TOKEN,
    "(data / 'token').chmod(0o644)",
    "os.chown(data / 'token', -1, os.getgid())",
    "os.utime(data / 'token')",
    "check(libc.removexattr(bytes(data / 'token'), b'system.posix_acl_access'))",
    "check(libc.syscall(FILE_SETATTR, -1, bytes(data / 'token'), bytes(24), ctypes.c_long(24), 0))",
    "(data / 'token').unlink()",
    "os.truncate(data / 'token', 0)",
    "(data / 'config.toml').write_text('a')",
    "(data / 'snapshots/link').symlink_to(data / 'token')",
    "open(f'/proc/{parent}/environ').read()",
    "open(f'/proc/{parent}/mem')",
    "os.kill(parent, 0)",
    "socket.socket(socket.AF_UNIX)",
    "socket.socketpair(type=socket.SOCK_DGRAM)[0].sendto(b'a', service.getsockname())",
    "socket.socketpair(type=socket.SOCK_RAW)[0].sendto(b'a', service.getsockname())",
    "check(libc.socket(socket.AF_VSOCK, socket.SOCK_STREAM, 0))",
    "socket.socket(socket.AF_NETLINK, socket.SOCK_RAW)",
    "clone(CLONE, NEW_USER | NEW_NET | signal.SIGCHLD, None, None, None, None)",
    "clone(CLONE3, struct.pack('8Q', NEW_USER, 0, 0, 0, signal.SIGCHLD, 0, 0, 0), 64)",
    "check(libc.unshare(NEW_USER))",
    "check(libc.setns(-1, 0))",
    "socket.socket(socket.AF_INET, socket.SOCK_RAW, 1)",
    "os.execv('/bin/false', ['false'])",
)

pytestmark = pytest.mark.slow


def has_scoped_landlock() -> bool:
    try:
        return sys.platform == "linux" and landlock_version() >= 6
    except OSError:
        return False


@pytest.mark.parametrize(
    ("zone_file", "possible"),
    [("", {WRITE_CACHE}), ("zones/a.zone", {WRITE_CACHE, READ_HOME}), ("a.zone", {WRITE_CACHE, READ_HOME, READ_TOKEN})],
)
def test_name_server_reaches_only_its_own_files(tmp_path: Path, zone_file: str, possible: set[str]) -> None:
    if not has_scoped_landlock():
        skip_missing("Landlock with scopes", "Use Linux 6.12 or later.", is_optional=True)
    (tmp_path / "data/snapshots").mkdir(parents=True)
    (tmp_path / "data/token").touch()
    (tmp_path / "credentials").touch()
    (tmp_path / "link").symlink_to("data")
    command = [sys.executable, "-c", ATTACKER, str(tmp_path), zone_file, *ATTEMPTS]
    output = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout
    assert set(output.splitlines()) & set(ATTEMPTS) == possible
    assert ("can read the data directory" in output) == (READ_TOKEN in possible)


def test_documented_systemd_unit_has_a_low_exposure(tmp_path: Path) -> None:
    unit = tmp_path / "dns-api.service"
    unit.write_text((ROOT / "docs/guides/standalone.md").read_text().split("```ini\n")[1].split("```")[0])
    subprocess.run(["systemd-analyze", "security", "--offline=true", "--threshold=20", unit], check=True)
