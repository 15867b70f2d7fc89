"""Server-side table output for `kubectl get`."""
