"""Encoding and decoding of ownership format version 1, with bounded time and memory for untrusted input."""
