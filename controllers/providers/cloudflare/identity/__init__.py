"""The CloudflareIdentity resource and its controller.

Read `resource.py` first, for how an identity refers to its API token. `controller.py` verifies that token.
"""
