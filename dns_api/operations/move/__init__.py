"""Moving a zone to another provider, class or server group."""
