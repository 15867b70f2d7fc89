"""Rehearse a release: `python -m tests.pods.release [--keep]`.

The steps that download something run here. `check_release.py` runs the rest in the node's sandbox, which has no network.
"""

import os
import sys
import tomllib
from typing import Final

from tests.pods.__main__ import PYTEST, check_host, load_images, own_node, run, run_tests
from tools import node
from tools.chart import BIN
from tools.process import ROOT

SCRIPT: Final = ROOT / "tools" / "release"
VERSION: Final[str] = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
REGISTRY_ADDRESS: Final = "127.0.0.1:5000"
REGISTRY: Final = f"{REGISTRY_ADDRESS}/example"
ASSETS: Final = ROOT / "build" / "release" / "assets"
WHEEL_ENVIRONMENT: Final = ASSETS.with_name("installed")


def install_wheel() -> None:
    """Install the wheel as a user without a checkout would, and therefore without constraints.txt."""
    (wheel,) = ASSETS.glob("*.whl")
    run(BIN / "uv", "venv", "--quiet", "--clear", f"--python={sys.executable}", WHEEL_ENVIRONMENT)
    run(BIN / "uv", "pip", "install", "--quiet", f"--python={WHEEL_ENVIRONMENT}", f"{wheel}[standalone]")


def main(*, keep: bool) -> int:
    run(ROOT / "tools" / "system-packages", "tests/pods/system-packages.txt")
    check_host()
    node.install_programs()

    os.environ.setdefault("BASE_IMAGE", "")
    run(SCRIPT, "check", f"v{VERSION}")
    run(SCRIPT, "setup")
    run(SCRIPT, "build")
    run(SCRIPT, "package", REGISTRY)
    install_wheel()

    with own_node(keep=keep) as enter:
        load_images(enter, targets=())  # The kubelet must pull them.
        return run_tests([*enter, *PYTEST, "tests/pods/check_release.py"], {"HOME": str(node.STATE)})


if __name__ == "__main__":
    sys.exit(main(keep="--keep" in sys.argv))
