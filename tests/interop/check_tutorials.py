"""The tutorial steps that need a certificate authority or a real control plane."""

import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import yaml

from tests.cluster.installation import Installation, is_rbac
from tests.cluster.product import ClusterProduct
from tests.interop.pebble import certificate_names, run_pebble
from tests.readme.shell import Shell, code_blocks, read_page
from tests.readme.tutorials import apply_tutorial_zone, follow_home_lab, run_up
from tools.chart import render
from tools.control_plane import binary_dir
from tools.polling import poll_until
from tools.process import ROOT


def test_home_lab_gets_a_certificate_after_moving_to_a_new_installation(tmp_path: Path) -> None:
    page = read_page("docs/tutorials/home-lab.md")
    query = "dig +short @127.0.0.1 -p 1053 home.example DNSKEY | sort"
    with run_up(tmp_path) as (shell, _):
        follow_home_lab(shell)
        keys = shell.ok(query)
    assert "257 3 13" in keys
    (folder := tmp_path / "new").mkdir()
    with run_up(folder) as (shell, _), run_pebble(folder, shell.dns_port) as url:
        shell.ok("dns-api restore ../backup.json")
        shell.ok("dns-api wait zones home.example")  # Keys are refused until the controllers have accepted the Zone.
        poll_until(lambda: shell.ok(query) == keys, "the restored keys")
        shell.ok(
            f"{code_blocks(page, 'sh')[-1].strip()} --server={url} --dns-rfc2136-propagation-seconds=0 -n --agree-tos "
            "--register-unsafely-without-email --config-dir=config --work-dir=work --logs-dir=logs"
        )
    assert certificate_names(folder / "config/live/home.example/cert.pem") == {"home.example", "*.home.example"}


def as_settings(values: object, path: str = "") -> Iterator[str]:
    """Yield the arguments of `helm --set` that equal a values file."""
    if isinstance(values, dict):
        for key, each in values.items():
            yield from as_settings(each, f"{path}.{key}".removeprefix("."))
    elif isinstance(values, list):
        yield f"{path}={{{','.join(values)}}}"
    else:
        yield f"{path}={values}"


def follow_ingress_tutorial(folder: Path) -> None:
    """Install the documented chart values. No pods run, so lego uses the Issuer's key in place of cert-manager."""
    page = read_page("docs/tutorials/ingress.md")
    issuer = yaml.safe_load(code_blocks(page, "yaml")[-1])
    solver = issuer["spec"]["acme"]["solvers"][0]["dns01"]["rfc2136"]
    secret = "{name} -o jsonpath={{.data.{key}}}".format(**solver["tsigSecretSecretRef"])
    values = yaml.safe_load(code_blocks(page, "yaml")[0])
    del values["zones"]
    settings = [*as_settings(yaml.safe_load(read_page("helm/values-hosted.yaml"))), *as_settings(values)]
    # The Role in the team's namespace has to wait for that namespace.
    installation = partial(Installation, settings=[each for each in settings if ".namespaces." not in each])
    product = ClusterProduct(folder, binary_dir() or Path(sys.prefix, "bin"), installation=installation)
    try:
        product.start()
        shell = Shell(folder, product.kubeconfig, product.dns.port)
        apply_tutorial_zone(shell, page)
        roles = [each for each in render(*settings) if is_rbac(each)]
        (folder / "roles.yaml").write_text(yaml.safe_dump_all(roles))
        shell.ok("kubectl apply --server-side -f roles.yaml")
        shell.follow(page)
        with run_pebble(folder, shell.dns_port) as url:
            shell.ok(
                f"RFC2136_TSIG_SECRET=$(kubectl -n {issuer['metadata']['namespace']} get secret {secret} | base64 -d) "
                f"RFC2136_TSIG_KEY={solver['tsigKeyName']} RFC2136_TSIG_ALGORITHM=hmac-sha256. "
                f"RFC2136_NAMESERVER=127.0.0.1:1053 lego --server={url} -a -m admin@example.com --dns=rfc2136 "
                "--dns.resolvers=127.0.0.1:1053 --dns.disable-cp -d shop.apps.example.com run"
            )
    finally:
        product.stop()


def test_ingress_gets_a_certificate_on_a_control_plane(tmp_path: Path) -> None:
    subprocess.run([ROOT / "tools/with-netns", sys.executable, "-m", __name__, tmp_path], cwd=ROOT, check=True)
    assert certificate_names(tmp_path / ".lego/certificates/shop.apps.example.com.crt") == {"shop.apps.example.com"}


if __name__ == "__main__":
    follow_ingress_tutorial(Path(sys.argv[1]))
