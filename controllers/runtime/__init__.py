"""Resource-independent controller infrastructure: workers, watches, Events, metrics and tracing."""
