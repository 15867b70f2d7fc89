"""The web console: server-rendered pages on top of `operations`.

Read `command.py` first, which starts the console and has its routes. `server.py` authenticates each request, `table.py`
is the page that most people use, and forms that write go through `review.py`.
"""
