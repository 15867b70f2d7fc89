"""Provider-independent controllers that publish DNS records for cluster endpoints."""
