"""Read-only provider that queries externally managed zones and reports how they differ from the desired records."""
