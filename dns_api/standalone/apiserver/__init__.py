"""The embedded Kubernetes API server: routing, verbs, watches, admission and cleanup controllers."""
