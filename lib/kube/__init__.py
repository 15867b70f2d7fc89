"""An async Kubernetes client library with informers, work queues and leader election. Contains no DNS code."""
