"""Generated requests that grow in one place at a time, to show that their cost is linear."""
