"""Listing the named tokens of `dns-api up`."""

from controllers.api.group import SECRETS
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.installation import is_embedded_api
from dns_api.standalone.tokens import SECRET_TYPE, Token, parse_secret
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from server.service import NAMESPACE


async def list_tokens(client: Client) -> list[Token]:
    """Return the tokens and the roles of groups by name, including expired ones. Raises CommandError or KubeError."""
    if not await is_embedded_api(client):
        raise CommandError("only `dns-api up` has named tokens", "in a cluster, use ServiceAccounts and RoleBindings")
    try:
        listed = await client.list(SECRETS, namespace=NAMESPACE, field_selector=f"type={SECRET_TYPE}")
    except Forbidden as error:
        raise Forbidden("only the owner of `dns-api up` can manage tokens", code=error.code) from error
    return [token for each in listed.items if (token := parse_secret(each))]
