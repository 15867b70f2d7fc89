"""Follow "Move from an Ingress to a Gateway" with Traefik. The scenario runs in a network namespace."""

import os
import subprocess
import sys

from tests.interop.go_modules import GATEWAY_API, crd_directory
from tools.conda_tools import PREFIX, download_or_exit
from tools.process import ROOT

TRAEFIK = "traefik==3.7.1"


def test_site_stays_online_during_a_move_to_a_gateway() -> None:
    download_or_exit([TRAEFIK], PREFIX / "traefik", "This test needs Traefik.")
    inputs = {
        "DNS_API_TRAEFIK": str(PREFIX / "traefik/bin/traefik"),
        "DNS_API_SOURCE_CRDS": str(crd_directory(GATEWAY_API) / "standard"),
    }
    command = [sys.executable, "-m", "tests.cluster", "--tb=short", "-rP", "tests/interop/traefik_move.py"]
    subprocess.check_call(command, cwd=ROOT, env=os.environ | inputs)
