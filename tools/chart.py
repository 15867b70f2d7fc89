"""Render the Helm chart with `helm template`."""

import os
import subprocess
import sys
from functools import lru_cache
from pathlib import Path

import yaml

from lib.kube.objects import Manifest
from tools.process import GO_ENV

ROOT = Path(__file__).parents[1]
CHART = ROOT / "helm"
KUSTOMIZE = ROOT / "config"
BIN = Path(sys.prefix) / "bin"
NAMESPACE = "dns-api-system"


def helm(*args: str) -> subprocess.CompletedProcess[str]:
    """Run Helm and capture its output."""
    return subprocess.run(
        [str(BIN / "helm"), *args], env=os.environ | GO_ENV, capture_output=True, text=True, timeout=60, check=False
    )


def template(*settings: str, namespace: str = NAMESPACE) -> subprocess.CompletedProcess[str]:
    """Run `helm template`, passing each setting to `--set`."""
    return helm("template", "dns-api", str(CHART), "-n", namespace, *(f"--set={each}" for each in settings))


@lru_cache(maxsize=256)
def render_text(*settings: str) -> str:
    """Render the chart as YAML text."""
    done = template(*settings)
    assert done.returncode == 0, done.stderr
    return done.stdout


def render(*settings: str) -> list[Manifest]:
    """Render the chart and parse its objects."""
    loaded = yaml.load_all(render_text(*settings), Loader=yaml.CSafeLoader)
    return [each for each in loaded if each is not None]
