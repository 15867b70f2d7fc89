"""An async Kubernetes client library with informers, work queues and leader election. Contains no DNS code.

Read `client.py` first, and then `informer.py`, which keeps a cache current with it. `config.py` builds a client from a
kubeconfig. `names.py` and `selector.py` have the syntax of names, labels and label selectors.
"""
