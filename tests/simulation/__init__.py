"""Tests of the whole product that run on a simulated cluster, and tests of the simulator in `tests/simulator`."""
