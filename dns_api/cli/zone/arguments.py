"""The arguments and prompts that the commands for zones share."""

from typing import Annotated, Final

import typer

from controllers.api.group import GROUP, VERSION
from controllers.api.meta import ProviderRef
from controllers.core.providercontract.field import EXPECTED_OBJECT_NAME, is_subdomain

ZONE_HELP: Final = "Domain, network or [NAMESPACE/]NAME of the Zone."
ZoneArgument = Annotated[str, typer.Argument(metavar="ZONE", help=ZONE_HELP)]
WholeClassOption = Annotated[
    bool, typer.Option("--whole-class", help="Also change the other Zones that use the same ZoneClass.")
]
ReachableFromOption = Annotated[
    str | None,
    typer.Option(
        metavar="internet|private-network|default",
        help="Where the name servers can be queried from. A public parent on other name servers does not delegate to a "
        "private zone, and a public zone takes no private addresses from sources. This restricts no query.",
    ),
]


def parse_object_name(text: str, option: str) -> str:
    """Validate a Kubernetes object name. Raises typer.BadParameter."""
    if not is_subdomain(text):
        raise typer.BadParameter(f"must be {EXPECTED_OBJECT_NAME}, got {text!r}", param_hint=option)
    return text


def parse_provider_ref(text: str, example: str) -> ProviderRef:
    """Parse the value of `--provider`: NAME/VERSION, or a short name such as `hosted`. Raises typer.BadParameter."""
    if text.isalnum():  # The short name of a built-in provider.
        text = f"{text}.{GROUP}/{VERSION}"
    name, _, version = text.partition("/")
    if not is_subdomain(name) or not is_subdomain(version):
        message = f"must be a Provider name and version, such as {example}, got {text!r}"
        raise typer.BadParameter(message, param_hint="--provider")
    return ProviderRef(name=name, version=version)
