"""Render the Helm chart with `helm template`."""

from __future__ import annotations

import os
import subprocess
import sys
from functools import lru_cache
from pathlib import Path
from typing import Any

import yaml

from tools.process import GO_ENV

ROOT = Path(__file__).parents[1]
CHART = ROOT / "helm"
KUSTOMIZE = ROOT / "config"
BIN = Path(sys.prefix) / "bin"
NAMESPACE = "dns-api-system"


Manifest = dict[str, Any]


def helm(*words: str) -> subprocess.CompletedProcess[str]:
    """Run helm to its end."""
    return subprocess.run(
        [str(BIN / "helm"), *words], env=os.environ | GO_ENV, capture_output=True, text=True, timeout=60, check=False
    )


def template(*settings: str, namespace: str = NAMESPACE) -> subprocess.CompletedProcess[str]:
    """Run `helm template` with settings as for `--set`."""
    return helm("template", "dns-api", str(CHART), "-n", namespace, *(f"--set={each}" for each in settings))


@lru_cache(maxsize=256)
def render_text(*settings: str) -> str:
    """Return what the chart becomes with settings."""
    done = template(*settings)
    assert done.returncode == 0, done.stderr
    return done.stdout


def render(*settings: str) -> list[Manifest]:
    """Return the objects that the chart becomes with settings."""
    loaded = yaml.load_all(render_text(*settings), Loader=yaml.CSafeLoader)
    return [each for each in loaded if each is not None]
