"""`dns-api up`: the API server and the controller manager, with the name server as their child process.

The components communicate through the Kubernetes API, as they do in a cluster.
"""
