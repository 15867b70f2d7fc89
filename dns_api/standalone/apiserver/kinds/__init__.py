"""Built-in kinds and their defaulting and validation rules."""
