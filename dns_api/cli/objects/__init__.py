"""The kubectl-style commands: apply, get, describe, delete, wait and events."""
