"""The RFC2136Identity resource and its controller."""
