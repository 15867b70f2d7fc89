"""Reproducible benchmarks with performance targets."""
