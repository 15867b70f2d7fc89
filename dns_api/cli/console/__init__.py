"""The web console: server-rendered pages on top of `operations`."""
