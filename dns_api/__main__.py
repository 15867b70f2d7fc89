"""The launcher of the `dns-api` command, which also runs as `python -m dns_api`."""

import sys
from pathlib import Path


def main() -> None:
    """Make the product's packages importable under their source names, and run the CLI.

    They come first on the path, so that no other module named `server` or `lib` can replace them.
    """
    here = Path(__file__).resolve().parent
    is_wheel = (here / "controllers").is_dir()  # In a checkout, the packages are next to this one.
    sys.path.insert(0, str(here if is_wheel else here.parent))

    from dns_api.cli.main import main as run_cli

    run_cli()


if __name__ == "__main__":
    main()
