"""The Route53Identity resource and its controller."""
