"""The flags and output of `dns-api doctor`, in `command.py`. Its checks are in `dns_api/operations/diagnose/doctor/`."""
