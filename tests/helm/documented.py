"""The chart values that the production guide and the GitOps example show."""

from __future__ import annotations

from typing import Final

import yaml

from tests.readme.shell import code_blocks, read_page
from tools.chart import ROOT, Manifest

PRESETS: Final = ("route53", "cloudflare", "hosted")
"""The providers that have a values file in the chart, in the order of the guide."""


def documented_values(provider: str) -> str:
    return code_blocks(read_page("docs/guides/production.md"), "yaml")[PRESETS.index(provider)]


def gitops_specs(tool: str) -> list[Manifest]:
    text = (ROOT / f"examples/gitops/{tool}.yaml").read_text(encoding="utf-8")
    return [each["spec"] for each in yaml.safe_load_all(text)]
