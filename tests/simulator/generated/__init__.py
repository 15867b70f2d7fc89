"""Generated runs: an installation, and steps that overlap with each other and with faults, all drawn from one seed."""
