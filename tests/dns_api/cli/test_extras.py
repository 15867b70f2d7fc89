"""Every entry point reports a missing extra with the command that installs it."""

import json
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from lib.base.extras import EXTRA_BY_MODULE, missing_extra_message

RUN_WITHOUT_EXTRAS = f"""
import runpy, sys
sys.modules.update(dict.fromkeys({list(EXTRA_BY_MODULE)}))
runpy.run_module(sys.argv.pop(1), run_name="__main__")
"""


@pytest.mark.parametrize(
    ("command", "extra"),
    [
        ("dns_api.cli.main up", "manager"),
        ("dns_api.cli.main manager", "standalone"),
        ("dns_api.cli.main ownership show --route53 Z1", "route53"),
        ("dns_api.cli.main ownership show --cloudflare 1", "cloudflare"),
    ],
)
@pytest.mark.slow
def test_entry_point_names_the_missing_extra(command: str, extra: str) -> None:
    arguments = [sys.executable, "-c", RUN_WITHOUT_EXTRAS, *command.split()]
    result = subprocess.run(arguments, capture_output=True, text=True, timeout=60, check=False)
    assert (result.returncode, result.stderr.count("\n")) == (1, 1), result.stderr
    assert result.stderr.endswith(f"[{extra}]'\n")


@pytest.mark.parametrize("editable", [False, True])
def test_command_installs_from_the_original_checkout(
    editable: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    checkout, metadata = tmp_path / "my checkout", tmp_path / "dns_api-1.dist-info"
    checkout.mkdir()
    metadata.mkdir()
    (checkout / "constraints.txt").touch()
    (metadata / "direct_url.json").write_text(
        json.dumps({"url": checkout.as_uri(), "dir_info": {"editable": editable}})
    )
    monkeypatch.syspath_prepend(tmp_path)

    command = shlex.split(missing_extra_message("dnstap", "dnstap").partition("Run: ")[2])

    assert command[-1] == f"{checkout}[dnstap]"
    assert {sys.executable, str(checkout / "constraints.txt")} <= set(command)
    assert ("-e" in command) == editable
