"""Query answering: a fast path for precompiled answers and a slow path for everything else."""
