"""Copies of the records that one Zone includes from another."""
