"""Install the pinned Kubernetes and lint binaries from conda-forge: `make tools`.

The packages go to `.tools` in the checkout. Their binaries are linked into the Python environment, where tests and
benchmarks look for them. To use other builds, set `DNS_API_TOOLS` to a directory: each binary in it replaces the
pinned binary of the same name. `DNS_API_CONDA_CHANNEL` can give the URL of a mirror.
"""

import argparse
import asyncio
import os
import sys
import urllib.error
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Final

PREFIX: Final = Path(__file__).resolve().parents[1] / ".tools"
PACKAGES: Final = {
    "actionlint": "actionlint==1.7.12",
    "etcd": "etcd==3.4.16",
    "helm": "kubernetes-helm==4.2.0",
    "kube-apiserver": "kubernetes-server==1.34.3",
    "kube-controller-manager": "kubernetes-server==1.34.3",
    "kubectl": "kubernetes-client==1.34.3",
}
"""The conda-forge package that provides each binary."""
RELEASE_PACKAGES: Final = ("crane==0.21.6", PACKAGES["helm"])
PYTHON: Final = "python==3.14.8 *_cp314"
"""The interpreter of the base image that tools/build-images bootstraps. Its minor version must match .python-version."""
CHANNEL: Final = os.environ.get("DNS_API_CONDA_CHANNEL", "conda-forge")
CONNECT_TIMEOUT_S: Final = 5


def check_reachable(url: str) -> None:
    """Raise OSError unless the server responds. Behind a firewall that drops packets, rattler retries for minutes."""
    try:
        urllib.request.urlopen(urllib.request.Request(url, method="HEAD"), timeout=CONNECT_TIMEOUT_S).close()
    except urllib.error.HTTPError as response:
        response.close()


async def download(specs: Sequence[str], prefix: Path) -> None:
    """Install the packages and their dependencies into the prefix."""
    import rattler  # Slow to import, and most runs download nothing.

    check_reachable(rattler.Channel(CHANNEL).base_url)
    records = await rattler.solve([CHANNEL], specs, virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, prefix, show_progress=False)


def download_or_exit(specs: Sequence[str], prefix: Path, alternative: str) -> None:
    """Download the packages unless they are up to date. On failure, exit with an error that suggests `alternative`."""
    if all(any(prefix.glob(f"conda-meta/{spec.replace('==', '-').split()[0]}-*.json")) for spec in specs):
        return
    print(f"==> conda-forge packages in {prefix.name}: {' '.join(specs)}", flush=True)
    try:
        asyncio.run(download(specs, prefix))
    except Exception as error:  # noqa: BLE001 - rattler's exceptions have no common base class
        sys.exit(f"error: Cannot install from conda-forge: {error}\n{alternative}")


def install(prefix: Path, bin_dir: Path, override_dir: Path | None, names: Sequence[str] = tuple(PACKAGES)) -> None:
    """Link the binaries into `bin_dir`, and download those that are neither overridden nor up to date."""
    overrides = {name: override_dir / name for name in PACKAGES if override_dir and (override_dir / name).is_file()}
    if override_dir and not overrides:
        sys.exit(f"error: DNS_API_TOOLS={override_dir} contains none of {', '.join(PACKAGES)}. Correct or unset it.")
    # Link first, so that the overrides work even if the download of the others fails.
    bin_dir.mkdir(parents=True, exist_ok=True)
    for name in names:
        link, target = bin_dir / name, overrides.get(name, prefix / "bin" / name).resolve()
        if link.resolve() != target:
            link.unlink(missing_ok=True)
            link.symlink_to(target)
    specs = sorted({PACKAGES[name] for name in names if name not in overrides})
    download_or_exit(specs, prefix, "To use your own binaries, set DNS_API_TOOLS.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin_dirs", nargs="*", type=Path, help="Directories to link the binaries into.")
    parser.add_argument("--only", action="append", choices=PACKAGES, help="Install this binary instead of all.")
    parser.add_argument("--python", type=Path, metavar="PREFIX", help="Install the images' version of Python there.")
    parser.add_argument("--release", type=Path, metavar="PREFIX", help="Install the tools of tools/release there.")
    args = parser.parse_args()
    if args.release:
        download_or_exit(RELEASE_PACKAGES, args.release.absolute(), "A release needs these exact versions.")
    if args.python:
        download_or_exit([PYTHON], args.python.absolute(), "To use a base image from a registry, set BASE_IMAGE.")
    override = os.environ.get("DNS_API_TOOLS")
    for bin_dir in args.bin_dirs:
        install(PREFIX, bin_dir, Path(override).expanduser() if override else None, args.only or tuple(PACKAGES))


if __name__ == "__main__":
    # Skip interpreter shutdown, which sometimes aborts because py-rattler's threads are still using the GIL.
    try:
        main()
    except SystemExit as error:
        if not isinstance(error.code, str):
            raise
        print(error.code, file=sys.stderr, flush=True)
        os._exit(1)
    os._exit(0)
