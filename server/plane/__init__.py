"""The Python and native data planes, which give identical answers.

Only this package imports the optional `server._native` extension.

Read `factory.py` first: it chooses between `python.py` and `native.py`.
"""
