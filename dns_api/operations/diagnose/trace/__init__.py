"""Following a name as a resolver does, to find out whether it works and, if not, why."""
