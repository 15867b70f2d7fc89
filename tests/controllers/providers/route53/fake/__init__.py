"""A strict, stateful fake of Route 53 and STS. It shares no parsing code with the provider, so bugs cannot cancel
out.
"""
