"""Tests of the development setup scripts."""
