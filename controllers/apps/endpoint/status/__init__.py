"""The controller that tells each source the state of its hostnames."""
