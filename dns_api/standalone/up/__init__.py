"""`dns-api up`: the API server and the controller manager, with the name server as their child process.

The components communicate through the Kubernetes API, as they do in a cluster.

Read `run.py` first, for the order of startup and shutdown. The pages of the web console are in `dns_api/cli/console/`;
the modules here only start the console and keep its secrets.
"""
