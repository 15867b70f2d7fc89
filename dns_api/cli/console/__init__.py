"""The web console: server-rendered pages on top of `operations`.

Read `command.py` first, which starts the console and has its routes. `server.py` authenticates each request, `pages.py`
has the pages that only read, and forms that write go through `review.py`.
"""
