"""The RFC2136Identity resource and its controller.

Read `resource.py` first, for how an identity names a primary server and its TSIG key. `controller.py` loads that key.
"""
