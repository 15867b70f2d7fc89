"""The Route53Identity resource and its controller.

Read `resource.py` first, for how an identity names an AWS account and its roles. `controller.py` checks them with STS.
"""
