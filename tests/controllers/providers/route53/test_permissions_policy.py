"""Tests that the documented IAM policy grants exactly the actions that the provider uses."""

import ast
from pathlib import Path

from botocore import xform_name
from botocore.loaders import Loader

from controllers.providers.route53 import client
from tests.controllers.providers.route53.iam_policy import documented_actions

ALTERNATIVES = {"route53:ListHostedZones", "route53:ListTagsForResources"}
"""Actions in the role of external-dns. With the documented policy, others take their place."""


def used_actions() -> set[str]:
    """Return the IAM actions for the operations in the client module."""
    model = Loader().load_service_model("route53", "service-2")
    by_method = {xform_name(name): name for name in model["operations"]}
    tree = ast.parse(Path(str(client.__file__)).read_text(encoding="utf-8"))
    texts = {node.value for node in ast.walk(tree) if isinstance(node, ast.Constant) and isinstance(node.value, str)}
    return {f"route53:{by_method[text]}" for text in texts & by_method.keys()}


def test_iam_policy_matches_client_operations() -> None:
    allowed = documented_actions()
    assert allowed == used_actions() - ALTERNATIVES
    assert not [action for action in allowed if "*" in action]
