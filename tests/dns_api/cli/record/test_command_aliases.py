"""Tests for aliases, comments, DNS-SD names and warnings in the record commands."""

from pathlib import Path

import pytest

from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.queries import resolve
from tests.dns_api.operations.zone_files import CLOUDFLARE
from tests.product.product import Up


@pytest.mark.slow
def test_moving_in_and_editing(cli: Cli, up: Up, domain: str, tmp_path: Path) -> None:
    printer = f"Office\\032Printer\\032\\(2\\)._ipp._tcp.{domain}."
    services = f"_ipp._tcp.{domain}. 60 PTR {printer}\n{printer} 60 SRV 0 0 631 web\n{printer} 60 TXT rp=ipp\n"
    (path := tmp_path / "export.txt").write_text(CLOUDFLARE.replace("t.example", domain) + services)
    assert "0 failed" in cli.ok("zone", "import", str(path), "--apply", "--timeout=60s")
    assert resolve(up, domain, "A") == ["300 192.0.2.1"]  # No resolver knows the alias's target.
    assert resolve(up, f"_ipp._tcp.{domain}", "PTR") == [f"60 {printer}"]
    assert resolve(up, printer, "SRV") == [f"60 0 0 631 web.{domain}."]

    cli.ok("record", "set", f"Office Printer (2)._ipp._tcp.{domain}", "TXT", "rp=new")
    assert resolve(up, printer, "TXT") == ['60 "rp=new"']
    cli.ok("record", "add", f"shop.{domain}", "ALIAS", "cdn", "--comment", "for sale")
    assert resolve(up, f"shop.{domain}", "A") == ["300 192.0.2.2"]
    assert "; for sale" in cli.ok("record", "list", domain, "ALIAS")
    cli.ok("record", "add", f"sub.{domain}", "NS", "ns.example.net")
    hidden = cli.run("record", "add", f"a.sub.{domain}", "TXT", "v=spf1 a", "mx -all")
    assert "is saved, but hidden" in hidden.stdout, hidden
    assert "split into separate records" in hidden.stderr
    cli.ok("record", "delete", f"a.sub.{domain}", "TXT")

    path.write_text(cli.ok("zone", "export", domain))
    again = cli.ok("zone", "import", str(path), "--apply", "--prune", "--strict", "--dry-run")
    assert "0 to create, 0 to change, 0 to delete" in again
    path.write_text(path.read_text().replace("for sale", "sold"))
    assert "2 to change" in cli.ok("zone", "import", str(path), "--apply")
    assert "; sold" in cli.ok("record", "list", domain)
    cli.ok("record", "delete", f"shop.{domain}", "ALIAS")
    assert "shop" not in cli.ok("record", "list", domain, "ALIAS")
