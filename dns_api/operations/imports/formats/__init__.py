"""Readers for the files of other DNS tools. `dns_api.operations.imports.sources` chooses between them."""
