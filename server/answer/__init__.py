"""Query answering in Python.

Read `responder.py` first. It parses a message with `query.py`, looks the name up in `server/zone/`, and builds the
reply with `response.py`.
"""
