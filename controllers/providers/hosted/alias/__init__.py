"""Resolution of aliases in hosted zones."""
