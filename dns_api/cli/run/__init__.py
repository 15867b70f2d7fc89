"""The long-running commands: up, manager and server."""
