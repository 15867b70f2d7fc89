"""Every harm that a safeguard knows, tried by every writer. The expected results are the table in safeguards.md."""
