"""Type checking, cost estimation and evaluation of CEL expressions.

A Provider's expressions are checked against its schemas when it is applied. Expressions that could run too long
are rejected then, so their evaluation needs no timeout.

Read `expression.py` first. It takes the types of the inputs from `shape.py`, and the estimate from `cost.py`.
"""
