"""The build steps that pyproject.toml cannot express. See docs/adr/0002-top-level-packages.md."""

from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from setuptools import Distribution, setup
from setuptools.command.install_lib import install_lib

NAME = "dns_api"


class NestedInstall(install_lib):
    """Move every package into `dns_api`. An editable installation does not run this command."""

    def run(self) -> None:
        super().run()
        root = Path(self.install_dir)
        for package in {name.partition(".")[0] for name in self.distribution.packages} - {NAME}:
            (root / package).rename(root / NAME / package)


class SingleNameDistribution(Distribution):
    """List only `dns_api` in top_level.txt."""

    def iter_distribution_names(self) -> Iterator[str]:
        yield NAME


# setuptools packs whatever it finds in its build directory. A reused one still has the modules of earlier versions,
# and a stale package hides a new module of the same name.
with TemporaryDirectory(prefix="dns-api-build-") as build_directory:
    setup(
        distclass=SingleNameDistribution,
        cmdclass={"install_lib": NestedInstall},
        options={"build": {"build_base": build_directory}, "bdist_wheel": {"py_limited_api": "cp314"}},
    )
