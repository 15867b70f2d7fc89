"""The webhook provider, which reaches any DNS service through the provider protocol of external-dns."""
