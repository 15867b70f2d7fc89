"""Clients that keep sending requests while a test disturbs the cluster."""

import itertools
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager


@contextmanager
def repeated(request: Callable[[int], str], pause_s: float, clients: int = 1) -> Iterator[dict[int, str]]:
    """Send numbered requests in threads, without retries. Yield the error of each, which is empty on success."""
    results: dict[int, str] = {}
    numbers, stop = itertools.count(), threading.Event()

    def send() -> None:
        for number in numbers:
            results[number] = request(number)
            if stop.wait(pause_s):
                return

    with ThreadPoolExecutor(clients) as threads:
        sending = [threads.submit(send) for _ in range(clients)]
        try:
            yield results
        finally:
            stop.set()
            for each in sending:
                each.result()


def errors(results: dict[int, str]) -> list[str]:
    return [f"request {number}: {error}" for number, error in list(results.items()) if error]
