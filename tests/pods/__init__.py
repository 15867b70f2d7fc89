"""Tests of the Helm chart with real pods. See docs/development/real-pods.md."""
