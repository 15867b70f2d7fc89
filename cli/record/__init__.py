"""Record editing, shared by `dns-api record`, rollback and the web console."""
