"""What only `dns-api plan` needs: a simulated apply of manifests, and the report on its predicted effects."""
