"""Storage backends for ownership records. Cloud backends are in their providers' packages."""
