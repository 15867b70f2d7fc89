"""Reproducible benchmarks with performance targets.

Read `__main__.py` first: it lists the benchmarks and runs them. Each has a module, such as `qps.py`, and returns its
results in the types of `report.py`. The other modules start the programs that are measured.
"""
