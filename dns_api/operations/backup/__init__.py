"""Backing up, restoring and removing an installation."""
