"""Decoding of `application/vnd.kubernetes.protobuf` request bodies. Responses are always JSON."""
