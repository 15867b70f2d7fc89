"""An import of structlog that leaves out Rich."""

import importlib
import sys


def import_structlog() -> None:
    """Import structlog while Rich is hidden. Call it before the first module that logs is imported.

    structlog imports Rich and Pygments if they are installed, for a kind of traceback that dns-api never prints.
    That would cost each process about 3 MB. Rich can still be imported afterwards, as the progress bars do.
    """
    if "rich" not in sys.modules:
        sys.modules["rich"] = None  # type: ignore[assignment]
        importlib.import_module("structlog")
        del sys.modules["rich"]
