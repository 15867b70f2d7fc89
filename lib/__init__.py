"""The libraries below the product. They import nothing from the rest of dns-api.

`kube/` talks to Kubernetes and knows no DNS. `zonemodel/` is DNS without a Kubernetes client. Both build on `base/`,
where a helper goes that needs neither. Read `base/__init__.py` first, to see which helpers exist.
"""
