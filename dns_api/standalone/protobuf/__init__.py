"""Decoding of `application/vnd.kubernetes.protobuf` request bodies. Responses are always JSON.

Read `wire.py` first: it decodes a message with the field numbers in `messages.py`.
"""
