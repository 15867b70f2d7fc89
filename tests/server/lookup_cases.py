"""The parsed lookup cases of the files in `cases`."""

from pathlib import Path

from tests.server.client import read_cases

CASES = [case for path in sorted((Path(__file__).parent / "cases").glob("*.cases")) for case in read_cases(path)]
