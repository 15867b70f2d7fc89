"""The second part of a generated run: one change at a time, after which every zone must have an exact content."""
