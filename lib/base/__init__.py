"""General helpers, which import no DNS or Kubernetes code. Look here before you write a helper, and add new ones here.

Read `system.py` first: all code gets time, randomness and sockets from it, so that the simulator can replace them.

    address, duration, timestamp           The syntax of HOST:PORT, of 1h30m, and of dates.
    files, untrusted                       Reading and writing files; decoding documents within limits.
    text, spelling                         Wording of messages, and suggestions after a typing mistake.
    model, field, overlay                  Immutable JSON models, field errors, and a dict that is cheap to copy.
    http_server, remote_client, tls, udp   Listeners, their limits, and client sockets.
    datagrams                              Answering UDP requests in batches.
    ratelimit, fairness                    Rate limits and backoff; sharing one event loop.
    child, event_loop, log_*, extras       Setting up a process.
"""
