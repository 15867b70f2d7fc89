"""Follow the guide to secondaries with the installation of `make run` and a real BIND."""

import re
from pathlib import Path

import pytest

from tests.product.product import EXAMPLE, Product
from tests.readme.shell import Shell, code_blocks, read_page
from tests.support.name_servers import ThirdPartyServer
from tools.polling import poll_until
from tools.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.real_process]


def test_bind_follows_the_catalog_and_the_name_server_stays_confined(tmp_path: Path) -> None:
    page = read_page("docs/guides/secondaries.md").partition("## Add a second dns-api server")[0]
    create_key, _, allow_transfers, *_ = code_blocks(page, "sh")
    bind_port, ipv6_port = free_port(), free_port()
    product = Product(
        tmp_path, options=[EXAMPLE, "--console=off", f"--tsig-keys={tmp_path}/keys", f"--dns=[::1]:{ipv6_port}"]
    )
    shell = Shell(tmp_path, product.kubeconfig, product.dns.port)
    shell.ok(create_key.splitlines()[0])
    secret = (tmp_path / "keys/transfer.key").read_text().strip().split(":")[2]
    config = code_blocks(page, "text")[0].replace("SECRET", secret)
    config = config.replace("192.0.2.53", f"127.0.0.1 port {product.dns.port}")
    (options,) = re.findall(r"^options \{\n(.*?)^\};\n", config, re.DOTALL | re.MULTILINE)
    bind = ThirdPartyServer("bind", tmp_path / "bind", bind_port)
    preamble = bind.preamble().replace("options {", "options {\n" + options, 1)

    def ask_bind(name: str) -> list[str]:
        return sorted(shell.ok(f"dig +short +tries=1 +time=1 @127.0.0.1 -p {bind_port} {name} || true").split())

    try:
        product.start()
        for command in allow_transfers.replace("198.51.100.53", f"127.0.0.1:{bind_port}").splitlines():
            shell.ok(f"{command} --yes")
        with bind.running(preamble + config.replace(f"options {{\n{options}}};\n", "")):
            poll_until(lambda: ask_bind("api.example.com") == ["192.0.2.20"], "the first transfer")
            shell.ok("dns-api zone create shop.example")
            poll_until(lambda: ask_bind("ns1.shop.example AAAA") == ["::1"], "the new member")
            assert ask_bind("ns1.shop.example A") == ["127.0.0.1"]
        assert "can read the data directory" not in product.log.read_text()
        assert "TSIG key" not in product.log.read_text()
        unknown = shell.run("dns-api zone set shop.example --allow-transfer key:nosuch.example --yes")
        assert (unknown.returncode, "nosuch.example, which no name server has" in unknown.stdout) == (1, True)
        poll_until(lambda: "nosuch.example" in product.log.read_text(), "the warning about the key")
    finally:
        product.stop()
