"""JSON Patch (RFC 6902), JSON Merge Patch (RFC 7386) and Kubernetes strategic merge patch.

Inputs are never modified. Results share unchanged subtrees with them, so small patches are cheap.
"""

from standalone.patch.json_patch import json_patch
from standalone.patch.merge_patch import merge_patch
from standalone.patch.strategic import strategic_merge_patch

__all__ = ["json_patch", "merge_patch", "strategic_merge_patch"]
