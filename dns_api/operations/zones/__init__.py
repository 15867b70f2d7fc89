"""Creating, configuring, rolling back and deleting zones."""
