"""The chart values that the production guide and the GitOps example show."""

from typing import Final

import yaml

from lib.kube.objects import Manifest
from tests.readme.shell import code_blocks, read_page

PRESETS: Final = ("hosted", "route53", "cloudflare")
"""The providers that have a values file in the chart, in the order of the guide."""


def documented_values(provider: str) -> str:
    return code_blocks(read_page("docs/guides/production.md"), "yaml")[PRESETS.index(provider)]


def gitops_objects(name: str) -> list[Manifest]:
    return list(yaml.safe_load_all(read_page(f"examples/gitops/{name}.yaml")))


def gitops_specs(tool: str) -> list[Manifest]:
    return [each["spec"] for each in gitops_objects(tool)]


def documented_views() -> str:
    """Return the values for a Cloudflare Tunnel and a LAN view."""
    (text,) = (each for each in code_blocks(read_page("docs/guides/views.md"), "yaml") if "\nzones:" in each)
    return text
