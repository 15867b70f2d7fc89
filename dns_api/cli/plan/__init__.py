"""The flags of `dns-api plan`, in `command.py`. Its report is built in `dns_api/operations/plan/`."""
