"""Read the actions that the documented IAM policy allows."""

import json
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]


def documented_actions() -> set[str]:
    policy = json.loads((ROOT / "docs" / "route53-policy.json").read_text(encoding="utf-8"))
    allowed: set[str] = set()
    for statement in policy["Statement"]:
        assert statement["Effect"] == "Allow"
        actions = statement["Action"]
        allowed |= set([actions] if isinstance(actions, str) else actions)
    return allowed
