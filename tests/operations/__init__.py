"""Tests for `operations`."""
