"""Resource-independent controller infrastructure: workers, watches, Events and metrics.

Read `controller.py` first, for how a watch event becomes the reconcile of one key, and how a failure is retried.
"""
