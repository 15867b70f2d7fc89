"""How operations report to a front end: errors, notices, progress and text.

Read `errors.py` first: the CLI and the console each word a `CommandError` in their own way. `notices.py` and
`progress.py` carry what an operation says before it returns.
"""
