"""Encoding and decoding of ownership format version 1, with bounded time and memory for untrusted input.

Read `snapshot.py` first, for the manifest and its pages. `encoding.py` turns them into the text of TXT records.
"""
