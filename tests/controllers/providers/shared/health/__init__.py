"""Tests of health checks and failover."""
