"""Query answering in Python."""
