"""Standalone mode: an embedded Kubernetes API server and the `dns-api up` runtime.

Read `up/run.py` first: it starts the components in order. `apiserver/` handles requests and `store/` keeps the objects.
The other packages each do one job of kube-apiserver, such as server-side apply in `fields/`.
"""
