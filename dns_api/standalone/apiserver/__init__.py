"""The embedded Kubernetes API server: routing, verbs, watches, admission and cleanup controllers.

Read `router.py` first. It passes a request through `handlers.py` to the module of its verb, such as `read.py` or
`write.py`. Every write goes through the steps in `pipeline.py`.
"""
