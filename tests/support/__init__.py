"""Code that several test packages share: an installation, third-party name servers and manifest builders."""
