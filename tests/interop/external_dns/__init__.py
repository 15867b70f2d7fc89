"""The comparison with external-dns, which check_external_dns.py runs."""
