"""The flags and output of `dns-api migrate`, in `command.py`.

The trial of a migration is in `dns_api/operations/imports/external_dns/`.
"""
