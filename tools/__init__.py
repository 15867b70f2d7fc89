"""Development tools. They are not part of the distribution.

Read `generate.py` first: it writes the files that are derived from the Python types, such as the chart's CRDs. Most
other modules start the programs that tests and benchmarks need, such as `control_plane.py`.
"""
