"""The kubectl-style commands: apply, get, describe, delete, wait and events.

These work on objects of any kind. Read `get.py` first. It shows how `arguments.py` turns TYPE/NAME into requests.
"""
