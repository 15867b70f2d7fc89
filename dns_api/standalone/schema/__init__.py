"""CRD structural schemas: pruning, defaulting and validation, with kube-apiserver's error messages."""
