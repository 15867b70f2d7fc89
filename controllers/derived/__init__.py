"""Writes of the objects that providers and apps generate, including derived records."""
