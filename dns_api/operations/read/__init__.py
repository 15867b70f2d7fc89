"""Reading an installation: its zones, records, settings and name servers."""
