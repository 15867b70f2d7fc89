"""Readers for the files of other DNS tools. `operations.imports.sources` chooses between them."""
