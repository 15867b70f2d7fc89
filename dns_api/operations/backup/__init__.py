"""Backing up, restoring and removing an installation.

Read `archive.py` first, for what a backup contains. `restore.py` writes it back while `pause.py` keeps the controllers
from acting on half of it.
"""
