"""Bringing zones in from other tools, and exporting them."""
