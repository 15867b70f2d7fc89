"""Run the examples of the guide to DNS over TLS and HTTPS. They use fixed ports, so they get a network namespace."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

from tests.controllers.providers.rfc2136.servers import SECRET
from tools.polling import poll_until
from tools.process import ROOT

GUIDE = ROOT / "docs/guides/encrypted-dns.md"
CERTIFICATE = (
    "openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -days 1 "
    "-subj /CN=ns1.example.org -addext subjectAltName=DNS:ns1.example.org"
)
BIND_OPTIONS = f"""options {{
    listen-on port 5454 {{ 127.0.0.1; }}; listen-on-v6 {{ none; }};
    pid-file none; session-keyfile none; recursion no; notify no; dnssec-validation no;
}};
controls {{ }};
key "transfer.example" {{ algorithm hmac-sha256; secret "{SECRET}"; }};
"""


def test_examples_work(tmp_path: Path) -> None:
    command = [str(ROOT / "tools/with-netns"), sys.executable, "-m", __name__]
    subprocess.run(command, cwd=tmp_path, env=os.environ | {"PYTHONPATH": str(ROOT)}, check=True)


def split(command: str) -> list[str]:
    return shlex.split(command.replace("\\\n", " "))


def wait_for_soa(dig: str) -> None:
    def is_answered() -> bool:
        return "ANSWER: 1," in subprocess.run(split(dig), capture_output=True, text=True, check=False).stdout

    poll_until(is_answered, dig, 60)


def run_examples() -> None:
    server, over_tls, bind, dnsdist, over_https = re.findall(r"```\w+\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    subprocess.run(split(CERTIFICATE), check=True, capture_output=True)
    shutil.copy(ROOT / "examples/zonefile/example.org.zone", ".")
    Path("keys").touch(0o600)
    Path("keys").write_text(f"hmac-sha256:transfer.example:{SECRET}\n")
    Path("named.conf").write_text(BIND_OPTIONS + bind)
    Path("dnsdist.conf").write_text(dnsdist)
    with ExitStack() as stack:
        for command, dig in (
            ([sys.executable, "-m", "dns_api.cli.main", *split(server)[1:]], over_tls),
            (split("named -g -n 1 -c named.conf"), "dig @127.0.0.1 -p 5454 example.org SOA"),
            (split("dnsdist --supervised --disable-syslog -C dnsdist.conf"), over_https),
        ):
            process = stack.enter_context(subprocess.Popen(command))
            stack.callback(process.kill)
            wait_for_soa(dig)


if __name__ == "__main__":
    run_examples()
