"""The prediction of a change's effects, which all commands share.

It runs the manager's own planners on a copy of the affected objects. Read `predictor.py` first: it lists the steps and
their modules.
"""
