"""Readers for the files of other DNS tools. `cli.zone.sources` chooses between them."""
