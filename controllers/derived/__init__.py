"""Writes of the objects that providers and apps generate, including derived records.

Read `records.py` first: it writes the records that follow another Zone, such as included, PTR and DS records. The code
here is written by hand; only the objects are generated.
"""
