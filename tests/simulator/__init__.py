"""A deterministic simulator for the whole product. See docs/development/simulator.md."""
