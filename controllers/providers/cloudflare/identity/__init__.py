"""The CloudflareIdentity resource and its controller."""
