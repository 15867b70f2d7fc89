"""How operations report to a front end: errors, notices, progress and text."""
