"""Acceptance checks against third-party programs. Run them with `make test-interop`."""
