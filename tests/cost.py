"""A measure of work that does not depend on the speed or the load of the machine."""

import cProfile


class CallCounter(cProfile.Profile):
    """A context manager that counts calls of Python and built-in functions."""

    @property
    def calls(self) -> int:
        return sum(entry.callcount for entry in self.getstats())
