"""Conversion between zone files and manifests."""
