"""Offline composition of a change. The commands' predictor and the update gateway share it, so it is a part of the core."""
