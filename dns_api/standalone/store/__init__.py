"""The embedded API's object store: SQLite for durability, in-memory reads, and an event history for watches."""
