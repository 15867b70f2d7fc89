"""`dns-api up`: the API server, controller manager and name server in one process.

The components communicate through the Kubernetes API, as they do in a cluster.
"""
