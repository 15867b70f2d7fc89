"""Commands that inspect and manage record ownership."""
