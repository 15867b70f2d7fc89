"""API types, conditions and CRDs of the `dns.appthrust.io` group."""
