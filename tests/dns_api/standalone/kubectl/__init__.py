"""Support for running real kubectl and real Helm against an API server."""
