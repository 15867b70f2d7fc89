"""The web console: server-rendered pages on top of the logic of the other commands."""
