"""OpenAPI documents for kubectl and Helm."""
